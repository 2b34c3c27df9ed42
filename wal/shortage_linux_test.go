package wal

import (
	"errors"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"weir/internal/testkit/testseed"
	"weir/wal/vfs"
	"weir/wal/vfs/vfstest"
)

// TestOutOfDescriptors lets the kernel reject the first attempt of every open.
func TestOutOfDescriptors(t *testing.T) {
	h, path := newHistory(), t.TempDir()
	shortage := vfstest.NewShortage(t)
	f := vfs.NewFault(vfs.OS, "")
	f.Fail(1, errors.New("never"), func(op vfs.Op) bool {
		if vfs.Only(vfs.Open, vfs.Create, vfs.ReadDir, vfs.SyncDir, vfs.Lock)(op) {
			shortage.Begin()
		}
		return false
	})
	_, err := h.workload(path, f)
	shortage.End()
	if err != nil || shortage.Waits.Load() == 0 {
		t.Fatalf("got %v after %d waits", err, shortage.Waits.Load())
	}
	h.check(t, path, false)
}

// impatientFS fails one open for reading, as vfs.OS does in a long shortage.
type impatientFS struct {
	vfs.FS
	left atomic.Int64
}

func (f *impatientFS) OpenFile(name string, flag int, perm os.FileMode) (vfs.File, error) {
	if flag == os.O_RDONLY && f.left.Add(-1) == 0 {
		return nil, &os.PathError{Op: "open", Path: name, Err: syscall.EMFILE}
	}
	return f.FS.OpenFile(name, flag, perm)
}

func failEachRead(run func(vfs.FS)) {
	f := &impatientFS{FS: vfs.Unsynced}
	for n := int64(1); f.left.Load() <= 0; n++ {
		f.left.Store(n)
		run(f)
	}
}

func TestShortageKeepsDirectoryOnline(t *testing.T) {
	t.Parallel()
	failEachRead(func(f vfs.FS) {
		if d, _ := newHistory().workload(t.TempDir(), f); d != nil {
			noError(t, errors.Join(d.Offline(), d.Close()))
		}
	})
}

func TestShortageIsNotDamage(t *testing.T) {
	t.Parallel()
	path, rnd := t.TempDir(), rand.New(rand.NewPCG(testseed.Get(t), 1))
	d := open(t, path, Options{FS: vfs.Unsynced})
	l := logOf(t, d, "t-0")
	l.SetPolicy(Policy{SegmentBytes: 1})
	for range 3 {
		abort(t, l, rnd, 1)
	}
	want := indexOf(t, l)
	noError(t, errors.Join(l.SaveSnapshot(l.End(), nil), d.Close()))
	failEachRead(func(f vfs.FS) {
		var logged strings.Builder
		d, err := OpenDir(path, Options{FS: f, Logger: slog.New(slog.NewTextHandler(&logged, nil))})
		if errors.Is(err, syscall.EMFILE) {
			return
		}
		noError(t, err)
		l, err := d.Log("t-0")
		noError(t, err)
		if l.Load() != nil {
			noError(t, l.Load())
		}
		got := indexOf(t, l)
		noError(t, d.Close())
		if !slices.Equal(got, want) || logged.Len() > 0 {
			t.Fatalf("got the transactions %v, want %v; log: %s", got, want, &logged)
		}
	})
}
