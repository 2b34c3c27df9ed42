package wal

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"weir/internal/sys/budget"
	"weir/internal/sys/descriptor"
	"weir/internal/testkit/testwait"
	"weir/wal/vfs"
)

func TestDirectoriesShareSegments(t *testing.T) {
	t.Parallel()
	b := budget.New(budget.Limits{Files: 256})
	use := func(d *Dir, logs int) {
		for i := range logs {
			appendBatch(t, logOf(t, d, fmt.Sprint("t-", i)), 1, 10, 1)
			if n := b.Segments.Used(); n > b.Segments.Size() {
				t.Fatalf("%d segments are open", n)
			}
		}
	}
	o := Options{FS: vfs.Unsynced, Budget: b}
	first, second := open(t, t.TempDir(), o), open(t, t.TempDir(), o)
	use(first, 100)
	if n := first.writers.len(); n < 60 || n != b.Segments.Used() {
		t.Fatalf("a single directory has %d of 64 files, and the pool counts %d", n, b.Segments.Used())
	}
	testwait.Condition(t, "the idle directory gives up half", func() bool {
		use(second, 30)
		return second.writers.len() == 30
	})
	noError(t, errors.Join(first.Close(), second.Close()))
	if n := b.Segments.Used(); n != 0 {
		t.Errorf("%d segments are counted after closing", n)
	}
}

// slowSyncFS counts concurrent syncs, each of which has a descriptor.
type slowSyncFS struct {
	vfs.FS
	files, dirs gauge
}

type gauge struct{ now, peak atomic.Int64 }

func (g *gauge) hold() error {
	raiseTo(&g.peak, g.now.Add(1))
	descriptor.Pause(10 * time.Millisecond)
	g.now.Add(-1)
	return nil
}

type slowSyncFile struct {
	vfs.File
	syncs *gauge
}

func (f slowSyncFile) Sync() error         { return f.syncs.hold() }
func (f *slowSyncFS) SyncDir(string) error { return f.dirs.hold() }

func (f *slowSyncFS) OpenFile(name string, flag int, perm os.FileMode) (vfs.File, error) {
	file, err := f.FS.OpenFile(name, flag, perm)
	return slowSyncFile{file, &f.files}, err
}

func TestConcurrentSyncsWaitForDescriptors(t *testing.T) {
	t.Parallel()
	f := &slowSyncFS{FS: vfs.Unsynced}
	d := open(t, t.TempDir(), Options{FS: f, Budget: budget.New(budget.Limits{Files: 64})})
	for i := range 60 {
		appendBatch(t, logOf(t, d, fmt.Sprint("t-", i)), 1, 10, 1)
	}
	var wg sync.WaitGroup
	for _, l := range d.allLogs() {
		wg.Go(func() {
			if err := l.Sync(1); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if files, dirs := f.files.peak.Load(), f.dirs.peak.Load(); files > 16 || dirs > 2 {
		t.Errorf("%d segments and %d directories were synced concurrently, want at most 16 and 2", files, dirs)
	}
}

// TestHeldFilesDoNotDeadlock holds more files than the pool has.
func TestHeldFilesDoNotDeadlock(t *testing.T) {
	t.Parallel()
	d := open(t, t.TempDir(), Options{FS: vfs.Unsynced, Budget: budget.New(budget.Limits{Files: 16})})
	for i := range 20 {
		l := logOf(t, d, fmt.Sprint("t-", i))
		appendBatch(t, l, 1, 10, 1)
		f, err := l.tail().acquire()
		noError(t, err)
		defer f.release()
	}
}
