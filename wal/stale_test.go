package wal

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"weir/internal/testkit/testseed"
	"weir/protocol/record"
	"weir/wal/vfs"
)

// These tests use checkpoints, sidecars and other files that are valid, but outdated.

// build writes a log with n batches of size bytes, closes it cleanly and returns its directory.
func build(t *testing.T, n, size int, p Policy) string {
	t.Helper()
	path := t.TempDir()
	d := open(t, path, Options{})
	l := logOf(t, d, "t-0")
	l.SetPolicy(p)
	for i := range n {
		appendBatch(t, l, 1, size, int64(i))
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	return path
}

func copyFile(t *testing.T, from, to string) {
	t.Helper()
	data, err := os.ReadFile(from)
	if err == nil {
		err = os.WriteFile(to, data, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestStaleCheckpoint checks that a log is not truncated because of a checkpoint and a sidecar that
// match each other, but not the data.
func TestStaleCheckpoint(t *testing.T) {
	old, data := build(t, 100, 1000, Policy{}), build(t, 100, 1777, Policy{})
	for _, name := range []string{"/" + journalName, "/t-0/" + segmentName(1) + sidecarSuffix} {
		copyFile(t, old+name, data+name)
	}
	l := logOf(t, open(t, data, Options{}), "t-0")
	if got := readAllOf(t, l, 1<<20); len(got) != 100*1777 {
		t.Fatalf("only %d bytes are left", len(got))
	}
}

// TestStaleSidecar checks that a valid sidecar of other data is not used.
func TestStaleSidecar(t *testing.T) {
	old, data := build(t, 100, 1000, Policy{SegmentBytes: 30000}), build(t, 100, 1007, Policy{SegmentBytes: 30000})
	name := "/t-0/" + segmentName(1) + sidecarSuffix
	copyFile(t, old+name, data+name)
	l := logOf(t, open(t, data, Options{}), "t-0")
	if got := readAllOf(t, l, 1<<20); len(got) != 100*1007 {
		t.Fatalf("only %d bytes are left", len(got))
	}
}

// TestEarlierPoints checks reads from a file with the points of earlier versions. Entries below
// 64 KiB are small there.
func TestEarlierPoints(t *testing.T) {
	l := logOf(t, open(t, t.TempDir(), Options{}), "t-0")
	var want [][]byte
	for i := range 50 {
		want = append(want, appendBatch(t, l, 1, 10_000+1000*i, int64(i)))
	}
	tail, old := l.tail(), newPoints(nil)
	for _, pt := range tail.pts.Load().published() {
		if n := len(old.published()); n == 0 || pt.pos-old.published()[n-1].pos >= indexInterval {
			pt.kind = smallPoint
			old = old.withPoint(pt)
		}
	}
	tail.pts.Store(old)
	for i, batch := range want {
		for _, force := range []bool{false, true} {
			maxBytes := len(batch)
			if force {
				maxBytes = 1
			}
			if got := read(t, l, int64(i), l.End(), maxBytes, force); !bytes.Equal(got, batch) {
				t.Errorf("read %d bytes at offset %d with a limit of %d, want the batch of %d bytes", len(got), i, maxBytes, len(batch))
			}
		}
	}
}

// TestStaleSeal checks that sealing does not move the checkpoint if the log was truncated in the
// meantime.
func TestStaleSeal(t *testing.T) {
	l := logOf(t, open(t, t.TempDir(), Options{}), "t-0")
	l.SetPolicy(Policy{SegmentBytes: 1})
	for range 5 {
		appendBatch(t, l, 1, 100, 1)
	}
	l.dir.background.wait()
	generation := l.flush.generation.Load()
	if err := l.TruncateTo(2); err != nil {
		t.Fatal(err)
	}
	if err := l.flush.moveCheckpoint(generation, position{5, 0, 5, 4}); err != nil || l.flush.saved.pos.segment > 3 {
		t.Fatalf("checkpoint is at %+v, %v", l.flush.saved.pos, err)
	}
}

// TestStaleRemoval checks that a new log does not get the log start of a removed log with the same
// name, even if the removal was not durable when the new log was created.
func TestStaleRemoval(t *testing.T) {
	rnd := rand.New(rand.NewPCG(testseed.Get(t), 9))
	path := t.TempDir()
	f := vfs.NewFault(vfs.OS, t.TempDir())
	d := open(t, path, Options{FS: f})
	l := logOf(t, d, "t-0")
	for range 10 {
		appendBatch(t, l, 1, 1000, 1)
	}
	if err := errors.Join(l.Sync(10), l.SetStart(7), d.Remove("t-0")); err != nil {
		t.Fatal(err)
	}
	l = logOf(t, d, "t-0")
	for range 10 {
		appendBatch(t, l, 1, 1000, 1)
	}
	if err := l.Sync(10); err != nil {
		t.Fatal(err)
	}
	crash(t, d)
	wantAfterCrashes(t, f, path, rnd, 0, 10)
}

// TestFirstRecordWaitsForNoDisk checks that the first append to a new log does not wait for a sync
// because another log was removed. On a busy disk, that would take a quarter of a second.
func TestFirstRecordWaitsForNoDisk(t *testing.T) {
	f := vfs.NewFault(vfs.OS, t.TempDir())
	d := open(t, t.TempDir(), Options{FS: f})
	old := logOf(t, d, "old-0")
	appendBatch(t, old, 1, 100, 1)
	old.SetHint("hw", 1)
	if err := errors.Join(d.Checkpoint(), d.Remove("old-0")); err != nil {
		t.Fatal(err)
	}
	d.background.wait()
	f.Fail(1, errors.New("a sync"), vfs.Only(vfs.Sync, vfs.SyncDir))
	appendBatch(t, logOf(t, d, "new-0"), 1, 100, 1)
	if f.Fired() {
		t.Error("the first append waited for a sync")
	}
	f.Heal()
}

// TestRetentionComesBackInPart checks that a gap between files is not mistaken for lost data if a
// crash has restored some of the files that retention had deleted.
func TestRetentionComesBackInPart(t *testing.T) {
	path := t.TempDir()
	d := open(t, path, Options{})
	l := logOf(t, d, "t-0")
	l.SetPolicy(Policy{SegmentBytes: 1})
	for range 10 {
		appendBatch(t, l, 1, 1000, 1)
	}
	l.SetPolicy(Policy{})
	for range 5 {
		appendBatch(t, l, 1, 1000, 1)
	}
	d.background.wait()
	kept := copyTree(t, path)
	if removed, err := l.Retain(Retention{Bytes: 8000, Ms: -1, Upto: 15}); err != nil || !removed {
		t.Fatal(removed, err)
	}
	start, want := l.Start(), readAllOf(t, l, 1<<20)
	crash(t, d)
	for _, back := range [][]uint64{{1}, {1, 3}, {2, 3}, {1, 2, 4, 5}} {
		for _, checkpoint := range []bool{true, false} {
			image := copyTree(t, path)
			for _, index := range back {
				name := "/t-0/wal/" + segmentName(index)
				copyFile(t, kept+name, image+name)
			}
			if !checkpoint {
				// Keep the log start but no positions, as after a damaged checkpoint.
				j, _, err := openJournal(vfs.OS, image)
				if err != nil {
					t.Fatal(err)
				}
				if err := j.writeStates(map[string]state{"t-0": {start: start}}); err != nil {
					t.Fatal(err)
				}
				j.close()
			}
			l := logOf(t, open(t, image, Options{}), "t-0")
			if got := readAllOf(t, l, 1<<20); l.Start() != start || l.End() != 15 || !bytes.Equal(got, want) {
				t.Fatalf("with files %v restored: log is [%d, %d) with %d bytes, want [%d, 15) with %d", back, l.Start(), l.End(), len(got), start, len(want))
			}
		}
	}
}

// TestStaleStart checks that the log start from before a reset is not used after it, even if a
// crash has left the old checkpoint.
func TestStaleStart(t *testing.T) {
	path := t.TempDir()
	d := open(t, path, Options{})
	l := logOf(t, d, "t-0")
	for range 10 {
		appendBatch(t, l, 1, 1000, 1)
	}
	if err := l.SetStart(8); err != nil {
		t.Fatal(err)
	}
	old, err := os.ReadFile(path + "/" + journalName)
	if err == nil {
		err = l.Reset(3)
	}
	if err != nil {
		t.Fatal(err)
	}
	for range 10 {
		appendBatch(t, l, 1, 1000, 1)
	}
	crash(t, d)
	if err := os.WriteFile(path+"/"+journalName, old, 0o644); err != nil {
		t.Fatal(err)
	}
	if l = logOf(t, open(t, path, Options{}), "t-0"); l.Start() != 3 || l.End() != 13 {
		t.Fatalf("log is [%d, %d)", l.Start(), l.End())
	}
}

// hookFS calls a function at the next read of a data file, after skip other reads. That read then
// fails.
type hookFS struct {
	vfs.FS
	hook func()
	skip int
}
type hookFile struct {
	vfs.File
	fs *hookFS
}

func (h *hookFS) OpenFile(name string, flag int, perm os.FileMode) (vfs.File, error) {
	f, err := h.FS.OpenFile(name, flag, perm)
	if err != nil || !strings.Contains(name, "/wal/") {
		return f, err
	}
	return hookFile{f, h}, nil
}

func (f hookFile) ReadAt(p []byte, off int64) (int, error) {
	if hook := f.fs.hook; hook != nil && f.fs.skip > 0 {
		f.fs.skip--
	} else if hook != nil {
		f.fs.hook = nil
		hook()
		return 0, io.EOF
	}
	return f.File.ReadAt(p, off)
}

// overtakingFS removes a log when its directory is about to be synced and no lock prevents the
// removal.
type overtakingFS struct {
	vfs.FS
	log     atomic.Pointer[Log]
	removed chan error
}

func (r *overtakingFS) SyncDir(name string) error {
	if l := r.log.Load(); l != nil && name == l.path && l.mu.TryLock() {
		l.mu.Unlock()
		l.flush.mu.Lock()
		busy := l.flush.busy
		l.flush.mu.Unlock()
		if !busy && r.log.CompareAndSwap(l, nil) {
			r.removed <- l.dir.Remove(l.name)
		}
	}
	return r.FS.SyncDir(name)
}

// TestSealIsOvertaken checks that removing a log while its files are being sealed is not treated as
// a disk error.
func TestSealIsOvertaken(t *testing.T) {
	r := &overtakingFS{FS: vfs.OS, removed: make(chan error, 1)}
	d := open(t, t.TempDir(), Options{FS: r})
	l := logOf(t, d, "t-0")
	l.SetPolicy(Policy{SegmentBytes: 1})
	appendBatch(t, l, 1, 1000, 1)
	r.log.Store(l)
	// An append can hold the lock during the whole sealing. Then the next one tries again.
	for i := 0; len(r.removed) == 0; i++ {
		recs := testBatch(l.End(), 1, 1000, 1)
		if err := l.Append(recs, setOf(recs)); i == 1000 || err != nil && !errors.Is(err, ErrClosed) {
			t.Fatalf("the log was not removed after %d appends: %v", i, err)
		}
		d.background.wait()
	}
	if err := <-r.removed; err != nil {
		t.Fatal(err)
	}
	d.Close()
	if err := d.Offline(); err != nil {
		t.Error(err)
	}
}

// TestReaderIsOvertaken checks that a reader tries again if its file is removed or truncated, and
// does not report a disk error.
func TestReaderIsOvertaken(t *testing.T) {
	h := &hookFS{FS: vfs.OS}
	l := logOf(t, open(t, t.TempDir(), Options{FS: h}), "t-0")
	l.SetPolicy(Policy{SegmentBytes: 1})
	for range 6 {
		appendBatch(t, l, 1, 1000, 1)
	}
	var d record.Data
	h.hook = func() {
		if err := l.SetStart(3); err != nil {
			t.Error(err)
		}
	}
	if err := l.Read(&d, 1, 6, 1<<20, true); !errors.Is(err, ErrOffsetOutOfRange) {
		t.Fatalf("read after a removal: %v", err)
	}
	h.hook = func() {
		if err := l.TruncateTo(4); err != nil {
			t.Error(err)
		}
	}
	if err := l.Read(&d, 4, 6, 1<<20, true); err != nil || d.Size != 0 {
		t.Fatalf("read after a truncation: %v, %d bytes", err, d.Size)
	}
	h.hook = func() {
		if err := l.SetStart(4); err != nil {
			t.Error(err)
		}
	}
	n := 0
	if err := l.Scan(3, func(record.Batch) bool { n++; return true }); err != nil || n > 0 {
		t.Fatalf("scan after a removal: %v, %d batches", err, n)
	}
}

// TestFirstFileIsLost checks that a new log never loses only its first file in a power failure. The
// log would seem to begin at the second file.
func TestFirstFileIsLost(t *testing.T) {
	long(t)
	t.Parallel()
	rnd := rand.New(rand.NewPCG(testseed.Get(t), 11))
	for n := 1; ; n++ {
		path := t.TempDir()
		f := vfs.NewFault(vfs.OS, t.TempDir())
		d := open(t, path, Options{FS: f})
		l := logOf(t, d, "t-0")
		l.SetPolicy(Policy{SegmentBytes: 1})
		f.Crash(n, vfs.Only(vfs.Sync, vfs.SyncDir))
		var batches [][]byte
		for i := range 4 {
			b := testBatch(int64(2*i), 2, 1000, 1)
			if l.Append(b, setOf(b)) != nil {
				break
			}
			batches = append(batches, b)
		}
		crash(t, d)
		for range 12 {
			image := t.TempDir()
			if err := f.CrashImage(path, image, rnd); err != nil {
				t.Fatal(err)
			}
			checkPrefix(t, image, batches)
		}
		if !f.Fired() {
			return
		}
	}
}

// TestStaleStartWithoutMarker checks that everything that was durable after a reset remains, even
// if a crash has left the checkpoint from before the reset.
func TestStaleStartWithoutMarker(t *testing.T) {
	t.Parallel()
	rnd := rand.New(rand.NewPCG(testseed.Get(t), 12))
	path := t.TempDir()
	f := vfs.NewFault(vfs.OS, t.TempDir())
	d := open(t, path, Options{FS: f})
	l := logOf(t, d, "t-0")
	l.SetPolicy(Policy{SegmentBytes: 1})
	for range 10 {
		appendBatch(t, l, 1, 1000, 1)
	}
	if err := errors.Join(l.SetStart(8), l.Reset(3)); err != nil {
		t.Fatal(err)
	}
	for range 10 {
		appendBatch(t, l, 1, 1000, 1)
	}
	if err := l.Sync(13); err != nil {
		t.Fatal(err)
	}
	crash(t, d)
	wantAfterCrashes(t, f, path, rnd, 3, 13)
}

// TestGapAtStart checks that a log that begins with a gap, like a follower of a compacted log,
// still begins there after a start.
func TestGapAtStart(t *testing.T) {
	path := t.TempDir()
	d := open(t, path, Options{})
	l := logOf(t, d, "t-0")
	b := testBatch(4, 1, 1000, 1)
	set := setOf(b)
	set.Base = 0
	if err := l.Append(b, set); err != nil {
		t.Fatal(err)
	}
	crash(t, d)
	if l = logOf(t, open(t, path, Options{}), "t-0"); l.Start() != 0 || l.End() != 5 {
		t.Fatalf("log is [%d, %d)", l.Start(), l.End())
	}
}

// TestStaleState checks that a state from before a truncation or removal is ignored if it is
// written afterwards.
func TestStaleState(t *testing.T) {
	d := open(t, t.TempDir(), Options{})
	l := logOf(t, d, "t-0")
	l.SetPolicy(Policy{SegmentBytes: 1})
	for range 5 {
		appendBatch(t, l, 1, 100, 1)
	}
	d.background.wait()
	old := map[string]state{l.name: l.flush.checkpointState()}
	if err := errors.Join(l.TruncateTo(2), d.journal.writeStates(old)); err != nil {
		t.Fatal(err)
	}
	if st, _ := d.journal.stateOf(l.name); st.pos.segment > 3 {
		t.Errorf("state after a truncation: %+v", st.pos)
	}
	old[l.name] = l.flush.checkpointState()
	if err := errors.Join(d.Remove(l.name), d.journal.writeStates(old)); err != nil {
		t.Fatal(err)
	}
	if st, ok := d.journal.stateOf(l.name); ok {
		t.Errorf("state after a removal: %+v", st)
	}
}

// TestRootedBeforeRoll checks that the name of the first file is synced in the background when the
// file is large. Then starting a second file does not wait for a sync.
func TestRootedBeforeRoll(t *testing.T) {
	l := logOf(t, open(t, t.TempDir(), Options{}), "t-0")
	appendBatch(t, l, 1, rootBytes-1000, 1)
	l.dir.background.wait()
	if l.firstNameSynced.Load() {
		t.Error("the name of a small file was synced")
	}
	appendBatch(t, l, 1, 2000, 1)
	l.dir.background.wait()
	if !l.firstNameSynced.Load() {
		t.Error("the name of a large file was not synced")
	}
}

// wantAfterCrashes checks the range of the log t-0 after several simulated power failures.
func wantAfterCrashes(t *testing.T, f *vfs.Fault, path string, rnd *rand.Rand, start, end int64) {
	t.Helper()
	for range 30 {
		image := t.TempDir()
		if err := f.CrashImage(path, image, rnd); err != nil {
			t.Fatal(err)
		}
		if l := logOf(t, open(t, image, Options{}), "t-0"); l.Start() != start || l.End() != end {
			t.Fatalf("log is [%d, %d), want [%d, %d)", l.Start(), l.End(), start, end)
		}
	}
}

// TestFirstBatchOfEntry checks that a read with a small limit gets the first batch of an entry
// only. Entries of all these sizes are sent as parts of the file, and the short ones have no point
// inside.
func TestFirstBatchOfEntry(t *testing.T) {
	l := logOf(t, open(t, t.TempDir(), Options{}), "t-0")
	for _, size := range []int{100, 8 << 10, 12_000, indexInterval - 200, indexInterval, indexInterval + 1, 100_000} {
		first := testBatch(l.End(), 1, 150, 1)
		both := append(slices.Clone(first), testBatch(l.End()+1, 1, size, 1)...)
		base := l.End()
		if err := l.Append(both, setOf(both)); err != nil {
			t.Fatal(err)
		}
		if got := read(t, l, base, l.End(), 1, true); !bytes.Equal(got, first) {
			t.Errorf("an entry with batches of 150 and %d bytes: read %d bytes, want 150", size, len(got))
		}
		if got := read(t, l, base, l.End(), len(both), false); !bytes.Equal(got, both) {
			t.Errorf("an entry with batches of 150 and %d bytes: read %d bytes, want all", size, len(got))
		}
	}
}
