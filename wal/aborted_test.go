package wal

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testseed"
	"weir/protocol/record"
	"weir/wal/vfs"
)

// abort appends a data batch and an abort marker, and adds the transaction to the index. The
// transaction begins at most back offsets before the data, as in a partition.
func abort(t testing.TB, l *Log, rnd *rand.Rand, back int64) record.AbortedTxn {
	t.Helper()
	appendBatch(t, l, 1+rnd.IntN(3), 100+rnd.IntN(3000), 1)
	m := record.Marker(record.ControlAbort, 7, 1, 2, 3)
	m.SetBaseOffset(l.End())
	if err := l.Append(m, setOf(m)); err != nil {
		t.Fatal(err)
	}
	last := l.End() - 1
	a := record.AbortedTxn{ProducerID: rnd.Int64N(5), FirstOffset: max(0, last-1-rnd.Int64N(back)), LastOffset: last}
	l.AddAborted(a)
	return a
}

// indexOf returns all transactions in the index.
func indexOf(t testing.TB, l *Log) []record.AbortedTxn {
	t.Helper()
	all, err := l.Aborted(nil, l.Start(), l.End(), 1<<40)
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// below returns the transactions whose marker is in [from, end).
func below(all []record.AbortedTxn, from, end int64) (out []record.AbortedTxn) {
	for _, a := range all {
		if a.LastOffset >= from && a.LastOffset < end {
			out = append(out, a)
		}
	}
	return out
}

// TestAborted checks that a reader gets all aborted transactions that overlap the range it reads,
// and few others. The index has several files, and the log is also opened again.
func TestAborted(t *testing.T) {
	if testenv.RaceEnabled {
		t.Skip("the test has a single goroutine, and takes minutes with the race detector")
	}
	rnd := rand.New(rand.NewPCG(testseed.Get(t), 21))
	path := t.TempDir()
	d := open(t, path, Options{})
	l := logOf(t, d, "t-0")
	l.SetPolicy(Policy{SegmentBytes: 1 << 20})
	var all []record.AbortedTxn
	for range fullAborted + 500 {
		all = append(all, abort(t, l, rnd, 40))
	}
	check := func(l *Log) {
		t.Helper()
		if got := indexOf(t, l); !slices.Equal(got, all) {
			t.Fatalf("index has %d transactions, want %d", len(got), len(all))
		}
		if got := l.AbortedThrough(); got != all[len(all)-1].LastOffset {
			t.Fatalf("AbortedThrough returned %d", got)
		}
		for range 300 {
			from, limit := rnd.Int64N(l.End()), rnd.Int64N(l.End()+1)
			data := read(t, l, from, limit, rnd.IntN(200<<10), true)
			if len(data) == 0 {
				continue
			}
			got, err := l.Aborted(nil, from, limit, len(data))
			if err != nil {
				t.Fatal(err)
			}
			end := from
			for rest := data; len(rest) > 0; {
				b, r, err := record.Next(rest)
				if err != nil {
					t.Fatal(err)
				}
				end, rest = b.NextOffset(), r
			}
			for _, a := range all {
				has := slices.Contains(got, a)
				if must := a.LastOffset >= from && a.FirstOffset < end; must && !has {
					t.Fatalf("%+v is missing in the result for [%d, %d)", a, from, end)
				}
				if far := a.LastOffset < from || a.FirstOffset > end+200; far && has {
					t.Fatalf("the result for [%d, %d) contains %+v", from, end, a)
				}
			}
		}
	}
	check(l)
	l.AddAborted(all[10])
	l.AddAborted(all[len(all)-1])
	if err := l.SaveSnapshot(l.End(), []byte("state")); err != nil {
		t.Fatal(err)
	}
	crash(t, d)
	d = open(t, path, Options{})
	l = logOf(t, d, "t-0")
	check(l)
	// Add more transactions without a snapshot. After a start, the index has those that were
	// written, and the partition adds the others again.
	more := []record.AbortedTxn{abort(t, l, rnd, 40), abort(t, l, rnd, 40)}
	crash(t, d)
	l = logOf(t, open(t, path, Options{}), "t-0")
	check(l)
	for _, a := range append(all[len(all)-3:len(all):len(all)], more...) {
		l.AddAborted(a)
	}
	all = append(all, more...)
	check(l)
}

// TestAbortedIsCut checks that truncation and retention remove transactions from the index, also on
// disk.
func TestAbortedIsCut(t *testing.T) {
	long(t)
	t.Parallel()
	rnd := rand.New(rand.NewPCG(testseed.Get(t), 22))
	for _, end := range []func(all []record.AbortedTxn) int64{
		// In the newest file.
		func(all []record.AbortedTxn) int64 { return all[len(all)-1].LastOffset },
		// The whole newest file.
		func(all []record.AbortedTxn) int64 { return all[fullAborted].LastOffset },
		// In a full file.
		func(all []record.AbortedTxn) int64 { return all[fullAborted/2].LastOffset },
		// All files.
		func(all []record.AbortedTxn) int64 { return all[0].LastOffset },
		// All transactions of the newest file but the first.
		func(all []record.AbortedTxn) int64 { return all[fullAborted].LastOffset + 1 },
		// Nothing.
		func(all []record.AbortedTxn) int64 { return all[len(all)-1].LastOffset + 1000_000 },
	} {
		path := t.TempDir()
		d := open(t, path, Options{})
		l := logOf(t, d, "t-0")
		l.SetPolicy(Policy{SegmentBytes: 1 << 20})
		var all []record.AbortedTxn
		for range fullAborted + 100 {
			all = append(all, abort(t, l, rnd, 3))
		}
		if err := l.SaveSnapshot(l.End(), nil); err != nil {
			t.Fatal(err)
		}
		to := end(all)
		if err := l.TruncateTo(to); err != nil {
			t.Fatal(err)
		}
		want := below(all, 0, to)
		if got := indexOf(t, l); !slices.Equal(got, want) {
			t.Fatalf("after a truncation to %d: %d transactions, want %d", to, len(got), len(want))
		}
		want = append(want, abort(t, l, rnd, 3))
		if err := l.SaveSnapshot(l.End(), nil); err != nil {
			t.Fatal(err)
		}
		crash(t, d)
		d = open(t, path, Options{})
		l = logOf(t, d, "t-0")
		if got := indexOf(t, l); !slices.Equal(got, want) {
			t.Fatalf("after a truncation to %d and a restart: %d transactions, want %d", to, len(got), len(want))
		}
		if err := l.SetStart(l.End() - 1); err != nil {
			t.Fatal(err)
		}
		files, _ := filepath.Glob(path + "/t-0/*" + abortedSuffix)
		if len(files) > 1 || len(indexOf(t, l)) > 1 {
			t.Fatalf("with the log start %d and end %d, these files are left: %v", l.Start(), l.End(), files)
		}
		if err := l.Reset(5); err != nil {
			t.Fatal(err)
		}
		if files, _ = filepath.Glob(path + "/t-0/*" + abortedSuffix); len(files) > 0 || l.AbortedThrough() != -1 {
			t.Fatalf("files are left after a reset: %v", files)
		}
	}
}

// TestAbortedDamage damages files of the index in different ways. The remaining index must be
// correct up to the offset that it claims to reach.
func TestAbortedDamage(t *testing.T) {
	long(t)
	if testenv.RaceEnabled {
		t.Skip("the test has a single goroutine, and takes minutes with the race detector")
	}
	rnd := rand.New(rand.NewPCG(testseed.Get(t), 23))
	path := t.TempDir()
	d := open(t, path, Options{})
	l := logOf(t, d, "t-0")
	var all []record.AbortedTxn
	for range 2*fullAborted + 100 {
		all = append(all, abort(t, l, rnd, 3))
	}
	if err := l.SaveSnapshot(l.End(), nil); err != nil {
		t.Fatal(err)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	files, _ := filepath.Glob(path + "/t-0/*" + abortedSuffix)
	if len(files) != 3 {
		t.Fatalf("got index files %v, want 3", files)
	}
	for i := range 60 {
		image := copyTree(t, path)
		rel, _ := filepath.Rel(path, files[i%3])
		name := image + "/" + rel
		data, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		switch i / 3 % 4 {
		case 0:
			data[rnd.IntN(len(data))] ^= 1 << rnd.IntN(8)
		case 1:
			data = data[:rnd.IntN(len(data))]
		case 2:
			clear(data[rnd.IntN(len(data)-1):])
			data[len(data)-1] = 1
		case 3:
			os.Remove(name)
			data = nil
		}
		if data != nil {
			os.WriteFile(name, data, 0o644)
		}
		l := logOf(t, open(t, image, Options{}), "t-0")
		want := below(all, 0, l.AbortedThrough()+1)
		if got := indexOf(t, l); !slices.Equal(got, want) || len(got) != (i%3)*fullAborted {
			t.Fatalf("after damage %d of %s: %d transactions, want %d", i/3%4, rel, len(got), len(want))
		}
		for _, a := range all {
			l.AddAborted(a)
		}
		if got := indexOf(t, l); !slices.Equal(got, all) {
			t.Fatalf("rebuilt index has %d transactions, want %d", len(got), len(all))
		}
	}
}

// TestLoadAbortedAgain loads a log whose index has a transaction above the end. The first attempt
// cannot remove the transaction. The second must keep all others.
func TestLoadAbortedAgain(t *testing.T) {
	rnd := rand.New(rand.NewPCG(testseed.Get(t), 25))
	path := t.TempDir()
	d := open(t, path, Options{})
	l := logOf(t, d, "t-0")
	var all []record.AbortedTxn
	for range 2*fullAborted + 100 {
		all = append(all, abort(t, l, rnd, 3))
	}
	l.AddAborted(record.AbortedTxn{ProducerID: 1, FirstOffset: l.End(), LastOffset: l.End() + 1})
	if err := l.SaveSnapshot(l.End(), nil); err != nil {
		t.Fatal(err)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	f := vfs.NewFault(vfs.OS, "")
	l, err := open(t, path, Options{FS: f}).Log("t-0")
	if err != nil {
		t.Fatal(err)
	}
	f.Fail(1, syscall.EMFILE, func(op vfs.Op) bool { return op.Kind == vfs.Create && strings.Contains(op.Path, abortedSuffix) })
	if err := l.Load(); !errors.Is(err, syscall.EMFILE) {
		t.Fatalf("the first attempt to load the log returned %v", err)
	}
	if err := l.Load(); err != nil {
		t.Fatal(err)
	}
	if got := indexOf(t, l); !slices.Equal(got, all) {
		t.Fatalf("the index has %d transactions, want %d", len(got), len(all))
	}
}

// TestLostEnd loses the unsynced end of the log in a crash, but not the snapshots and index files
// about it. They must not be used, and must not reappear when the log has grown again.
func TestLostEnd(t *testing.T) {
	t.Parallel()
	rnd := rand.New(rand.NewPCG(testseed.Get(t), 24))
	for range 20 {
		path := t.TempDir()
		d := open(t, path, Options{})
		l := logOf(t, d, "t-0")
		kept := []record.AbortedTxn{abort(t, l, rnd, 3)}
		if err := l.Sync(l.End()); err != nil {
			t.Fatal(err)
		}
		name := tailFile(t, l)
		info, err := os.Stat(name)
		if err != nil {
			t.Fatal(err)
		}
		abort(t, l, rnd, 3)
		if err := l.SaveSnapshot(l.End(), []byte("lost")); err != nil {
			t.Fatal(err)
		}
		crash(t, d)
		if err := os.Truncate(name, info.Size()); err != nil {
			t.Fatal(err)
		}
		f := vfs.NewFault(vfs.OS, t.TempDir())
		if err := f.Settle(path); err != nil {
			t.Fatal(err)
		}
		d = open(t, path, Options{FS: f})
		l = logOf(t, d, "t-0")
		if got := indexOf(t, l); !slices.Equal(got, kept) {
			t.Fatalf("after a crash: got aborted transactions %v, want %v", got, kept)
		}
		for range 5 {
			appendBatch(t, l, 3, 100, 2)
		}
		if err := l.Sync(l.End()); err != nil {
			t.Fatal(err)
		}
		crash(t, d)
		image := t.TempDir()
		if err := f.CrashImage(path, image, rnd); err != nil {
			t.Fatal(err)
		}
		l = logOf(t, open(t, image, Options{}), "t-0")
		if got := indexOf(t, l); !slices.Equal(got, kept) {
			t.Fatalf("after another crash: got aborted transactions %v, want %v", got, kept)
		}
		if at, state, ok, err := l.Snapshot(l.End()); ok || err != nil {
			t.Fatalf("got a snapshot of lost records at %d: %q, %v", at, state, err)
		}
	}
}

// TestScanGivesMarkers checks that Scan returns markers as a whole, wherever they are in the file.
func TestScanGivesMarkers(t *testing.T) {
	rnd := rand.New(rand.NewPCG(testseed.Get(t), 25))
	l := logOf(t, open(t, t.TempDir(), Options{}), "t-0")
	for range 300 {
		abort(t, l, rnd, 3)
	}
	n := 0
	err := l.Scan(0, func(b record.Batch) bool {
		if b.Control() {
			n++
			want := record.Marker(record.ControlAbort, 7, 1, 2, 3)
			if control, epoch, ok := record.ReadMarker(b); !bytes.Equal(b[8:], want[8:]) || !ok || control != record.ControlAbort || epoch != 2 {
				t.Fatalf("wrong marker: %x", []byte(b))
			}
		} else if len(b) != record.HeaderSize {
			t.Fatalf("got %d bytes of a data batch, want only the header", len(b))
		}
		return true
	})
	if err != nil || n != 300 {
		t.Fatalf("got %d markers, want 300: %v", n, err)
	}
}

// TestAbortedOfRemovedLog checks that a read_committed reader of a removed log gets an error. An
// incomplete list of aborted transactions would let it return their records.
func TestAbortedOfRemovedLog(t *testing.T) {
	d := open(t, t.TempDir(), Options{})
	l := logOf(t, d, "t-0")
	appendBatch(t, l, fullAborted, 1000, 1)
	for i := range int64(fullAborted) {
		l.AddAborted(record.AbortedTxn{ProducerID: 1, FirstOffset: i, LastOffset: i})
	}
	if n := len(indexOf(t, l)); n != fullAborted {
		t.Fatalf("%d transactions are in the index, want %d", n, fullAborted)
	}
	if err := d.Remove(l.name); err != nil {
		t.Fatal(err)
	}
	if txns, err := l.Aborted(nil, 0, fullAborted, 1<<20); !errors.Is(err, ErrClosed) {
		t.Errorf("got %d transactions and error %v", len(txns), err)
	}
}
