package wal

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"math"

	"weir/internal/sys/buffer"
	"weir/protocol/record"
)

const scanWindow = 256 << 10

// scanner reads a segment and verifies everything: lengths, batch headers, the order of offsets and
// CRCs. It also builds the index.
type scanner struct {
	file io.ReaderAt
	// following is an offset at which no batch of the scanned range can be, or math.MaxInt64.
	following int64
	// nextFile has the first offset of the next file. That file follows this one only if this one
	// has that many entries: a compacted file may have replaced it.
	nextFile struct {
		entries uint64
		offset  int64
	}
	denseFrom int64                       // from this position on, a gap is invalid
	baseKnown bool                        // the first batch of the file must begin at next too
	torn      bool                        // the file may end within a batch
	onBatch   func(at int64, b batchInfo) // called for each intact batch; may be nil

	idx     indexer
	points  []point
	good    int64 // position up to which the file was scanned
	entries uint64
	next    int64 // offset after the last valid batch; the lowest valid offset before the first
	firstTs int64 // largest timestamp of the first entry
	maxTs   int64
	gaps    bool     // there is a gap between two batches
	damage  []Damage // found by scanDurable

	window    *buffer.Buffer
	windowPos int64 // position of the window in the file
	windowLen int   // number of bytes in the window
	end       int64
}

// newScanner returns a scanner at the beginning of a file that has no offsets below base.
func newScanner(file io.ReaderAt, base int64) *scanner {
	return &scanner{
		file: file, following: math.MaxInt64, denseFrom: math.MaxInt64,
		idx: newIndexer(), next: base, firstTs: -1,
		maxTs: noRecords,
	}
}

// scanUpTo continues the scan up to the position end. It stops before the first invalid entry, with
// an error that wraps ErrCorrupt. Other errors are errors of the file.
func (sc *scanner) scanUpTo(end int64) error {
	return sc.withWindow(end, func() error {
		for sc.good < end {
			if err := sc.scanEntry(); err != nil {
				return err
			}
		}
		return nil
	})
}

// withWindow calls scan, which may read up to the position end.
func (sc *scanner) withWindow(end int64, scan func() error) error {
	sc.window = buffer.Get(scanWindow)
	defer func() { sc.window.Release(); sc.window = nil }()
	sc.end, sc.windowPos, sc.windowLen = end, sc.good, 0
	return scan()
}

// scanEntry processes the next entry. If the entry is invalid, sc does not change.
func (sc *scanner) scanEntry() error {
	pos := sc.good
	head, err := sc.readBytes(pos, min(maxPrefix, sc.end-pos))
	if err != nil {
		return err
	}
	length, n := binary.Uvarint(head)
	// The library treats a zero as an empty entry. This package never writes empty entries, so a
	// zero is a hole that a crash has left.
	if n <= 0 || length == 0 || length > uint64(sc.end-pos-int64(n)) {
		return fmt.Errorf("entry at %d has length %d of %d: %w", pos, length, sc.end-pos,
			ErrCorrupt)
	}
	start, end := pos+int64(n), pos+int64(n)+int64(length)
	idx, points, next, gaps := sc.idx, len(sc.points), sc.next, sc.gaps
	for at := start; at < end; {
		b, err := sc.verifyBatch(at, end)
		if err != nil {
			sc.idx, sc.points, sc.next, sc.gaps = idx, sc.points[:points], next, gaps
			return err
		}
		if at == start {
			if pt, ok := sc.idx.addEntry(pos, end-pos, b.offset); ok {
				sc.points = append(sc.points, pt)
			}
		}
		sc.addBatch(at, b)
		at += b.size
	}
	if pos == 0 {
		sc.firstTs = sc.idx.maxBefore
	}
	sc.entries++
	sc.good = end
	sc.maxTs = sc.idx.maxBefore
	return nil
}

// addBatch adds a verified batch to the index.
func (sc *scanner) addBatch(at int64, b batchInfo) {
	if pt, ok := sc.idx.addBatch(at, b); ok {
		sc.points = append(sc.points, pt)
	}
	if sc.onBatch != nil {
		sc.onBatch(at, b)
	}
	sc.gaps = sc.gaps || b.offset > sc.next && at > maxPrefix
	sc.next = b.next
}

