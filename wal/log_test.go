package wal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/internal/testkit/testenv"
	"weir/protocol/record"
	"weir/wal/vfs"
)

// testBatch builds a batch of count records with size bytes in total. The CRC is valid, but the
// records are random bytes.
func testBatch(base int64, count int, size int, ts int64) []byte {
	size = max(size, record.HeaderSize+1)
	b := make([]byte, size)
	be := binary.BigEndian
	be.PutUint64(b, uint64(base))
	be.PutUint32(b[8:], uint32(size-12))
	be.PutUint32(b[12:], 1)
	b[16] = 2
	be.PutUint32(b[23:], uint32(count-1))
	be.PutUint64(b[27:], uint64(ts))
	be.PutUint64(b[35:], uint64(ts))
	be.PutUint64(b[43:], ^uint64(0))
	be.PutUint32(b[57:], uint32(count))
	x := uint64(base)*2654435761 + uint64(size)
	for i := record.HeaderSize; i < size; i++ {
		x = x*6364136223846793005 + 1442695040888963407
		b[i] = byte(x >> 56)
	}
	be.PutUint32(b[17:], crc32.Checksum(b[21:], castagnoli))
	return b
}

func setOf(recs []byte) record.Set {
	s := record.Set{Base: record.Batch(recs).BaseOffset(), MaxTimestamp: -1}
	for rest := recs; len(rest) > 0; {
		h := record.Batch(rest)
		s.Next = h.NextOffset()
		s.Records += h.Count()
		if h.MaxTimestamp() > s.MaxTimestamp {
			s.MaxTimestamp, s.MaxTimestampOffset = h.MaxTimestamp(), h.LastOffset()
		}
		rest = rest[h.Size():]
	}
	return s
}

func open(t testing.TB, path string, o Options) *Dir {
	t.Helper()
	if o.ReserveBytes == 0 {
		o.ReserveBytes = -1
	}
	d, err := OpenDir(path, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		d.Close()
		checkNoneOpen(t, path)
	})
	return d
}

// checkNoneOpen fails the test if a file of a closed directory is still open, which would keep
// Windows from deleting it. It can see that only on Linux.
func checkNoneOpen(t testing.TB, path string) {
	t.Helper()
	const descriptors = "/proc/self/fd/"
	entries, _ := os.ReadDir(descriptors)
	for _, e := range entries {
		if name, _ := os.Readlink(descriptors + e.Name()); strings.HasPrefix(name, path+"/") {
			t.Errorf("%s is still open", name)
		}
	}
}

func logOf(t testing.TB, d *Dir, name string) *Log {
	t.Helper()
	l, err := d.Log(name)
	if err == nil {
		err = l.Load()
	}
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func appendBatch(t testing.TB, l *Log, count, size int, ts int64) []byte {
	t.Helper()
	b := testBatch(l.End(), count, size, ts)
	if err := l.Append(b, setOf(b)); err != nil {
		t.Fatal(err)
	}
	return b
}

// collect returns the bytes of a Read, including those that are in files.
func collect(t testing.TB, d *record.Data) []byte {
	t.Helper()
	var out []byte
	for _, p := range d.Pieces {
		if p.Bytes != nil {
			out = append(out, p.Bytes...)
			continue
		}
		b := make([]byte, p.N)
		n, err := vfs.ReadAt(p.FD, b, p.Pos)
		if err != nil || n != p.N {
			t.Fatalf("pread of %d at %d: %d, %v", p.N, p.Pos, n, err)
		}
		out = append(out, b...)
	}
	if len(out) != d.Size {
		t.Fatalf("pieces have %d bytes, but Size is %d", len(out), d.Size)
	}
	return out
}

func read(t testing.TB, l *Log, from, limit int64, maxBytes int, force bool) []byte {
	t.Helper()
	var d record.Data
	if err := l.Read(&d, from, limit, maxBytes, force); err != nil {
		t.Fatal(err)
	}
	defer d.Release()
	return collect(t, &d)
}

// readAllOf reads the whole log, up to step bytes at a time.
func readAllOf(t testing.TB, l *Log, step int) []byte {
	t.Helper()
	return readBelow(t, l, l.End(), step)
}

// readBelow reads the log from its start to an offset at which a batch ends.
func readBelow(t testing.TB, l *Log, end int64, step int) []byte {
	t.Helper()
	var out []byte
	for from := l.Start(); from < end; {
		b := read(t, l, from, l.End(), step, true)
		if len(b) == 0 {
			t.Fatalf("no data at offset %d of [%d, %d)", from, l.Start(), l.End())
		}
		from = setOf(b).Next
		out = append(out, b...)
	}
	return out
}

var rounds = testenv.Rounds

// long leaves a test that tries everything, or writes a lot, to make test-long.
func long(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("make test-long runs this test")
	}
}

