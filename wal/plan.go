package wal

import (
	"encoding/binary"
	"fmt"
	"slices"

	"weir/internal/sys/buffer"
	"weir/protocol/record"
	"weir/wal/vfs"
)

// This file adds batches to a read that stay in their file until they are sent. Each header is
// checked once, where that costs least:
//
//	small entries, and old ones below copyOldBelow   by the excerpt, which must copy them anyway
//	other large entries                              by the plan, with one read for each header
//	fresh large entries                              not at all
//
// The plan also checks the batches at both ends of a read, and those whose size the index lacks.

// freshMs is how long the headers of large entries are trusted after this process has created their
// segment. They are usually still in the page cache then, and reading them would cost a third more
// CPU time with batches of 16 KiB.
const freshMs = 10 * 60 * 1000

// copyOldBelow is the size below which an entry that is not fresh is copied to the socket. One read
// then has the headers of many entries, which costs less than a read and a sendfile for each.
const copyOldBelow = 20 << 10

// beginPlan prepares for the first size bytes of a segment, from the first of its points pts on.
func (r *reader) beginPlan(s *segment, pts []point, size int64) {
	// Readers that copy sealed segments always check the headers.
	r.isFresh = s.recent.Load() != nil && s.dir.nowMs()-s.createdMs <= freshMs && (r.records || s == s.log.tail())
	r.copyBelow = 0
	if !r.isFresh && r.memory != nil {
		// The index does not show a gap between large entries, and an excerpt would take it for damage.
		if dense, _ := s.log.hints.get(denseHint); dense == 1 {
			r.copyBelow = copyOldBelow
		}
	}
	r.advised = 0
	r.wanted = min(posAt(pts, findOffset(pts, r.limit-1)+1, size), posAt(pts, 1, size)+2*min(r.left, size))
}

// planSmall adds the batches of the small entries between two positions to an excerpt.
func (r *reader) planSmall(f *readFile, pts []point, pos, end int64) (more bool, err error) {
	prefixes := -1 // since the last point, or -1 if it was not passed
	for {
		for len(pts) > 1 && pts[0].pos < pos {
			pts = pts[1:]
		}
		if pt := pts[0]; pt.pos == pos {
			if prefixes > 0 && pt.prefixes == 0 && pt.offset == r.seq.next && !r.seq.gaps && !r.sawEmpty &&
				!pt.isDamaged() {
				pt.prefixes = uint16(prefixes)
				r.learned = append(r.learned, pt)
			}
			prefixes, r.sawEmpty = 0, false
			if len(pts) > 1 && pts[1].pos <= end && r.addInterval(pt, pts[1]) {
				pos = pts[1].pos
				continue
			}
		}
		if pos >= end {
			return true, nil
		}
		if r.seq.next >= r.limit {
			return false, nil // damage may follow
		}
		b, err := r.readHeader(f, pos, end, true)
		if err != nil {
			return false, fmt.Errorf("at %d: %w", pos, err)
		}
		length, n := binary.Uvarint(b)
		if pos += int64(n); n <= 0 || length == 0 || length > uint64(end-pos) {
			return false, fmt.Errorf("invalid entry length %d with %d bytes remaining: %w", length, end-pos, ErrCorrupt)
		}
		if more, err := r.addUnread(f, pos, pos+int64(length), end); err != nil || !more {
			return false, err
		}
		pos += int64(length)
		if prefixes >= 0 {
			prefixes += n
		}
	}
}

// learn adds the prefixes that planSmall has counted to the index pts, which lacks them if an earlier
// version has written its sidecar. It gives up if the log is busy or the index has been replaced,
// because the next read can count them again.
func (r *reader) learn(s *segment, pts []point) {
	learned := r.learned
	if r.learned = learned[:0]; len(learned) == 0 || !s.log.mu.TryLock() {
		return
	}
	defer s.log.mu.Unlock()
	old := s.pts.Load()
	if old == nil || len(old.arr) == 0 || &old.arr[0] != &pts[0] {
		return
	}
	pts = slices.Clone(old.published())
	for _, pt := range learned {
		pts[findPosition(pts, pt.pos)] = pt // an empty point may have the same offset
	}
	s.pts.CompareAndSwap(old, newPoints(pts))
}

// addInterval adds the small entries between two points without reading them, if the index knows
// their size and the reader wants all of them. The excerpt checks their headers when it is read.
func (r *reader) addInterval(from, to point) bool {
	size := to.pos - from.pos - int64(to.prefixes)
	if r.growing == nil || to.prefixes == 0 || size > r.left || to.offset > r.limit ||
		from.offset != r.seq.next || r.seq.gaps || len(r.found.damage) > 0 {
		return false
	}
	r.growExcerpt(to.pos, size)
	r.left -= size
	r.seq.next = to.offset
	return true
}

// addIndexed adds a whole large entry with the points pts without reading it, if the reader wants all of
// it, and it is fresh or the excerpt will check its headers.
func (r *reader) addIndexed(f *readFile, pts []point, end int64) bool {
	pos := pts[0].pos + int64(prefixOf(end-pts[0].pos))
	if pts[0].kind != largePoint || pts[0].offset < r.from || r.seq.bound > r.limit ||
		end-pos > r.left || r.seq.gaps ||
		slices.ContainsFunc(pts, func(pt point) bool { return pt.kind == emptyPoint }) {
		return false
	}
	if !r.isFresh && (r.growing == nil || end-pts[0].pos >= r.copyBelow) {
		return false
	}
	r.left -= end - pos
	r.force, r.seq.next = false, r.seq.bound
	r.addFileRange(f, pos, end, end)
	return true
}