// verifyBatch verifies the batch at the position at, which must end by the position end.
func (sc *scanner) verifyBatch(at, end int64) (info batchInfo, err error) {
	if end-at < record.HeaderSize {
		return info, fmt.Errorf("%d stray bytes at %d: %w", end-at, at, ErrCorrupt)
	}
	b, err := sc.readBytes(at, record.HeaderSize)
	if err != nil {
		return info, err
	}
	h := record.Batch(b)
	if err := checkHeader(h, end-at, sc.next); err != nil {
		return info, fmt.Errorf("at %d: %w", at, err)
	}
	info = newBatchInfo(h)
	crc := h.CRC()
	sum := crc32.Checksum(b[crcStart:], castagnoli)
	for done := int64(record.HeaderSize); done < info.size; {
		part, err := sc.readBytes(at+done, min(info.size-done, scanWindow))
		if err != nil {
			return info, err
		}
		sum = crc32.Update(sum, castagnoli, part)
		done += int64(len(part))
	}
	if sum != crc {
		return info, fmt.Errorf("batch at %d has CRC %08x, not %08x: %w", at, sum, crc, ErrCorrupt)
	}
	if info.offset > sc.next {
		return info, sc.verifyGap(at, info)
	}
	return info, nil
}

// verifyGap verifies the base offset of a batch after a gap, which the CRC does not cover. The base
// offset is wrong if the batch overlaps the following one, but would fit before it.
func (sc *scanner) verifyGap(at int64, b batchInfo) error {
	after, err := sc.batchAfter(neighbour{end: at + b.size, entries: sc.entries + 1})
	if err != nil {
		return err
	}
	following := after.offset
	dense := at >= sc.denseFrom && (at > maxPrefix || sc.baseKnown)
	if dense || following < b.next && following-sc.next >= b.next-b.offset {
		return fmt.Errorf("batch at %d has base offset %d, not %d: %w", at, b.offset, sc.next,
			ErrCorrupt)
	}
	return nil
}

// neighbour is the place of the batch after another one.
type neighbour struct {
	offset, count int64  // count is 0 at the end of the file, where offset is an upper bound
	end           int64  // position
	entries       uint64 // number of entries up to end
}

// batchAfter reads the header of the batch after prev. Nothing is verified.
func (sc *scanner) batchAfter(prev neighbour) (neighbour, error) {
	n := neighbour{offset: sc.following, end: sc.end, entries: prev.entries}
	if prev.end >= sc.end {
		if sc.nextFile.entries == prev.entries {
			n.offset = min(n.offset, sc.nextFile.offset)
		}
		return n, nil
	}
	rest, err := sc.readBytes(prev.end, min(maxPrefix+record.HeaderSize, sc.end-prev.end))
	h := entryHeader(rest)
	if h != nil {
		n.entries++
	} else if h = rest; len(h) < record.HeaderSize || !isPlausible(h, sc.end-prev.end) {
		return n, err
	}
	n.offset, n.count = h.BaseOffset(), h.NextOffset()-h.BaseOffset()
	n.end = prev.end + int64(len(rest)-len(h)+h.Size())
	return n, nil
}

// findBase raises sc.next to the base offset of a log's first file, which is at most start. No
// earlier batch confirms that offset. So if the first two batches are not adjacent, the third
// decides which of them is wrong. dense means that the log has no gaps.
func (sc *scanner) findBase(start int64, dense bool) error {
	var bases [3]int64 // according to each batch
	var n neighbour
	before := int64(0)
	for i := range bases {
		isLast := i > 0 && n.count == 0
		var err error
		if n, err = sc.batchAfter(n); err != nil {
			return err
		}
		if bases[i] = n.offset - before; isLast {
			bases[i] = bases[i-1]
		}
		before += n.count
	}
	switch first, second := bases[0], bases[1]; {
	case first <= start && (first == bases[2] || first == start && second != bases[2]):
		sc.next = max(sc.next, first)
	case dense && first < second && second <= start:
		sc.next = max(sc.next, second)
	}
	return nil
}

// readBytes returns n bytes at pos, which are valid until the next call. n is at most the size of
// the window.
func (sc *scanner) readBytes(pos, n int64) ([]byte, error) {
	if pos < sc.windowPos || pos+n > sc.windowPos+int64(sc.windowLen) {
		want := min(int64(len(sc.window.B)), sc.end-pos)
		got, err := sc.file.ReadAt(sc.window.B[:want], pos)
		if err != nil && (err != io.EOF || int64(got) < n) {
			return nil, fmt.Errorf("read at %d: %w", pos, err)
		}
		sc.windowPos, sc.windowLen = pos, got
	}
	off := pos - sc.windowPos
	return sc.window.B[off : off+n], nil
}
