package wal

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"weir/internal/testkit/testseed"
	"weir/protocol/record"
	"weir/wal/vfs"
)

// TestTruncationLowersCheckpoint checks that the checkpoint is lowered before a truncation.
// Otherwise it would vouch for files that are written again with the old names. Here the machine
// crashes, a later checkpoint is lost, and a file in the middle is incomplete.
func TestTruncationLowersCheckpoint(t *testing.T) {
	path := t.TempDir()
	d := open(t, path, Options{})
	l := logOf(t, d, "t-0")
	l.SetPolicy(Policy{SegmentBytes: 1})
	for range 10 {
		appendBatch(t, l, 1, 1000, 1)
	}
	d.background.wait()
	if err := l.TruncateTo(2); err != nil {
		t.Fatal(err)
	}
	checkpoint, err := os.ReadFile(path + "/" + journalName)
	if err != nil {
		t.Fatal(err)
	}
	for range 10 {
		appendBatch(t, l, 1, 1000, 2)
	}
	crash(t, d)
	if err := os.WriteFile(path+"/"+journalName, checkpoint, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(path+"/t-0/wal/"+segmentName(5), 500); err != nil {
		t.Fatal(err)
	}
	if l = logOf(t, open(t, path, Options{}), "t-0"); l.End() != 4 {
		t.Fatalf("log ends at %d: an incomplete file was used", l.End())
	}
}

// TestTruncationDropsSnapshots checks that a snapshot that was removed by a truncation does not
// reappear. It would be taken for the state of later records.
func TestTruncationDropsSnapshots(t *testing.T) {
	rnd := rand.New(rand.NewPCG(testseed.Get(t), 8))
	path := t.TempDir()
	f := vfs.NewFault(vfs.OS, t.TempDir())
	d := open(t, path, Options{FS: f})
	l := logOf(t, d, "t-0")
	for range 10 {
		appendBatch(t, l, 1, 1000, 1)
	}
	if err := errors.Join(l.Sync(10), l.SaveSnapshot(10, []byte("old"))); err != nil {
		t.Fatal(err)
	}
	f.Settle(path)
	if err := f.SyncDir(path + "/t-0"); err != nil {
		t.Fatal(err)
	}
	if err := l.TruncateTo(5); err != nil {
		t.Fatal(err)
	}
	for range 10 {
		appendBatch(t, l, 1, 1000, 2)
	}
	if err := l.Sync(15); err != nil {
		t.Fatal(err)
	}
	crash(t, d)
	for range 20 {
		image := t.TempDir()
		if err := f.CrashImage(path, image, rnd); err != nil {
			t.Fatal(err)
		}
		l := logOf(t, open(t, image, Options{}), "t-0")
		if at, state, ok, err := l.Snapshot(l.End()); ok || err != nil {
			t.Fatalf("got a removed snapshot at %d: %q, %v", at, state, err)
		}
	}
}

// TestRollHalfDone checks a roll that creates the next file but cannot open it. The next entry must
// not be lost in that file.
func TestRollHalfDone(t *testing.T) {
	ways(t, func(t *testing.T, o Options) {
		path := t.TempDir()
		d := open(t, path, o)
		l := logOf(t, d, "t-0")
		want := appendBatch(t, l, 1, 1000, 1)
		l.SetPolicy(Policy{SegmentBytes: 1})
		// The next file exists already, and begins with an incomplete entry.
		if err := os.WriteFile(l.walPath()+"/"+segmentName(2), []byte("x"), 0o644); err != nil {
			t.Fatal(err)
		}
		b := testBatch(1, 1, 100, 1)
		if err := l.Append(b, setOf(b)); !errors.Is(err, ErrCorrupt) {
			t.Fatal(err)
		}
		l.SetPolicy(Policy{})
		for range 3 {
			want = append(want, appendBatch(t, l, 1, 1000, 1)...)
		}
		if got := readAllOf(t, l, 1<<20); !bytes.Equal(got, want) {
			t.Fatalf("read %d bytes, want %d", len(got), len(want))
		}
		crash(t, d)
		l = logOf(t, open(t, path, o), "t-0")
		if got := readAllOf(t, l, 1<<20); !bytes.Equal(got, want) {
			t.Fatalf("read %d bytes after a restart, want %d", len(got), len(want))
		}
	})
}

// TestTruncateTo truncates at a batch, within an entry, within a batch, in another file, at and
// below the log start, and at the end.
func TestTruncateTo(t *testing.T) {
	for _, c := range []struct{ to, start, end int64 }{
		{60, 5, 60}, {59, 5, 58}, {58, 5, 58}, {57, 5, 56}, {54, 5, 54}, {53, 5, 52}, {31, 5, 30}, {6, 5, 6}, {5, 4, 4}, {4, 4, 4}, {3, 2, 2}, {0, 0, 0},
	} {
		path := t.TempDir()
		d := open(t, path, Options{})
		l := logOf(t, d, "t-0")
		l.SetPolicy(Policy{SegmentBytes: 9000})
		for range 10 {
			var recs []byte // an entry with three batches of two records each
			for j := range 3 {
				recs = append(recs, testBatch(l.End()+int64(2*j), 2, 1000, 1)...)
			}
			if err := l.Append(recs, setOf(recs)); err != nil {
				t.Fatal(err)
			}
		}
		want := readAllOf(t, l, 1<<20)
		if err := l.SetStart(5); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if err := l.TruncateTo(c.to); err != nil || l.Start() != c.start || l.End() != c.end {
				t.Fatalf("after a truncation to %d: log is [%d, %d), %v", c.to, l.Start(), l.End(), err)
			}
			if l.Start() < l.End() {
				if got := readAllOf(t, l, 1<<20); !bytes.Equal(got, want[record.Batch(got).BaseOffset()*500:c.end*500]) {
					t.Fatalf("after a truncation to %d: wrong data", c.to)
				}
			}
			crash(t, d)
			d = open(t, path, Options{})
			l = logOf(t, d, "t-0")
		}
		appendBatch(t, l, 1, 100, 1)
	}
}

