package wal

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testseed"
	"weir/protocol/record"
	"weir/wal/vfs"
)

// history records what a workload knows about its log.
type history struct {
	batches  map[int64][]byte // the last written batch for each base offset
	acked    int64            // end of the accepted appends
	durable  int64            // the offset up to which records must be durable
	start    int64            // the confirmed log start
	maxStart int64            // the highest requested log start
	minEnd   int64            // lowest possible end during a truncation or reset
}

func (h *history) append(l *Log, sizes ...int) error {
	var recs []byte
	base := l.End()
	for _, size := range sizes {
		b := testBatch(base, 2, size, base)
		h.batches[base] = b
		recs = append(recs, b...)
		base += 2
	}
	if err := l.Append(recs, setOf(recs)); err != nil {
		return err
	}
	h.acked = base
	h.minEnd = max(h.minEnd, 0)
	return nil
}

func (h *history) sync(l *Log) error {
	if err := l.Sync(h.acked); err != nil {
		return err
	}
	h.durable = h.acked
	return nil
}

// workload performs all kinds of operations and stops at the first error. It also returns transient
// errors.
func (h *history) workload(path string, fsys vfs.FS) (d *Dir, err error) {
	d, err = OpenDir(path, Options{FS: fsys, ReserveBytes: -1, MaxOpen: 4, probeInterval: time.Hour})
	if err != nil {
		return nil, err
	}
	l, err := d.Log("t-0")
	if err == nil {
		err = l.Load()
	}
	if err != nil {
		return d, err
	}
	l.SetPolicy(Policy{SegmentBytes: 20000})
	steps := []func() error{
		func() error { return h.append(l, 100, 200, 300) },
		func() error { return h.sync(l) },
		func() error { return h.append(l, 9000, 9000) },
		func() error { return h.append(l, 15000) },
		func() error { return h.sync(l) },
		func() error { return l.SaveSnapshot(l.End(), []byte("state")) },
		func() error { return h.append(l, 70000, 100) },
		func() error { return h.truncate(l, 15) },
		func() error { return h.append(l, 500, 500, 18000) },
		func() error { return h.truncate(l, 19) },
		func() error { return h.append(l, 500, 500, 18000) },
		func() error { return h.sync(l) },
		func() error { l.SetHint("hw", 3); return d.Checkpoint() },
		func() error { h.maxStart = 8; return l.SetStart(8) },
		func() error { h.start = 8; return h.append(l, 100) },
		func() error {
			h.maxStart = max(h.maxStart, l.End())
			_, err := l.Retain(Retention{Bytes: 30000, Ms: -1, Upto: l.End()})
			return err
		},
		func() error { return h.append(l, 19000) },
		func() error { return h.append(l, 100, 100, 100) },
		// The start is within the entry that is cut next.
		func() error { h.maxStart = l.End() - 4; return l.SetStart(h.maxStart) },
		func() error { h.start = h.maxStart; return h.truncate(l, l.End()-1) },
		func() error { d.background.wait(); return nil },
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return d, err
		}
	}
	if err := d.Close(); err != nil {
		return d, err
	}
	h.durable = h.acked
	return nil, nil
}

func (h *history) truncate(l *Log, to int64) error {
	h.minEnd = to - 1
	h.acked, h.durable = min(h.acked, to-1), min(h.durable, to-1) // odd offsets are within a batch
	return l.TruncateTo(to)
}

// check opens the log and compares it with the history.
func (h *history) check(t *testing.T, path string, crashed bool) {
	t.Helper()
	d := open(t, path, Options{})
	defer d.Close()
	l := logOf(t, d, "t-0")
	start, end := l.Start(), l.End()
	least := h.acked
	if crashed {
		least = h.durable
	}
	if end < least || start < h.start || start > h.maxStart {
		t.Fatalf("log is [%d, %d), but accepted up to %d, durable up to %d, and the start is between %d and %d", start, end, h.acked, h.durable, h.start, h.maxStart)
	}
	if damage := l.Damage(); len(damage) > 0 {
		t.Fatalf("the start has found damage: %v", &damage[0])
	}
	next := start
	if start < end {
		for rest := readAllOf(t, l, 1<<20); len(rest) > 0; {
			b := record.Batch(rest)
			if want := h.batches[b.BaseOffset()]; b.BaseOffset() > next || !bytes.Equal(b[:b.Size()], want) {
				t.Fatalf("wrong batch at offset %d", b.BaseOffset())
			}
			next, rest = b.NextOffset(), rest[b.Size():]
		}
	}
	if next != end {
		t.Fatalf("batches end at offset %d, but the log at %d", next, end)
	}
	if _, state, ok, err := l.Snapshot(end); err != nil || ok && string(state) != "state" {
		t.Fatalf("wrong snapshot: %q, %v", state, err)
	}
	again := &history{batches: maps.Clone(h.batches)}
	if err := again.append(l, 1000); err != nil {
		t.Fatal(err)
	}
}

