package wal

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"weir/internal/testkit/testseed"
	"weir/protocol/record"
)

// The timestamps in writeEmptied. Remaining records are old, and records that compaction removes
// are new.
const (
	keptMs    = 1_000_000
	removedMs = 9_000_000
	newestMs  = 2_000_001
)

// writeEmptied writes a log and compacts it. Every fourth batch, which is the only one of its
// producer, loses its record, and so does the first batch of the log. Their headers remain in large
// entries, between other batches.
func writeEmptied(t *testing.T, l *Log) {
	t.Helper()
	last := map[int64]LastRecord{}
	add := func(producer, ts int64, key, value string) {
		b := record.Builder{BaseOffset: l.End(), HasProducer: producer >= 0, ProducerID: producer}
		b.Add(ts, []byte(key), []byte(value))
		recs := b.Bytes()
		if err := l.Append(recs, setOf(recs)); err != nil {
			t.Fatal(err)
		}
		if producer >= 0 {
			last[producer] = LastRecord{Offset: l.End() - 1}
		}
	}
	l.SetPolicy(Policy{SegmentBytes: 200 << 10})
	for i := range int64(240) {
		switch {
		case i < 2 || i > 237:
			add(-1, removedMs, "k", "gone")
		case i%4 == 0:
			add(1000+i, removedMs, "k", "gone")
		default:
			add(-1, keptMs+i, fmt.Sprint("key ", i), strings.Repeat(string(rune('a'+i%26)), 900))
		}
	}
	l.SetPolicy(Policy{SegmentBytes: 1})
	add(-1, newestMs-1, "k", "stays")
	add(-1, newestMs, "tail", "stays")
	l.SetPolicy(Policy{SegmentBytes: 200 << 10})
	clean(t, l, Cleaning{CleanBounds: CleanBounds{Upto: 1 << 40}, Producers: func() map[int64]LastRecord { return last }})
}

// emptiedLogs runs a test with a log that this version has compacted, before and after a restart.
// It also runs the test with the same log as commit 0961f29 has left it.
func emptiedLogs(t *testing.T, f func(t *testing.T, l *Log)) {
	clock := newTestClock()
	clock.ms.Store(removedMs + 1000)
	for _, restart := range []bool{false, true} {
		t.Run(fmt.Sprintf("restart=%v", restart), func(t *testing.T) {
			path := t.TempDir()
			d := open(t, path, Options{Now: clock.now})
			l := logOf(t, d, "t-0")
			writeEmptied(t, l)
			if restart {
				if err := d.Close(); err != nil {
					t.Fatal(err)
				}
				l = logOf(t, open(t, path, Options{Now: clock.now}), "t-0")
			}
			f(t, l)
		})
	}
	t.Run("0961f29", func(t *testing.T) {
		path := t.TempDir()
		unpack(t, "testdata/compacted-0961f29.tar.gz", path)
		f(t, logOf(t, open(t, path, Options{Now: clock.now}), "t-0"))
	})
}