// TestFailedTruncationIsOver checks that the next start does not repeat a failed truncation within
// an entry, which would remove what was appended since.
func TestFailedTruncationIsOver(t *testing.T) {
	path := t.TempDir()
	f := vfs.NewFault(vfs.OS, "")
	d := open(t, path, Options{FS: f})
	l := logOf(t, d, "t-0")
	var recs []byte
	for i := range int64(3) {
		recs = append(recs, testBatch(2*i, 2, 1000, 1)...)
	}
	if err := l.Append(recs, setOf(recs)); err != nil {
		t.Fatal(err)
	}
	f.Fail(1, syscall.EMFILE, func(op vfs.Op) bool { return op.Kind == vfs.SyncDir && strings.HasSuffix(op.Path, "/t-0") })
	if err := l.TruncateTo(4); !errors.Is(err, syscall.EMFILE) || !f.Fired() {
		t.Fatalf("the truncation did not fail: %v", err)
	}
	appendBatch(t, l, 1, 1000, 1)
	want := readAllOf(t, l, 1<<20)
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	l = logOf(t, open(t, path, Options{}), "t-0")
	if got := readAllOf(t, l, 1<<20); !bytes.Equal(got, want) || l.End() != 7 {
		t.Errorf("after a restart: %d bytes up to offset %d, want %d up to offset 7", len(got), l.End(), len(want))
	}
}

// TestReadDuringTruncation reads while a truncation has cut the last entry and has not yet appended
// the batches that it keeps. The reader must not take the log for empty up to its end.
func TestReadDuringTruncation(t *testing.T) {
	f := vfs.NewFault(vfs.OS, "")
	l := logOf(t, open(t, t.TempDir(), Options{FS: f}), "t-0")
	var recs []byte
	for i := range int64(3) {
		recs = append(recs, testBatch(2*i, 2, 1000, 1)...)
	}
	if err := l.Append(recs, setOf(recs)); err != nil {
		t.Fatal(err)
	}
	sizes := make(chan int, 1)
	reading := false
	f.Fail(1, syscall.EIO, func(vfs.Op) bool {
		if !reading && l.tail().next.Load() < l.end.Load() {
			reading = true
			go func() {
				var d record.Data
				_, err := l.ReadRecords(&d, 0, 4, 1<<20, true)
				if err != nil {
					t.Error(err)
				}
				sizes <- d.Size
				d.Release()
			}()
			for range 10_000 { // a wrong implementation returns now
				runtime.Gosched()
			}
		}
		return false
	})
	if err := l.TruncateTo(4); err != nil {
		t.Fatal(err)
	}
	if !reading {
		t.Fatal("no operation was between the cut and the append")
	}
	if got := <-sizes; got != 2*len(recs)/3 {
		t.Errorf("read %d bytes, want %d", got, 2*len(recs)/3)
	}
}