func newHistory() *history { return &history{batches: make(map[int64][]byte)} }

// turns returns the first operation to which a fault happens, and the distance to the next one.
// Short tests cover a random sixteenth of the operations.
func turns(rnd *rand.Rand) (first, step int) {
	if testing.Short() {
		return 1 + rnd.IntN(16), 16
	}
	return 1, 1
}

// TestEveryIOFails lets every operation fail once, with errors of the disk, of the process and
// about free space. No acknowledged record may be lost.
func TestEveryIOFails(t *testing.T) {
	t.Parallel()
	rnd := rand.New(rand.NewPCG(testseed.Get(t), 5))
	for _, what := range []error{syscall.EIO, syscall.ENOSPC, syscall.EMFILE} {
		t.Run(what.Error(), func(t *testing.T) {
			for n, step := turns(rnd); ; n += step {
				h, path := newHistory(), t.TempDir()
				f := vfs.NewFault(vfs.OS, "")
				f.Fail(n, what, vfs.Any)
				d, err := h.workload(path, f)
				if d != nil {
					d.Close()
				}
				checkNoneOpen(t, path) // before the garbage collector closes forgotten files
				if !f.Fired() {
					if err != nil {
						t.Fatal(err)
					}
					t.Logf("%d operations", n-1)
					return
				}
				h.check(t, path, false)
				if t.Failed() {
					t.Fatalf("wrong log after operation %d failed, error %v", n, err)
				}
			}
		})
	}
}

// TestTransientErrorsAreOver is similar, but operations are repeated after the error. After an
// error of the process, the log must continue to work.
func TestTransientErrorsAreOver(t *testing.T) {
	t.Parallel()
	kinds := vfs.Only(vfs.Open, vfs.Create, vfs.ReadDir)
	for n := 1; ; n++ {
		path := t.TempDir()
		f := vfs.NewFault(vfs.OS, "")
		d := open(t, path, Options{FS: f})
		l := logOf(t, d, "t-0")
		l.SetPolicy(Policy{SegmentBytes: 5000})
		f.Fail(n, syscall.EMFILE, kinds)
		h := newHistory()
		for range 30 {
			if err := h.append(l, 1000); errors.Is(err, syscall.EMFILE) {
				err = h.append(l, 1000)
				if err != nil {
					t.Fatalf("second attempt after operation %d failed: %v", n, err)
				}
			} else if err != nil {
				t.Fatal(err)
			}
		}
		d.background.wait()
		if err := h.sync(l); err != nil {
			err = h.sync(l)
			if err != nil {
				t.Fatal(err)
			}
		}
		fired := f.Fired()
		d.Close()
		h.check(t, path, false)
		if !fired {
			return
		}
	}
}

// TestCrashAtEveryPoint lets the machine crash at every operation that makes something durable or
// changes a name. Unsynced changes are kept or lost at random.
func TestCrashAtEveryPoint(t *testing.T) {
	t.Parallel()
	seed := testseed.Get(t)
	rnd := rand.New(rand.NewPCG(seed, 2))
	points := vfs.Only(vfs.Sync, vfs.SyncDir, vfs.Rename, vfs.Remove, vfs.Create, vfs.Truncate, vfs.Write)
	images := testenv.Rounds(1, 4)
	for n, step := turns(rnd); ; n += step {
		h, path := newHistory(), t.TempDir()
		f := vfs.NewFault(vfs.OS, t.TempDir())
		f.Crash(n, points)
		d, err := h.workload(path, f)
		if d != nil {
			crash(t, d)
		}
		if !f.Fired() {
			if err != nil {
				t.Fatal(err)
			}
			t.Logf("%d crashes", n-1)
			return
		}
		for range images {
			image := t.TempDir()
			if err := f.CrashImage(path, image, rnd); err != nil {
				t.Fatal(err)
			}
			h.check(t, image, true)
			if t.Failed() {
				t.Fatalf("wrong log after a crash at operation %d", n)
			}
			os.RemoveAll(image)
		}
	}
}

