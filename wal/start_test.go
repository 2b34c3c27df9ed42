package wal

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"weir/internal/testkit/testseed"
	"weir/wal/vfs"
)

// startBed has logs of ten synced batches, each with one offset and in its own segment.
type startBed struct {
	t     *testing.T
	path  string
	fsys  *vfs.Fault
	d     *Dir
	logs  []*Log
	syncs atomic.Int32 // of files
}

func newStartBed(t *testing.T, logs int) *startBed {
	b := &startBed{t: t, path: filepath.Join(t.TempDir(), "d"), fsys: vfs.NewFault(vfs.Unsynced, t.TempDir())}
	b.d = open(t, b.path, Options{FS: b.fsys})
	for i := range logs {
		l := logOf(t, b.d, fmt.Sprint("t-", i))
		l.SetPolicy(Policy{SegmentBytes: 150})
		b.logs = append(b.logs, l)
		b.fill(l)
	}
	noError(t, b.d.Checkpoint())
	b.fsys.Fail(1, syscall.EIO, func(op vfs.Op) bool {
		if op.Kind == vfs.Sync {
			b.syncs.Add(1)
		}
		return false
	})
	return b
}

func (b *startBed) fill(l *Log) {
	for l.End() < 10 {
		appendBatch(b.t, l, 1, 100, 1)
	}
	noError(b.t, l.Sync(10))
	b.d.background.wait()
}

func (b *startBed) propose(offset int64) (all []*StartProposal) {
	for _, l := range b.logs {
		p, err := l.ProposeStart(offset)
		noError(b.t, err)
		all = append(all, p)
	}
	return all
}

// checkCrashes checks the logs after power failures.
func (b *startBed) checkCrashes(start int64) {
	b.t.Helper()
	rnd := rand.New(rand.NewPCG(testseed.Get(b.t), 1))
	for range 5 {
		image := filepath.Join(b.t.TempDir(), "d")
		noError(b.t, b.fsys.CrashImage(b.path, image, rnd))
		d := open(b.t, image, Options{FS: vfs.Unsynced})
		for _, old := range b.logs {
			if l := logOf(b.t, d, old.name); l.Start() != start || l.End() != 10 || len(l.Damage()) > 0 {
				b.t.Fatalf("log is [%d, %d) with damage %v, want [%d, 10)", l.Start(), l.End(), l.Damage(), start)
			}
		}
	}
}

func (b *startBed) checkVisible(start int64, segments int) {
	b.t.Helper()
	for _, l := range b.logs {
		files, _ := filepath.Glob(l.walPath() + "/*")
		if l.Start() != start || len(files) != segments {
			b.t.Fatalf("log starts at %d and has %d segments, want %d and %d", l.Start(), len(files), start, segments)
		}
	}
}

func TestStartsShareOneSync(t *testing.T) {
	b := newStartBed(t, 3)
	proposals := b.propose(6)
	if proposals[0].Publish() {
		t.Error("a start was published before its sync")
	}
	noError(t, proposals[0].DeleteSegments())
	noError(t, SaveStarts(proposals...))
	for _, l := range b.logs { // a later state must not undo the proposal
		l.SetHint("hw", 10)
	}
	noError(t, b.d.Checkpoint())
	b.checkVisible(0, 10)
	b.checkCrashes(6)
	for _, p := range proposals {
		p.Publish()
		noError(t, p.DeleteSegments())
	}
	b.checkVisible(6, 4)
	b.checkCrashes(6)
	if n := b.syncs.Load(); n != 1 {
		t.Errorf("%d syncs, want 1", n)
	}
}

func TestStartThatIsNotSaved(t *testing.T) {
	for kind, cause := range map[vfs.Kind]error{vfs.Sync: syscall.EIO, vfs.Write: syscall.ENOSPC} {
		b := newStartBed(t, 1)
		p := b.propose(6)[0]
		b.fsys.Heal()
		b.fsys.Fail(1, cause, vfs.Only(kind))
		if err := SaveStarts(p); !errors.Is(err, ErrOffline) || errors.Is(err, ErrNoSpace) != (kind == vfs.Write) {
			t.Errorf("failed %s: got %v", kind, err)
		}
		p.Publish()
		noError(t, p.DeleteSegments())
		b.checkVisible(0, 10)
	}
}

func TestTruncationWithdrawsStart(t *testing.T) {
	for name, c := range map[string]struct {
		truncate func(*Log) error
		start    int64
	}{
		"truncate": {func(l *Log) error { return l.TruncateTo(3) }, 0},
		"reset":    {func(l *Log) error { return l.Reset(3) }, 3},
	} {
		t.Run(name, func(t *testing.T) {
			b := newStartBed(t, 1)
			l, p := b.logs[0], b.propose(6)[0]
			noError(t, SaveStarts(p))
			noError(t, c.truncate(l))
			b.fill(l)
			p.Publish()
			noError(t, p.DeleteSegments())
			b.checkVisible(c.start, 10-int(c.start))
			b.checkCrashes(c.start)
		})
	}
}

func TestWriteSnapshotDefersItsSync(t *testing.T) {
	b := newStartBed(t, 1)
	l := b.logs[0]
	noError(t, l.SetStart(6))
	b.syncs.Store(0)
	sync, err := l.WriteSnapshot(10, []byte("first"))
	if err != nil || sync == nil || b.syncs.Load() != 0 {
		t.Fatalf("got error %v after %d syncs; deferred: %v", err, b.syncs.Load(), sync != nil)
	}
	noError(t, sync())
	if b.syncs.Load() != 1 {
		t.Errorf("%d syncs, want 1", b.syncs.Load())
	}
	if sync, err = l.WriteSnapshot(10, []byte("second")); err != nil || sync != nil || b.syncs.Load() != 2 {
		t.Errorf("an unsynced snapshot has replaced a durable one: %v", err)
	}
}
