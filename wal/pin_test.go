package wal

import (
	"bytes"
	"testing"
)

// A plan opens a segment before it pins it, and retention can delete the segment in between.
func TestPinOfRetiredSegmentKeepsFile(t *testing.T) {
	l := logOf(t, open(t, t.TempDir(), Options{}), "t-0")
	want := appendBatch(t, l, 1, 100, 1)
	s := l.tail()
	f, err := s.acquire()
	if err != nil {
		t.Fatal(err)
	}
	if removed, err := l.Retain(Retention{Ms: -1, Upto: l.End()}); !removed || err != nil {
		t.Fatalf("retention: %v, %v", removed, err)
	}
	l.dir.background.wait() // the sync after the roll may hold a reference
	s.pin(f)
	f.release()

	if f, err = s.acquirePinned(); err != nil {
		t.Fatalf("the pinned segment cannot be read: %v", err)
	}
	got := make([]byte, len(want))
	if _, err := f.ReadAt(got, int64(prefixLen(len(want)))); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the batch differs; error %v", err)
	}
	f.release()
	if s.unpin(); f.refs.Load() != 0 || l.dir.retired.len() != 0 {
		t.Errorf("after unpin, the file has %d references, and %d removed files are open", f.refs.Load(), l.dir.retired.len())
	}
}