// TestReserve checks that appends fail when only the reserve of free space is left. Reads must
// continue, the directory must stay online, and appends must work again when there is free space.
func TestReserve(t *testing.T) {
	f := vfs.NewFault(vfs.OS, "")
	f.SetSpace(&vfs.Space{Total: 1 << 40, Usable: 11 << 20})
	d := open(t, t.TempDir(), Options{FS: f, ReserveBytes: 10 << 20})
	l := logOf(t, d, "t-0")
	want := appendBatch(t, l, 1, 100<<10, 1)
	f.SetSpace(&vfs.Space{Total: 1 << 40, Usable: 10<<20 + 100})
	var err error
	for range 20 {
		b := testBatch(l.End(), 1, 100<<10, 1)
		if err = l.Append(b, setOf(b)); err != nil {
			break
		}
		want = append(want, b...)
	}
	if !errors.Is(err, syscall.ENOSPC) || errors.Is(err, ErrOffline) || d.Offline() != nil {
		t.Fatalf("append below the reserve: %v, directory offline: %v", err, d.Offline())
	}
	f.SetSpace(&vfs.Space{Total: 1 << 40, Usable: 1 << 30})
	want = append(want, appendBatch(t, l, 1, 100<<10, 1)...)
	if got := readAllOf(t, l, 1<<20); !bytes.Equal(got, want) {
		t.Fatalf("read %d bytes, want %d", len(got), len(want))
	}
}