// ways runs a test twice: with buffers that are lent to tidwall/wal, and with its public API only.
func ways(t *testing.T, f func(t *testing.T, o Options)) {
	t.Run("lent", func(t *testing.T) { f(t, Options{}) })
	t.Run("public", func(t *testing.T) { f(t, Options{publicOnly: true}) })
}

func TestAppendReadRestart(t *testing.T) {
	t.Parallel()
	ways(t, func(t *testing.T, o Options) {
		for _, clean := range []bool{true, false} {
			t.Run(fmt.Sprintf("clean=%v", clean), func(t *testing.T) {
				path := t.TempDir()
				d := open(t, path, o)
				l := logOf(t, d, "t-0")
				l.SetPolicy(Policy{SegmentBytes: 1 << 20})
				var want []byte
				for i := range rounds(63, 400) {
					size := []int{70, 200, 5000, 20 << 10, 40 << 10, 70 << 10, 130 << 10}[i%7]
					var recs []byte
					for j := range i%3 + 1 {
						recs = append(recs, testBatch(l.End()+int64(j*2), 2, size/(i%3+1), int64(i))...)
					}
					if err := l.Append(recs, setOf(recs)); err != nil {
						t.Fatal(err)
					}
					want = append(want, recs...)
				}
				for _, step := range []int{1, 1000, 50 << 10, 1 << 20, 64 << 20} {
					if got := readAllOf(t, l, step); !bytes.Equal(got, want) {
						t.Fatalf("steps of %d bytes: read %d bytes, want %d", step, len(got), len(want))
					}
				}
				end := l.End()
				if clean {
					if err := d.Close(); err != nil {
						t.Fatal(err)
					}
				} else {
					crash(t, d)
				}
				d = open(t, path, o)
				l = logOf(t, d, "t-0")
				if l.End() != end || l.Start() != 0 {
					t.Fatalf("log is [%d, %d) after a restart, want [0, %d)", l.Start(), l.End(), end)
				}
				if got := readAllOf(t, l, 1<<20); !bytes.Equal(got, want) {
					t.Fatalf("wrong data after a restart")
				}
				want = append(want, appendBatch(t, l, 3, 1000, 1)...)
				if got := readAllOf(t, l, 1<<20); !bytes.Equal(got, want) {
					t.Fatalf("wrong data after an append")
				}
			})
		}
	})
}

// crash closes a directory like a killed process: it releases the lock and writes nothing.
func crash(t testing.TB, d *Dir) *Dir {
	t.Helper()
	d.background.wait()
	d.mu.Lock()
	d.closed = true
	d.mu.Unlock()
	d.health.stop()
	for _, l := range d.allLogs() {
		l.mu.Lock()
		l.closeForGood()
		l.mu.Unlock()
	}
	d.background.wait() // without lent buffers, files are closed there
	d.journal.close()
	d.lock.Close()
	return d
}

func tailFile(t testing.TB, l *Log) string {
	t.Helper()
	files, err := filepath.Glob(l.walPath() + "/" + "????????????????????")
	if err != nil || len(files) == 0 {
		t.Fatal(err, files)
	}
	return files[len(files)-1]
}

func TestOffsetOutOfRange(t *testing.T) {
	l := logOf(t, open(t, t.TempDir(), Options{}), "t-0")
	appendBatch(t, l, 10, 100, 1)
	var d record.Data
	for _, from := range []int64{-1, 11} {
		if err := l.Read(&d, from, 100, 100, true); !errors.Is(err, ErrOffsetOutOfRange) {
			t.Errorf("read at %d: %v", from, err)
		}
	}
	if err := l.Read(&d, 10, 100, 100, true); err != nil || d.Size != 0 {
		t.Errorf("read at the end returned %v and %d bytes", err, d.Size)
	}
}

func TestLocked(t *testing.T) {
	path := t.TempDir()
	open(t, path, Options{})
	if _, err := OpenDir(path, Options{}); !errors.Is(err, ErrLocked) {
		t.Fatalf("second open: %v", err)
	}
}

func TestIdleCostsNothing(t *testing.T) {
	path := t.TempDir()
	d := open(t, path, Options{})
	for i := range 100 {
		logOf(t, d, fmt.Sprintf("t-%d", i))
	}
	entries, err := os.ReadDir(path)
	if err != nil || len(entries) != 1 {
		t.Fatalf("got files %v, %v, want only the lock", entries, err)
	}
}