// TestLoadAgain loads a log whose truncation a crash has interrupted. Each operation on a file
// fails once for lack of file descriptors. The next attempt to load the log must succeed.
func TestLoadAgain(t *testing.T) {
	t.Parallel()
	path := t.TempDir()
	f := vfs.NewFault(vfs.OS, "")
	l := logOf(t, open(t, path, Options{FS: f}), "t-0")
	var recs []byte
	for i := range int64(3) {
		recs = append(recs, testBatch(2*i, 2, 1000, 1)...)
	}
	if err := l.Append(recs, setOf(recs)); err != nil {
		t.Fatal(err)
	}
	l.AddAborted(record.AbortedTxn{ProducerID: 1, FirstOffset: 0, LastOffset: 1})
	l.AddAborted(record.AbortedTxn{ProducerID: 1, FirstOffset: 2, LastOffset: 5})
	if err := l.SaveSnapshot(6, []byte("old")); err != nil {
		t.Fatal(err)
	}
	want := readAllOf(t, l, 1<<20)[:2*len(recs)/3]
	f.Crash(1, func(op vfs.Op) bool { return op.Kind == vfs.Remove && strings.HasSuffix(op.Path, cutName) })
	if err := l.TruncateTo(4); err == nil || !f.Fired() {
		t.Fatalf("the truncation did not fail: %v", err)
	}
	for n, failing := 1, true; failing; n++ {
		f := vfs.NewFault(vfs.OS, "")
		d := open(t, copyTree(t, path), Options{FS: f})
		l, err := d.Log("t-0")
		if err != nil {
			t.Fatal(err)
		}
		f.Fail(n, syscall.EMFILE, vfs.Any)
		first := l.Load()
		failing = f.Fired()
		f.Heal()
		if err := l.Load(); err != nil {
			t.Fatalf("operation %d failed: %v; then: %v", n, first, err)
		}
		if got := readAllOf(t, l, 1<<20); !bytes.Equal(got, want) || l.AbortedThrough() > 1 {
			t.Fatalf("operation %d failed: %v; then: %d bytes, want %d; transactions through offset %d", n, first, len(got), len(want), l.AbortedThrough())
		}
		appendBatch(t, l, 1, 1000, 1)
		if _, _, ok, err := l.Snapshot(100); ok || err != nil {
			t.Fatalf("operation %d failed: %v; then the log has a snapshot above its end: %v", n, first, err)
		}
	}
}

// TestSnapshotsAboveTruncation checks that a snapshot above the new end never counts for later
// records, even if the truncation could not remove it at once.
func TestSnapshotsAboveTruncation(t *testing.T) {
	f := vfs.NewFault(vfs.OS, "")
	l := logOf(t, open(t, t.TempDir(), Options{FS: f}), "t-0")
	for range 6 {
		appendBatch(t, l, 1, 1000, 1)
	}
	if err := l.SaveSnapshot(6, []byte("old")); err != nil {
		t.Fatal(err)
	}
	f.Fail(1, syscall.EMFILE, func(op vfs.Op) bool { return op.Kind == vfs.ReadDir && strings.HasSuffix(op.Path, "/t-0") })
	if err := l.TruncateTo(2); !errors.Is(err, syscall.EMFILE) || l.End() != 2 {
		t.Fatalf("the truncation did not fail after the cut: %v, end %d", err, l.End())
	}
	for range 6 {
		appendBatch(t, l, 1, 1000, 2)
	}
	if at, state, ok, err := l.Snapshot(8); ok || err != nil {
		t.Errorf("got snapshot %q at offset %d, %v", state, at, err)
	}
}

// TestAbortedAboveTruncation is the same for aborted transactions. The log cannot write the ones
// that remain at first.
func TestAbortedAboveTruncation(t *testing.T) {
	f := vfs.NewFault(vfs.OS, "")
	path := t.TempDir()
	l := logOf(t, open(t, path, Options{FS: f}), "t-0")
	for range 6 {
		appendBatch(t, l, 1, 1000, 1)
	}
	l.AddAborted(record.AbortedTxn{ProducerID: 1, FirstOffset: 0, LastOffset: 1})
	l.AddAborted(record.AbortedTxn{ProducerID: 1, FirstOffset: 2, LastOffset: 5})
	if err := l.SaveSnapshot(6, []byte("old")); err != nil {
		t.Fatal(err)
	}
	f.Fail(1, syscall.EMFILE, func(op vfs.Op) bool { return strings.Contains(op.Path, abortedSuffix) })
	if err := l.TruncateTo(2); !errors.Is(err, syscall.EMFILE) || l.End() != 2 {
		t.Fatalf("the truncation did not fail after the cut: %v, end %d", err, l.End())
	}
	for range 6 {
		appendBatch(t, l, 1, 1000, 2)
	}
	if got := l.AbortedThrough(); got != 1 {
		t.Errorf("the newest aborted transaction ends at offset %d, want 1", got)
	}
	files, err := filepath.Glob(path + "/t-0/*" + abortedSuffix)
	if err != nil || len(files) != 1 {
		t.Fatalf("the index has the files %v, %v", files, err)
	}
	b, err := os.ReadFile(files[0])
	if err != nil {
		t.Fatal(err)
	}
	if _, txns, err := DecodeAborted(b); err != nil || len(txns) != 1 {
		t.Errorf("the file has the transactions %v, %v, want only the first", txns, err)
	}
}

