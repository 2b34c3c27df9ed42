package wal

import (
	"bytes"
	"os"
	"testing"

	"weir/wal/vfs"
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

// TestRestoredFilesBelowStart enumerates what a crash can restore of two segments that retention
// removed before they were synced. The synced third one must stay.
func TestRestoredFilesBelowStart(t *testing.T) {
	t.Parallel()
	x := newSample(t, func(d *Dir, l *Log) error {
		return d.journal.writeStates(map[string]state{l.name: {start: 60}})
	})
	removeAll(t, x.path+"/t-0/*"+sidecarSuffix)
	for first, editFirst := range segmentStates {
		for second, editSecond := range segmentStates {
			path := copyTree(t, x.path)
			x.editSegment(t, path, 0, editFirst)
			x.editSegment(t, path, 1, editSecond)
			d := open(t, path, Options{FS: vfs.Unsynced})
			l := logOf(t, d, "t-0")
			if got := x.consume(t, l, 1<<20); l.Start() != 60 || len(got) != 10 || len(l.Damage()) > 0 {
				t.Errorf("%s, %s: the log is [%d, %d) with damage %v", first, second, l.Start(), l.End(), l.Damage())
			}
			noError(t, d.Close())
		}
	}
}

// TestZerosInNewSegment has a power failure just after a roll: the old segment has lost its
// unsynced end, and the new one has its size but not its data. The zeros are no offset.
func TestZerosInNewSegment(t *testing.T) {
	x := newSample(t, stopCleanly)
	noError(t, os.WriteFile(x.path+"/t-0/wal/"+segmentName(20), make([]byte, 5000), 0o644))
	x.checkDurable(t, x.path, 1<<20)
}
