package nodehealth

import (
	"log/slog"
	"os"
	"testing"
	"time"

	"weir/internal/sys/syserr"
	"weir/wal/vfs"
)

type probeFS struct{ vfs.FS }

func (p probeFS) Usable(dir string) (int64, error) {
	space, err := p.Statfs(dir)
	return space.Usable, err
}

func (p probeFS) OpenForWriting(name string) (File, error) {
	return p.OpenFile(name, os.O_WRONLY|os.O_CREATE, 0o644)
}

// newTestDisk returns a Disk whose timer never fires, and a function that lets ticks pass.
func newTestDisk(t *testing.T, fs vfs.FS) (d *Disk, pass func(ticks int), changes *int) {
	changes = new(int)
	d = NewDisk(DiskConfig{
		Path: t.TempDir(), FS: probeFS{fs}, Timeout: 100 * time.Hour, Log: slog.New(slog.DiscardHandler),
		Changed: func() { *changes++ },
	})
	t.Cleanup(d.Close)
	return d, func(ticks int) {
		for range ticks {
			d.tick()
			d.probes.Wait()
		}
	}, changes
}

func wantState(t *testing.T, d *Disk, want State) {
	t.Helper()
	if got := d.State(); got != want {
		t.Fatalf("state %q, want %q", got, want)
	}
}

func TestHangAndRecovery(t *testing.T) {
	for _, kind := range []Kind{Write, Sync} {
		d, pass, changes := newTestDisk(t, vfs.OS)
		hanging := d.Hanging()
		op := d.Begin(kind)
		for range hangTicks {
			d.Begin(1 - kind).End() // progress of the other kind does not count
			pass(1)
		}
		wantState(t, d, "")
		if !d.Slow() {
			t.Error("the disk is not slow before it hangs")
		}
		pass(1)
		wantState(t, d, Hung)
		<-hanging
		if d.BlocksWrites() != (kind == Write) {
			t.Errorf("kind %d: BlocksWrites is %v", kind, d.BlocksWrites())
		}
		op.End()
		pass(calmTicks - 1)
		wantState(t, d, Hung)
		pass(1)
		wantState(t, d, "")
		if d.ticking.Load() || *changes != 4 || d.Hanging() == hanging {
			t.Errorf("after the recovery: ticking %v, %d changes", d.ticking.Load(), *changes)
		}
	}
}

func TestBusyDiskIsNotHung(t *testing.T) {
	d, pass, _ := newTestDisk(t, vfs.OS)
	defer d.Begin(Sync).End()
	for range stuckTicks {
		d.Begin(Sync).End()
		pass(1)
		wantState(t, d, "")
	}
	pass(1)
	wantState(t, d, Hung)
}

// A disk whose syncs all take about the timeout does not alternate between hung and healthy.
func TestSlowDiskStaysHung(t *testing.T) {
	d, pass, _ := newTestDisk(t, vfs.OS)
	for _, ticks := range []int{7, 3, 7, 4, 2} {
		op := d.Begin(Sync)
		pass(ticks)
		op.End()
		wantState(t, d, Hung)
	}
}

func TestFlappingDiskStaysHungForLonger(t *testing.T) {
	d, pass, _ := newTestDisk(t, vfs.Unsynced)
	d.ProbeWhileIdle()
	for _, round := range []struct{ healthy, calm int }{{0, 3}, {10, 12}, {10, 48}, {10, 48}, {relapseTicks, 3}} {
		pass(round.healthy)
		op := d.Begin(Sync)
		pass(stuckTicks + 2) // the probes make progress
		op.End()
		pass(round.calm - 1)
		wantState(t, d, Hung)
		pass(1)
		wantState(t, d, "")
	}
}

func TestDiskWithoutInodesStaysFull(t *testing.T) {
	fs := vfs.NewFault(vfs.OS, "")
	d, pass, _ := newTestDisk(t, fs)
	d.NoSpace(1)
	fs.Fail(1, syserr.ErrNoSpace, vfs.Only(vfs.Create))
	pass(1)
	wantState(t, d, Full)
	pass(1)
	wantState(t, d, "")
	if left, err := fs.ReadDir(d.cfg.Path); len(left) > 0 || err != nil {
		t.Errorf("files %v, error %v", left, err)
	}
}

func TestUnfinishedProbeIsSlow(t *testing.T) {
	d, pass, _ := newTestDisk(t, vfs.OS)
	d.probing.Store(true)
	if pass(1); !d.Slow() {
		t.Error("the disk is not slow")
	}
}

func TestFullDisk(t *testing.T) {
	fs := vfs.NewFault(vfs.OS, "")
	d, pass, _ := newTestDisk(t, fs)
	d.SetReserve(1 << 20)
	d.ProbeWhileIdle()
	pass(probeTicks)
	wantState(t, d, "")
	for _, step := range []struct {
		usable int64
		want   State
	}{{1 << 20, Full}, {1<<20 + 100<<10, Full}, {2 << 20, ""}} {
		fs.SetSpace(&vfs.Space{Total: 100 << 20, Usable: step.usable})
		pass(probeTicks)
		wantState(t, d, step.want)
	}
	d.NoSpace(1 << 30)
	wantState(t, d, Full)
	fs.SetSpace(&vfs.Space{Total: 100 << 20, Usable: 3 << 20})
	pass(1)
	wantState(t, d, "")
}

func TestTimingAllocatesNothing(t *testing.T) {
	d, _, _ := newTestDisk(t, vfs.OS)
	if n := testing.AllocsPerRun(100, func() { defer d.Begin(Write).End() }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
