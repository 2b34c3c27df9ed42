package wal

import (
	"errors"
	"io"
	"os"
	"slices"
	"sync/atomic"
	"testing"

	"weir/wal/vfs"
)

// TestHoleIsSkipped uses a compacted segment that stands for 2^28 more appends.
func TestHoleIsSkipped(t *testing.T) {
	t.Parallel()
	const hole = 1 << 28
	path := t.TempDir()
	d := open(t, path, Options{FS: vfs.Unsynced})
	l := logOf(t, d, "t-0")
	numbered(t, l, 0, 10, 3)
	l.next += hole
	l.tail().after = l.next
	l.SetPolicy(Policy{SegmentBytes: 1})
	numbered(t, l, 10, 11, 3)
	clean(t, l, Cleaning{CleanBounds: CleanBounds{Upto: 11}})
	want, name := recordsOf(t, l), l.segmentPath(1)
	noError(t, d.Close())
	raw, err := os.OpenFile(name, os.O_RDWR, 0)
	noError(t, err)
	defer raw.Close()
	if nextData(raw.Fd(), hole/2, hole) != hole {
		t.Skip("the file system does not report holes")
	}

	f := vfs.NewFault(vfs.Unsynced, "")
	var reads atomic.Int64
	f.Fail(1, errors.New("never"), func(op vfs.Op) bool {
		if op.Kind == vfs.Read && op.Path == name {
			reads.Add(1)
		}
		return false
	})
	check := func(what string, err error) {
		t.Helper()
		if n := reads.Swap(0); err != nil || n > 100 {
			t.Fatalf("%s: %d reads, error %v", what, n, err)
		}
	}
	removeAll(t, path+"/t-0/*.idx")
	d = open(t, path, Options{FS: f})
	l = logOf(t, d, "t-0")
	check("load", nil)
	d.background.wait()
	check("check", l.view.Load().segs[0].verify())
	scrubber := Scrubber{Step: func(int) error { return nil }}
	_, err = scrubber.Segment(l, 0)
	check("scrub", err)
	if got := recordsOf(t, l); !slices.Equal(got, want) || len(l.Damage()) > 0 {
		t.Fatalf("got %v with the damage %v, want %v", got, l.Damage(), want)
	}
	in, err := f.OpenFile(name, os.O_RDONLY, 0)
	noError(t, err)
	defer in.Close()
	copied := t.TempDir() + "/copy"
	check("copy", writeSynced(f, copied, func(out vfs.File) error { return copyPadded(out, in) }))
	if info, err := os.Stat(copied); err != nil || info.Size() < hole {
		t.Errorf("the copy lacks the hole: %v", err)
	}
	for batches := NewBatches(io.NewSectionReader(in, 0, 2*hole), true); !errors.Is(err, io.EOF); {
		noError(t, err)
		_, _, err = batches.Next()
	}
	findBadSectors(in, hole)
	check("dump, and search for bad sectors", nil)

	_, err = raw.WriteAt([]byte{1}, hole/2)
	noError(t, err)
	_, err = scrubber.Segment(l, 0)
	if check("scrub with damage", err); len(l.Damage()) == 0 {
		t.Error("a byte within the hole was not found")
	}
	noError(t, d.Close())
	removeAll(t, path+"/t-0/*.idx")
	logOf(t, open(t, path, Options{FS: f}), "t-0")
	check("load with damage", nil)
}
