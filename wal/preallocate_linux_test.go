package wal

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"weir/protocol/record"
)

// A busy file has blocks after its end, but only while it is open.
func TestBlocksAhead(t *testing.T) {
	path := t.TempDir()
	d, err := OpenDir(path, Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	l, err := d.Log("busy")
	if err != nil {
		t.Fatal(err)
	}
	appendMiB := func(n int) {
		for range n {
			b := record.Builder{BaseOffset: l.End()}
			b.Add(1, nil, make([]byte, 1<<20))
			batch := b.Bytes()
			if err := l.Append(batch, record.Set{Base: l.End(), Next: batch.NextOffset()}); err != nil {
				t.Fatal(err)
			}
		}
	}
	appendMiB(3)
	files, _ := filepath.Glob(filepath.Join(path, "busy", dataDir, "0*"))
	if size, unused := measureBlocks(t, files[0]); unused > 64<<10 {
		t.Errorf("a file of %d bytes has %d unused bytes", size, unused)
	}
	appendMiB(14)
	if size, unused := measureBlocks(t, files[0]); size != l.Size() || unused < 1<<18 || unused > size/4 {
		t.Errorf("the file of a log with %d bytes has %d, and %d unused ones", l.Size(), size, unused)
	}
	want := l.Size()
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	if size, unused := measureBlocks(t, files[0]); size != want || unused > 64<<10 {
		t.Errorf("the closed file has %d of %d bytes, and %d unused ones", size, want, unused)
	}
}

// Freeing blocks can wait for the disk, so the append that rolls a segment must find none.
func TestFullSegmentHasNoBlocksAhead(t *testing.T) {
	for _, limit := range []int64{10 << 20, 21 << 20, maxFileBytes} {
		l := logOf(t, open(t, t.TempDir(), Options{}), "full")
		l.SetPolicy(Policy{SegmentBytes: limit})
		const recordBytes = 700_000
		for l.Size()+recordBytes < limit {
			appendBatch(t, l, 1, recordBytes, 1)
		}
		if size, unused := measureBlocks(t, l.tail().path()); size != l.Size() || unused > 64<<10 {
			t.Errorf("with a limit of %d, the segment has %d of %d bytes, and %d unused ones", limit, size, l.Size(), unused)
		}
	}
}

// measureBlocks returns the size of a file, and that of its blocks after the end.
func measureBlocks(t *testing.T, name string) (size, unused int64) {
	t.Helper()
	f, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if !isOnExt4(f) {
		t.Skip("only files on ext4 get blocks ahead, and the temporary folder is not on ext4")
	}
	var stat syscall.Stat_t
	if err := syscall.Fstat(int(f.Fd()), &stat); err != nil {
		t.Fatal(err)
	}
	return stat.Size, stat.Blocks*512 - stat.Size
}