func TestUnwritableDirectory(t *testing.T) {
	f := vfs.NewFault(vfs.OS, "")
	f.Fail(1, syscall.EROFS, vfs.Only(vfs.Create))
	if _, err := OpenDir(t.TempDir(), Options{FS: f}); !errors.Is(err, syscall.EROFS) {
		t.Fatal(err)
	}
	file := t.TempDir() + "/file"
	if err := os.WriteFile(file, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{file, file + "/below"} {
		if _, err := OpenDir(path, Options{}); err == nil {
			t.Errorf("unwritable directory %s was opened", path)
		} else {
			t.Log(err)
		}
	}
}

func ExampleDir_Offline() {
	var d Dir
	d.path = "/data"
	fmt.Println(d.Offline())
	// Output: <nil>
}

// TestFullThenLost checks that OnOffline is called again when a full directory fails for good,
// because the directory will not come back.
func TestFullThenLost(t *testing.T) {
	told := make(chan error, 2)
	d := open(t, t.TempDir(), Options{probeInterval: time.Hour, OnOffline: func(_ string, err error) { told <- err }})
	d.fail("write", syscall.ENOSPC)
	if err := <-told; !errors.Is(err, ErrNoSpace) || !errors.Is(err, ErrOffline) {
		t.Fatal(err)
	}
	d.fail("sync", syncError(syscall.EIO))
	if err := <-told; errors.Is(err, ErrNoSpace) || !errors.Is(err, ErrOffline) || !errors.Is(d.Offline(), syscall.EIO) {
		t.Fatal(err)
	}
	d.fail("write", syscall.ENOSPC)
	if err := d.Offline(); errors.Is(err, ErrNoSpace) {
		t.Fatalf("the error still says that the directory will come back: %v", err)
	}
}

// TestReadErrorsAreForGood checks that any read error of the disk takes the directory offline until
// a restart.
func TestReadErrorsAreForGood(t *testing.T) {
	path := t.TempDir()
	d := open(t, path, Options{})
	l := logOf(t, d, "t-0")
	l.SetPolicy(Policy{SegmentBytes: 20000})
	for i := range 30 {
		appendBatch(t, l, 2, 3000, int64(i))
	}
	if err := errors.Join(l.SaveSnapshot(60, []byte("state")), d.Close()); err != nil {
		t.Fatal(err)
	}
	ofData := func(op vfs.Op) bool { return op.Kind == vfs.Read && strings.Contains(op.Path, "/wal/0") }
	for name, c := range map[string]struct {
		match func(vfs.Op) bool
		read  func(*Log) error
	}{
		"Load":       {ofData, (*Log).Load},
		"Load lists": {vfs.Only(vfs.ReadDir), (*Log).Load},
		"Read": {ofData, func(l *Log) error {
			var data record.Data
			defer data.Release()
			return l.Read(&data, 0, 60, 100, true)
		}},
		"Scan":          {ofData, func(l *Log) error { return l.Scan(0, func(record.Batch) bool { return true }) }},
		"SeekTimestamp": {ofData, func(l *Log) error { _, _, err := l.SeekTimestamp(20, 60); return err }},
		"MaxTimestamp":  {ofData, func(l *Log) error { l.MaxTimestamp(); return l.dir.Offline() }},
		"Snapshot":      {vfs.Only(vfs.Read), func(l *Log) error { _, _, _, err := l.Snapshot(60); return err }},
		"Clean": {ofData, func(l *Log) error {
			_, err := l.Clean(NewCleaner(1<<20, 0.8, 1), Cleaning{CleanBounds: CleanBounds{Upto: 60}})
			return err
		}},
	} {
		t.Run(name, func(t *testing.T) {
			f := vfs.NewFault(vfs.OS, "")
			told := make(chan error, 1)
			d := open(t, copyTree(t, path), Options{FS: f, OnOffline: func(_ string, err error) { told <- err }})
			l, err := d.Log("t-0")
			if err == nil && !strings.HasPrefix(name, "Load") {
				err = l.Load()
			}
			if err != nil {
				t.Fatal(err)
			}
			f.Fail(1, syscall.EIO, c.match)
			if err := c.read(l); !errors.Is(err, ErrOffline) || !errors.Is(err, syscall.EIO) || errors.Is(err, ErrNoSpace) {
				t.Fatal(err)
			}
			if err := <-told; !errors.Is(err, syscall.EIO) {
				t.Error(err)
			}
		})
	}
}

// TestWriteErrorTakesDirectoryOffline checks that a write error that is not about free space takes
// the directory offline until a restart, and that OnOffline is called once.
func TestWriteErrorTakesDirectoryOffline(t *testing.T) {
	events := make(chan error, 10)
	d := open(t, t.TempDir(), Options{OnOffline: func(_ string, err error) { events <- err }})
	l, other := logOf(t, d, "t-0"), logOf(t, d, "t-1")
	appendBatch(t, l, 1, 100, 1)
	appendBatch(t, other, 1, 100, 1)
	swapFile(l.handle.wal, readOnly(t)).Close()
	b := testBatch(1, 1, 100, 1)
	for range 3 {
		if err := l.Append(b, setOf(b)); !errors.Is(err, ErrOffline) {
			t.Fatal(err)
		}
	}
	if err := other.Append(b, setOf(b)); !errors.Is(err, ErrOffline) {
		t.Fatalf("append to another log of the directory returned %v", err)
	}
	if err := other.Read(new(record.Data), 0, 1, 1, true); !errors.Is(err, ErrOffline) {
		t.Fatal(err)
	}
	if _, err := other.Retain(Retention{}); !errors.Is(err, ErrOffline) {
		t.Fatal(err)
	}
	if err := <-events; !errors.Is(err, ErrOffline) || len(events) != 0 {
		t.Fatal(err)
	}
}

// TestSyncErrorIsForGood checks that a failed fsync is never repeated. The second one would succeed
// although the data is lost.
func TestSyncErrorIsForGood(t *testing.T) {
	for _, what := range []error{syscall.EIO, syscall.ENOSPC} {
		f := vfs.NewFault(vfs.OS, "")
		d := open(t, t.TempDir(), Options{FS: f, probeInterval: time.Millisecond})
		l := logOf(t, d, "t-0")
		appendBatch(t, l, 1, 100, 1)
		f.Fail(1, what, vfs.Only(vfs.Sync))
		if err := l.Sync(1); !errors.Is(err, ErrOffline) {
			t.Fatal(err)
		}
		d.probeSpace()
		if err := l.Sync(1); !errors.Is(err, ErrOffline) || l.Synced() != 0 {
			t.Fatalf("second sync: %v, synced %d", err, l.Synced())
		}
	}
}
