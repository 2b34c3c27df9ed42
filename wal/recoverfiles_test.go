package wal

import (
	"bytes"
	"os"
	"testing"
)

// Retention may remove a file that was never synced, and a crash may restore a part of that file.
// The files after it must stay, because their records may have been synced.
func TestTornFileBelowStart(t *testing.T) {
	path := t.TempDir()
	d := open(t, path, Options{})
	l := logOf(t, d, "t-0")
	l.SetPolicy(Policy{SegmentBytes: 1500})
	appendBatch(t, l, 10, 1000, 1)
	removed := tailFile(t, l)
	want := appendBatch(t, l, 10, 1000, 2)
	if err := l.Sync(l.End()); err != nil {
		t.Fatal(err)
	}
	d.background.wait()
	if err := d.journal.writeStates(map[string]state{l.name: {start: 10}}); err != nil {
		t.Fatal(err)
	}
	crash(t, d)
	if err := os.Truncate(removed, 500); err != nil {
		t.Fatal(err)
	}
	l = logOf(t, open(t, path, Options{}), "t-0")
	if got := readAllOf(t, l, 1<<20); l.Start() != 10 || !bytes.Equal(got, want) {
		t.Errorf("the log is [%d, %d), want [10, 20)", l.Start(), l.End())
	}
}