// TestStartAfterEmptied moves the start of a log that retention has emptied before. The new start
// must survive a kill, even if no segment was sealed since, and if a crash has lost the checkpoint
// of the empty log.
func TestStartAfterEmptied(t *testing.T) {
	for _, lost := range []bool{false, true} {
		t.Run(fmt.Sprintf("lost=%v", lost), func(t *testing.T) {
			path := t.TempDir()
			d := open(t, path, Options{})
			d.background.setMax(0) // nothing is sealed
			l := logOf(t, d, "t-0")
			appendBatch(t, l, 10, 10, 1)
			if _, err := l.Retain(Retention{Bytes: -1, Ms: 0, Upto: l.End()}); err != nil {
				t.Fatal(err)
			}
			if l.Start() != l.End() {
				t.Fatalf("retention leaves the records [%d, %d)", l.Start(), l.End())
			}
			if lost {
				crash(t, d)
				if err := os.Remove(d.journal.path()); err != nil {
					t.Fatal(err)
				}
				d = open(t, path, Options{})
				d.background.setMax(0)
				l = logOf(t, d, "t-0")
			}
			appendBatch(t, l, 10, 10, 1)
			want := l.End() - 2
			if err := l.SetStart(want); err != nil {
				t.Fatal(err)
			}
			crash(t, d)
			if got := logOf(t, open(t, path, Options{}), "t-0").Start(); got != want {
				t.Errorf("the log starts at %d after the kill, want %d", got, want)
			}
		})
	}
}

// evictingFS evicts the index of a segment from memory when a file is removed, as reads of other
// logs can do at any time.
type evictingFS struct {
	vfs.FS
	s *segment
}

func (e *evictingFS) Remove(name string) error {
	if e.s != nil {
		e.s.evictPoints()
	}
	return e.FS.Remove(name)
}

// TestTruncationKeepsIndex checks that the remaining records of a truncated file can be read even
// if the index of the file was evicted during the truncation.
func TestTruncationKeepsIndex(t *testing.T) {
	e := &evictingFS{FS: vfs.OS}
	l := logOf(t, open(t, t.TempDir(), Options{FS: e}), "t-0")
	var want []byte
	for range 10 {
		want = append(want, appendBatch(t, l, 1, 10_000, 1)...)
	}
	l.SetPolicy(Policy{SegmentBytes: 1})
	appendBatch(t, l, 1, 1000, 1)
	l.dir.background.wait()
	e.s = l.view.Load().segs[0]
	if err := l.TruncateTo(5); err != nil {
		t.Fatal(err)
	}
	if got := read(t, l, 0, 5, 1<<20, true); !bytes.Equal(got, want[:50_000]) {
		t.Errorf("read %d bytes after the truncation, want 50000", len(got))
	}
}

// The first batch of a compacted leader may come after a gap. If a truncation moved the log start
// over that gap, a consumer in the gap would be out of range.
func TestTruncationKeepsStartBeforeGap(t *testing.T) {
	l := logOf(t, open(t, t.TempDir(), Options{}), "t-0")
	batch := testBatch(3, 2, 100, 1)
	set := setOf(batch)
	set.Base = 0
	if err := l.Append(batch, set); err != nil {
		t.Fatal(err)
	}
	if err := l.TruncateTo(3); err != nil {
		t.Fatal(err)
	}
	if l.Start() != 0 || l.End() != 0 {
		t.Errorf("the log is [%d, %d), want [0, 0)", l.Start(), l.End())
	}
}

// A log that begins with a gap keeps its start if a truncation leaves a part of its first entry.
func TestTruncationKeepsLeadingGap(t *testing.T) {
	path := t.TempDir()
	d := open(t, path, Options{})
	l := logOf(t, d, "t-0")
	recs := append(testBatch(4, 1, 100, 1), testBatch(5, 1, 100, 1)...)
	set := setOf(recs)
	set.Base = 0
	if err := errors.Join(l.Append(recs, set), l.TruncateTo(5), FinishLastSegment(l, 5), d.Close()); err != nil {
		t.Fatal(err)
	}
	if l = logOf(t, open(t, path, Options{}), "t-0"); l.Start() != 0 || l.End() != 5 {
		t.Errorf("the log is [%d, %d) after a restart, want [0, 5)", l.Start(), l.End())
	}
}