func unpack(t *testing.T, name, path string) {
	t.Helper()
	f, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	for files := tar.NewReader(z); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		to := filepath.Join(path, filepath.Clean("/"+h.Name))
		if h.Typeflag == tar.TypeDir {
			err = os.MkdirAll(to, 0o755)
		} else {
			var data []byte
			if data, err = io.ReadAll(files); err == nil {
				err = os.WriteFile(to, data, 0o644)
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// TestReadRecordsLeavesOutEmptied checks that ReadRecords returns all records, but no batch without
// records, for any maxBytes and limit.
func TestReadRecordsLeavesOutEmptied(t *testing.T) {
	t.Parallel()
	emptiedLogs(t, func(t *testing.T, l *Log) {
		var want []int64
		empty := 0
		if err := l.Scan(0, func(h record.Batch) bool {
			if h.Count() == 0 {
				empty++
			} else {
				want = append(want, h.BaseOffset())
			}
			return true
		}); err != nil {
			t.Fatal(err)
		}
		if empty != 60 || len(want) != 179 {
			t.Fatalf("log has %d batches without records and %d with records", empty, len(want))
		}
		rnd := rand.New(rand.NewPCG(testseed.Get(t), 1))
		for range 300 {
			from, limit := rnd.Int64N(242), rnd.Int64N(243)
			if from > limit {
				from, limit = limit, from
			}
			first, _ := slices.BinarySearch(want, from)
			upto, _ := slices.BinarySearch(want, limit)
			most := []int{1, 1000, 10_000, 100_000, 1 << 20}[rnd.IntN(5)]
			var got []int64
			var data record.Data
			for {
				if _, err := l.ReadRecords(&data, from, limit, most, true); err != nil {
					t.Fatal(err)
				}
				if data.Size == 0 {
					break
				}
				if data.Size > max(most, 1100) {
					t.Fatalf("got %d bytes, want at most %d", data.Size, most)
				}
				for rest := collect(t, &data); len(rest) > 0; {
					b, more, err := record.Next(rest)
					if err != nil || !b.CheckCRC() || b.Count() == 0 {
						t.Fatalf("invalid or empty batch %x: %v", []byte(b), err)
					}
					got, from, rest = append(got, b.BaseOffset()), b.NextOffset(), more
				}
				data.Release()
			}
			if !slices.Equal(got, want[first:max(first, upto)]) {
				t.Fatalf("read up to %d in steps of %d bytes: got %v, want %v", limit, most, got, want[first:upto])
			}
		}
	})
}

// TestReadKeepsEmptied checks that Read returns all batches, because followers need them.
func TestReadKeepsEmptied(t *testing.T) {
	emptiedLogs(t, func(t *testing.T, l *Log) {
		batches := 0
		for rest := readAllOf(t, l, 100_000); len(rest) > 0; batches++ {
			_, more, err := record.Next(rest)
			if err != nil {
				t.Fatal(err)
			}
			rest = more
		}
		if batches != 239 {
			t.Fatalf("wrong number of batches: %d", batches)
		}
	})
}

// TestTimesOfEmptied checks that lookups by timestamp only find existing records.
func TestTimesOfEmptied(t *testing.T) {
	emptiedLogs(t, func(t *testing.T, l *Log) {
		if ms, offset := l.MaxTimestamp(); ms != newestMs || offset != 241 {
			t.Errorf("wrong largest timestamp %d at offset %d", ms, offset)
		}
		for ms, want := range map[int64]int64{0: 2, keptMs + 100: 101, newestMs - 1: 240, newestMs: 241, newestMs + 1: -1, removedMs: -1} {
			if at, ok, err := l.SeekTimestamp(ms, l.End()); err != nil || ok != (want >= 0) || ok && at != want {
				t.Errorf("seek to timestamp %d: %d, %v, %v, want %d", ms, at, ok, err, want)
			}
		}
	})
}

// TestRetentionOfEmptied checks that a file is deleted when its newest record is too old, even if
// compaction has removed newer records from it.
func TestRetentionOfEmptied(t *testing.T) {
	emptiedLogs(t, func(t *testing.T, l *Log) {
		age := l.dir.nowMs() - (newestMs - 1) // age of the newest record in the first file
		if moved, err := l.Retain(Retention{Bytes: -1, Ms: age, Upto: l.End()}); moved || err != nil {
			t.Fatalf("log start moved too early: %v, %v", moved, err)
		}
		if moved, err := l.Retain(Retention{Bytes: -1, Ms: age - 1, Upto: l.End()}); !moved || err != nil || l.Start() != 241 {
			t.Fatalf("log start moved: %v, to %d, %v", moved, l.Start(), err)
		}
	})
}

// TestRetentionOfAFileWithoutRecords checks that a file without records does not prevent the
// deletion of later files.
func TestRetentionOfAFileWithoutRecords(t *testing.T) {
	clock := newTestClock()
	d := open(t, t.TempDir(), Options{Now: clock.now})
	l := logOf(t, d, "t-0")
	l.SetPolicy(Policy{SegmentBytes: 1})
	old := clock.ms.Load() - 1000
	for i, r := range []kv{{0, 1 << 50, "k", "gone"}, {1, old, "other", "stays"}, {2, old, "k", "stays"}, {3, clock.ms.Load(), "tail", "stays"}} {
		r.offset = int64(i)
		appendKV(t, l, record.Uncompressed, r)
	}
	clean(t, l, Cleaning{CleanBounds: CleanBounds{Upto: 1 << 40}})
	if ms := l.view.Load().segs[0].newestRecordMs(); ms != noRecords {
		t.Fatalf("the first file has a record with timestamp %d, want no records", ms)
	}
	if moved, err := l.Retain(Retention{Bytes: -1, Ms: 1000, Upto: l.End()}); moved || err != nil {
		t.Fatalf("log start moved too early: %v, %v", moved, err)
	}
	if moved, err := l.Retain(Retention{Bytes: -1, Ms: 999, Upto: l.End()}); !moved || err != nil || l.Start() != 3 {
		t.Fatalf("log start moved: %v, to %d, %v", moved, l.Start(), err)
	}
}

// TestAbortedGoesWithItsMarker checks that reads no longer return an aborted transaction after
// compaction has removed its records and its marker. Otherwise a client would skip later records of
// the same producer.
func TestAbortedGoesWithItsMarker(t *testing.T) {
	for _, full := range []bool{false, true} {
		t.Run(fmt.Sprintf("full=%v", full), func(t *testing.T) {
			clock := newTestClock()
			path := t.TempDir()
			d := open(t, path, Options{Now: clock.now})
			l := logOf(t, d, "t-0")
			l.SetPolicy(Policy{SegmentBytes: 1 << 20})
			txns := 3
			if full {
				txns = fullAborted + 3
			}
			for i := range txns {
				b := record.Builder{BaseOffset: l.End(), Transactional: true, HasProducer: true, ProducerID: 7}
				b.Add(clock.ms.Load(), []byte("k"), []byte("aborted"))
				recs := b.Bytes()
				m := record.Marker(record.ControlAbort, 7, 0, 0, clock.ms.Load())
				m.SetBaseOffset(l.End() + 1)
				recs = append(recs, m...)
				if err := l.Append(recs, setOf(recs)); err != nil {
					t.Fatal(err)
				}
				l.AddAborted(record.AbortedTxn{ProducerID: 7, FirstOffset: int64(2 * i), LastOffset: int64(2*i + 1)})
			}
			l.SetPolicy(Policy{SegmentBytes: 1})
			listed := func(l *Log) int {
				t.Helper()
				all, err := l.Aborted(nil, 0, l.End(), 1<<30)
				if err != nil {
					t.Fatal(err)
				}
				return len(all)
			}
			markers := func() (n int) {
				if err := l.Scan(0, func(h record.Batch) bool {
					if h.Control() && h.Count() > 0 {
						n++
					}
					return true
				}); err != nil {
					t.Fatal(err)
				}
				return n
			}
			if listed(l) != txns {
				t.Fatalf("wrong number of aborted transactions: %d", listed(l))
			}
			for round := 0; markers() > 0; round++ {
				if round > 5 {
					t.Fatalf("compaction kept %d markers", markers())
				}
				if listed(l) < markers() {
					t.Fatalf("got %d aborted transactions for %d markers", listed(l), markers())
				}
				appendKV(t, l, record.Uncompressed, kv{l.End(), clock.ms.Load(), "k", "v"})
				clean(t, l, Cleaning{CleanBounds: CleanBounds{Upto: 1 << 40}, DeleteRetentionMs: 10})
				clock.ms.Add(10)
			}
			if n := listed(l); n != 0 || l.AbortedThrough() != int64(2*txns-1) {
				t.Fatalf("got %d aborted transactions after a restart, up to offset %d", n, l.AbortedThrough())
			}
			crash(t, d)
			l = logOf(t, open(t, path, Options{Now: clock.now}), "t-0")
			if n := listed(l); n != 0 || full && l.AbortedThrough() < fullAborted {
				t.Fatalf("got %d aborted transactions after a crash, up to offset %d", n, l.AbortedThrough())
			}
		})
	}
}