// addLarge adds batches of a large entry as references to the file, from the point pt up to the
// position end. It reads only their headers.
func (r *reader) addLarge(f *readFile, pt point, end int64) (more bool, err error) {
	pos := pt.pos
	if !r.isFresh && end-pos >= r.copyBelow {
		r.adviseFrom(f, pos)
	}
	if pt.kind == largePoint {
		pos += int64(prefixOf(end - pos))
	}
	return r.addUnread(f, pos, end, end)
}

// addUnread adds the batches from pos to the end of their entry, and leaves them in the file. The
// headers up to the position ahead are needed next.
func (r *reader) addUnread(f *readFile, pos, end, ahead int64) (more bool, err error) {
	first := pos // of the batches that are not in dst yet
	defer func() { r.addFileRange(f, first, pos, end) }()
	for size := int64(largeEntry); pos < end; pos += size {
		if r.seq.next >= r.limit {
			return false, nil
		}
		h, err := r.readHeader(f, pos, ahead, size < smallBatch || ahead > end)
		if err == nil {
			err = r.seq.check(h, end-pos)
		}
		if err != nil {
			return false, fmt.Errorf("at %d: %w", pos, err)
		}
		r.sawEmpty = r.sawEmpty || h.Count() == 0
		switch size = int64(h.Size()); {
		case h.NextOffset() <= r.from:
			first = pos + size
		case r.records && h.Count() == 0 && h.NextOffset() <= r.limit:
			if err := checkEmpty(h); err != nil {
				return false, err
			}
			r.addFileRange(f, first, pos, end)
			r.skipped += int(size)
			first = pos + size
		case h.NextOffset() > r.limit || size > r.left && !r.force:
			r.seq.next = h.BaseOffset()
			return false, nil
		default:
			r.left -= size
			r.force = false
		}
	}
	return true, nil
}

// smallBatch is the size below which it is cheaper to read batches than each of their headers.
const smallBatch = 4 << 10

// readHeader returns the header at the position pos of entries that end at end. With ahead, it
// also reads the bytes after it, for the next calls.
func (r *reader) readHeader(f *readFile, pos, end int64, ahead bool) (record.Batch, error) {
	if end-pos < record.HeaderSize {
		return nil, fmt.Errorf("%d stray bytes: %w", end-pos, ErrCorrupt)
	}
	if pos+record.HeaderSize > r.windowEnd {
		if r.window == nil {
			r.window = buffer.Get(indexInterval)
		}
		n := int64(record.HeaderSize)
		if ahead {
			n = min(indexInterval, end-pos)
		}
		got, err := f.readAhead(r.window.B[:n], pos, record.HeaderSize)
		if err != nil {
			return nil, err
		}
		r.windowPos, r.windowEnd = pos, pos+int64(got)
	}
	return r.window.B[pos-r.windowPos:][:record.HeaderSize], nil
}

// adviseBytes is the size of a request for read-ahead. The kernel cuts one to the device's largest
// read, which is seldom smaller.
const adviseBytes = 256 << 10

// adviseFrom asks for read-ahead before the headers of large entries are read. The kernel would take
// that for random access, and fetch each header, and later each batch, with a disk read of its own. The
// request includes the reader's next Fetch, because it replaces the kernel's own read-ahead. Entries that
// are copied need none: they are read sequentially, which the kernel serves a third faster.
func (r *reader) adviseFrom(f *readFile, pos int64) {
	if pos < r.advised || r.wanted-pos <= 2*indexInterval {
		return // a consumer at the end of the log pays nothing
	}
	for r.advised = pos; r.advised < min(r.wanted, pos+8*adviseBytes); r.advised += adviseBytes {
		vfs.WillNeed(f, r.advised, min(adviseBytes, r.wanted-r.advised))
	}
}

// addFileRange adds the batches between two positions of a file, as a reference to the file. Their
// entry ends at entryEnd.
func (r *reader) addFileRange(f *readFile, from, to, entryEnd int64) {
	if from >= to {
		return
	}
	r.pieceBuffer = nil
	if r.memory != nil {
		if r.growing == nil {
			first := place{pos: from, runEnd: to, entryEnd: entryEnd}
			if to == entryEnd {
				first.next = r.seq.next
			}
			r.beginExcerpt(f, first)
		}
		r.growExcerpt(to, to-from)
		return
	}
	if n := len(r.files); n == 0 || r.files[n-1] != f {
		f.refs.Add(1)
		r.files = append(r.files, f)
	}
	r.dst.Pieces = append(r.dst.Pieces, record.Piece{FD: int(f.Fd()), Pos: from, N: int(to - from)})
	r.dst.Size += int(to - from)
}

// growExcerpt adds batches of the given size, which end at the position end, to the last piece.
func (r *reader) growExcerpt(end, size int64) {
	e := r.growing
	e.end, e.size, e.omits = end, e.size+size, r.skipped > e.skipped
	r.dst.Pieces[len(r.dst.Pieces)-1].N = int(e.size)
	r.dst.Size += int(size)
}

// beginExcerpt adds an empty excerpt to dst.
func (r *reader) beginExcerpt(f *readFile, first place) {
	n := len(r.excerpts)
	if r.excerpts = slices.Grow(r.excerpts, 1)[:n+1]; r.excerpts[n] == nil {
		r.excerpts[n] = new(excerpt)
	}
	f.segment.pin(f)
	r.growing = r.excerpts[n]
	*r.growing = excerpt{segment: f.segment, found: r.found, first: first, place: first,
		records: r.records, skipped: r.skipped, copyBelow: r.copyBelow}
	r.dst.Pieces = append(r.dst.Pieces, record.Piece{Source: r.growing})
}
