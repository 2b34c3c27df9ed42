package wal

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"weir/internal/testkit/testseed"
	"weir/protocol/record"
	"weir/wal/vfs"
)

// mostlyVoid returns a log with three full files of aborted transactions and a part of another, and
// the few that are not void.
func mostlyVoid(t *testing.T, path string, f vfs.FS) (l *Log, live []record.AbortedTxn) {
	const n = 3*fullAborted + 200
	l = logOf(t, open(t, path, Options{FS: f}), "t-0")
	appendKV(t, l, record.Uncompressed, slices.Repeat([]kv{{0, 1, "k", "v"}}, n)...)
	var void []int64
	for i := range int64(n) {
		txn := record.AbortedTxn{ProducerID: i, FirstOffset: i, LastOffset: i}
		if l.AddAborted(txn); i%700 == 5 {
			live = append(live, txn)
		} else {
			void = append(void, i)
		}
	}
	noError(t, errors.Join(l.Sync(n), l.voidAborted(void)))
	return l, live
}

func TestCompactionPrunesAborted(t *testing.T) {
	t.Parallel()
	l, _ := mostlyVoid(t, t.TempDir(), vfs.Unsynced)
	noError(t, FinishLastSegment(l, l.End()))
	clean(t, l, Cleaning{CleanBounds: CleanBounds{Upto: l.End()}})
	last, entries := int64(-1), 0
	for _, name := range glob(t, l.path+"/*"+abortedSuffix) {
		data, err := os.ReadFile(name)
		noError(t, err)
		before, txns, err := DecodeAborted(data)
		if err != nil || before != last || name != filepath.Clean(l.abortedPath(txns[0].LastOffset)) {
			t.Fatalf("%s follows %d, want %d: %v", name, before, last, err)
		}
		last, entries = txns[len(txns)-1].LastOffset, entries+len(txns)
	}
	if last != l.End()-1 || entries != 4 {
		t.Errorf("got %d entries up to %d, want 4 up to %d", entries, last, l.End()-1)
	}
}

// beforeReadFS calls a function before each open for reading.
type beforeReadFS struct {
	vfs.FS
	call func()
}

func (f *beforeReadFS) OpenFile(name string, flag int, perm os.FileMode) (vfs.File, error) {
	if f.call != nil && flag == os.O_RDONLY {
		f.call()
	}
	return f.FS.OpenFile(name, flag, perm)
}

func TestPruningDuringRead(t *testing.T) {
	t.Parallel()
	for n := range 3 {
		f := &beforeReadFS{FS: vfs.Unsynced}
		l, live := mostlyVoid(t, t.TempDir(), f)
		f.call = func() {
			if n--; n < 0 {
				f.call = nil
				noError(t, l.pruneAborted(l.End()))
			}
		}
		if got := indexOf(t, l); !slices.Equal(got, live) || f.call != nil {
			t.Errorf("got %v, want %v", got, live)
		}
	}
}

func TestCrashDuringPruning(t *testing.T) {
	t.Parallel()
	rnd := rand.New(rand.NewPCG(testseed.Get(t), 1))
	for n, fired := 1, true; fired; n++ {
		path, f := t.TempDir(), vfs.NewFault(vfs.Unsynced, t.TempDir())
		l, live := mostlyVoid(t, path, f)
		f.Crash(n, vfs.Only(vfs.Write, vfs.Sync, vfs.Rename, vfs.SyncDir, vfs.Remove))
		fired = l.pruneAborted(l.End()) != nil
		crash(t, l.dir)
		for range 3 {
			image := t.TempDir()
			noError(t, f.CrashImage(path, image, rnd))
			l := logOf(t, open(t, image, Options{FS: vfs.Unsynced}), "t-0")
			if got := indexOf(t, l); !slices.Equal(got, live) || l.AbortedThrough() != l.End()-1 {
				t.Fatalf("crash %d: got %v through %d, want %v", n, got, l.AbortedThrough(), live)
			}
		}
	}
}
