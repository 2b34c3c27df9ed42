package wal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"

	"weir/internal/testkit/testseed"
	"weir/protocol/record"
	"weir/wal/vfs"
)

// writeBacklog returns a stopped directory whose log t-0 has four segments, and the log's batches.
// size returns the size of each batch, and of the gap before it.
func writeBacklog(t *testing.T, size func(i int) (bytes int, gap int64)) (path string, batches [][]byte) {
	t.Helper()
	path = t.TempDir()
	d := open(t, path, Options{FS: vfs.Unsynced})
	l := logOf(t, d, "t-0")
	l.SetPolicy(Policy{SegmentBytes: 512 << 10})
	for total := 0; total < 1900<<10; {
		n, gap := size(len(batches))
		b := testBatch(l.End()+gap, 1, n, 1)
		set := setOf(b)
		set.Base = l.End()
		noError(t, l.Append(b, set))
		batches, total = append(batches, b), total+n
	}
	noError(t, d.Close())
	return path, batches
}

// editSidecars changes all sidecars of a backlog.
func editSidecars(t *testing.T, path string, edit func(b []byte) []byte) {
	t.Helper()
	names, err := filepath.Glob(path + "/t-0/*" + sidecarSuffix)
	if err != nil || len(names) != 4 {
		t.Fatalf("the sidecars are %v: %v", names, err)
	}
	for _, name := range names {
		editFile(t, name, edit)
	}
}

// withoutTrailer returns a sidecar as earlier versions wrote it.
func withoutTrailer(b []byte) []byte {
	info, _ := decodeSidecarHead(b)
	return b[:sidecarHead+info.points*sidecarPoint]
}

// plannedReads checks that a plan of the whole log has the batches, and returns how often the plan has
// read a file.
func plannedReads(t *testing.T, fs *vfs.Fault, l *Log, batches [][]byte) int {
	t.Helper()
	var d *record.Data
	n := calls(fs, func() { d = planAll(t, l) })[vfs.Read]
	if got, err := ReadData(d, new([]byte)); err != nil || !bytes.Equal(got, bytes.Join(batches, nil)) {
		t.Fatalf("the plan has %d other bytes, and the error %v", len(got), err)
	}
	return n
}

// A plan reads only the ends of each segment, so that a Fetch reads each byte once.
func TestPlanAfterRestartUsesTheIndex(t *testing.T) {
	const few = 4 * 4 // for each segment: its sidecar, and its first and last interval
	tiny := func(i int) (int, int64) { return []int{1000, 78, 127, 128}[i%7%4], 0 }
	for name, c := range map[string]struct {
		size   func(i int) (int, int64)
		edit   func(b []byte) []byte
		learns bool
	}{
		"small":           {size: tiny},
		"medium":          {size: func(i int) (int, int64) { return 16_380 + i%7, 0 }},
		"mixed":           {size: func(i int) (int, int64) { return []int{300, 9000, 20_000}[i%3], 0 }},
		"earlier version": {size: tiny, edit: withoutTrailer, learns: true},
		"damaged trailer": {size: tiny, edit: func(b []byte) []byte { b[len(b)-8] ^= 1; return b }, learns: true},
	} {
		t.Run(name, func(t *testing.T) {
			path, batches := writeBacklog(t, c.size)
			if c.edit != nil {
				editSidecars(t, path, c.edit)
			}
			fs := vfs.NewFault(vfs.Unsynced, "")
			l := logOf(t, open(t, path, Options{FS: fs}), "t-0")
			if c.learns {
				plannedReads(t, fs, l, batches)
			}
			if n := plannedReads(t, fs, l, batches); n > few {
				t.Errorf("the plan has read %d times", n)
			}
			comparePlans(t, l)
		})
	}
}

// A restart forgets that a segment has gaps. The plan must find them, because the excerpt would take
// them for damage.
func TestPlanAfterRestartFindsGaps(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.Get(t), 3))
	for _, size := range []int{1000, 7000, 16_000} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			every := (300<<10)/size + rng.IntN(10)
			path, batches := writeBacklog(t, func(i int) (int, int64) { return size, int64(i % every / (every - 1)) })
			fs := vfs.NewFault(vfs.Unsynced, "")
			plannedReads(t, fs, logOf(t, open(t, path, Options{FS: fs}), "t-0"), batches)
		})
	}
}

// No CRC covers the base offset, so no reader of old data may get a wrong one, wherever its batch is.
func TestWrongOffsetAfterRestart(t *testing.T) {
	sizes := []int{40_000, 300, 40_000, 16_000, 16_000, 300, 300, 9000, 40_000, 16_000}
	path, batches := writeBacklog(t, func(i int) (int, int64) { return sizes[i%len(sizes)], 0 })
	for i := range 2 * len(sizes) {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			l := logOf(t, open(t, copyTree(t, path), Options{FS: vfs.Unsynced}), "t-0")
			editFile(t, l.view.Load().segs[0].path(), func(b []byte) []byte {
				b[bytes.Index(b, batches[i])+5] ^= 1
				return b
			})
			want := bytes.Join(batches[:i], nil)
			for attempt := range 2 {
				var d record.Data
				var got []byte
				_, err := l.Plan(&d, 0, int64(i+1), 1<<20, true, true, new(allowance))
				if err == nil {
					got, err = ReadData(&d, new([]byte))
				}
				d.Release()
				if mayFail := attempt == 0 || i == 0; !(mayFail && errors.Is(err, ErrCorrupt)) &&
					(err != nil || !bytes.Equal(got, want)) {
					t.Fatalf("read %d has %d bytes and the error %v, want %d bytes", attempt, len(got), err, len(want))
				}
			}
			if all := l.Damage(); len(all) != 1 || all[0].From != int64(i) {
				t.Errorf("the known damage is %v", all)
			}
		})
	}
}

// A large entry that begins with an empty batch has two points with the same offset.
func TestLearnedPrefixesKeepEmptyPoint(t *testing.T) {
	path := t.TempDir()
	d := open(t, path, Options{FS: vfs.Unsynced})
	l := logOf(t, d, "t-0")
	var batches [][]byte
	for range 100 {
		b := testBatch(l.End(), 1, 1000, 1)
		noError(t, l.Append(b, setOf(b)))
		batches = append(batches, b)
	}
	empty := testBatch(l.End(), 1, 0, 1)[:record.HeaderSize]
	binary.BigEndian.PutUint32(empty[8:], record.HeaderSize-12)
	binary.BigEndian.PutUint32(empty[57:], 0)
	binary.BigEndian.PutUint32(empty[17:], crc32.Checksum(empty[crcStart:], castagnoli))
	large := slices.Concat(empty, testBatch(l.End()+1, 1, 30_000, 1))
	noError(t, l.Append(large, setOf(large)))
	batches = append(batches, large)
	noError(t, d.Close())
	editFile(t, l.sidecarPath(1), withoutTrailer)

	fs := vfs.NewFault(vfs.Unsynced, "")
	l = logOf(t, open(t, path, Options{FS: fs}), "t-0")
	before := slices.Clone(l.tail().pts.Load().published())
	plannedReads(t, fs, l, batches)
	after := l.tail().pts.Load().published()
	if !slices.EqualFunc(before, after, func(a, b point) bool { return a.pos == b.pos && a.kind == b.kind }) {
		t.Errorf("a read has changed the points from %v to %v", before, after)
	}
	plannedReads(t, fs, l, batches)
}
