package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sort"
	"sync"

	"weir/internal/sys/buffer"
	"weir/internal/sys/syserr"
	"weir/protocol/record"
)

// mergeBelow is the size from which the batches of an entry get their own piece. Smaller ones are
// moved in the buffer to join the previous piece, because writing an additional piece costs more
// than copying a few KiB.
const mergeBelow = 8 << 10

// Read reads whole batches into dst. It begins with the batch that contains the offset from, or the
// next one if from is in a gap, and ends at limit. It reads at most maxBytes, except that the first
// batch may be larger if atLeastOne is set. If from is outside [Start, End], Read returns
// ErrOffsetOutOfRange. Small entries are read into a pooled buffer. For large entries, dst refers
// to the file, without reading it. The caller must release dst. A read ends before damage, and
// returns a *Damage if there is no batch before it.
func (l *Log) Read(dst *record.Data, from, limit int64, maxBytes int, atLeastOne bool) error {
	_, err := l.Plan(dst, from, limit, maxBytes, atLeastOne, false, nil)
	return err
}

// ReadRecords is like Read, but omits batches that compaction has emptied, and returns their size.
// No client needs them, and some cannot handle them. With atLeastOne, an empty dst means that there
// is no record between from and limit.
func (l *Log) ReadRecords(
	dst *record.Data, from, limit int64, maxBytes int, atLeastOne bool,
) (skipped int, err error) {
	return l.Plan(dst, from, limit, maxBytes, atLeastOne, true, nil)
}

// Plan is like Read, or like ReadRecords if records is set. Unless memory is nil, dst keeps no file
// open, and only as many small entries in memory as that allows. The other batches
// become one record.Source for each segment. They stay readable after retention, compaction and the
// removal of the log, but not after a truncation of their segment.
func (l *Log) Plan(
	dst *record.Data, from, limit int64, maxBytes int, atLeastOne, records bool, memory record.Allowance,
) (skipped int, err error) {
	dst.Pieces = dst.Pieces[:0]
	dst.Size = 0
	dst.Owner = nil
	if err := l.ensureLoaded(); err != nil {
		return 0, err
	}
	for waited := false; ; {
		end := l.end.Load() // load the end first; the view and the sizes then reach at least as far
		if from < l.start.Load() || from > end {
			return 0, fmt.Errorf("%s: %d is not in [%d, %d]: %w", l.path, from, l.start.Load(), end,
				ErrOffsetOutOfRange)
		}
		r := readerPool.Get().(*reader)
		r.dst = dst
		r.from = from
		r.limit = min(limit, end)
		r.left = int64(maxBytes)
		r.force = atLeastOne
		r.records = records
		r.skipped = 0
		r.memory = memory
		v := l.view.Load()
		err := r.readSegments(v.segs)
		skipped = r.skipped
		r.dst, r.memory, r.growing, r.found = nil, nil, nil, nil
		r.window.Release()
		r.window = nil
		if r.holdsData() {
			dst.Owner, r.log = r, l
		} else {
			readerPool.Put(r)
		}
		if err == nil && dst.Size == 0 && v.segs[len(v.segs)-1].next.Load() < min(limit, end) &&
			!waited {
			// A truncation is about to append the batches that it keeps. Without them, the reader
			// would take the log for empty up to its end.
			l.mu.Lock()
			waited = true
			l.mu.Unlock()
			continue
		}
		if err == nil || errors.Is(err, errGone) && dst.Size > 0 {
			return skipped, nil
		}
		dst.Release()
		if err := l.prepareRetry("read", v, err); err != nil {
			return 0, err
		}
	}
}

var readerPool = sync.Pool{New: func() any { return new(reader) }}

// reader is the state of a Read, and then the owner of the memory and files that dst refers to.
type reader struct {
	dst         *record.Data
	from, limit int64
	left        int64            // remaining number of bytes
	force       bool             // return the next batch even if it is larger than left
	records     bool             // omit batches without records
	skipped     int              // size of the omitted batches
	memory      record.Allowance // nil: there are no excerpts
	found       *findings        // of the current segment

	excerpts []*excerpt // those beyond the length are reused
	growing  *excerpt   // the last piece, if the next batches can join it
	buffers  []*buffer.Buffer
	files    []*readFile
	// pieceBuffer is the buffer of the last piece, and pieceEnd the end of the piece in it.
	pieceBuffer *buffer.Buffer
	pieceEnd    int
	seq         sequence
	// window has headers of batches that stay in the file: the bytes of the file from windowPos on.
	window               *buffer.Buffer
	windowPos, windowEnd int64
	log                  *Log

	// These fields concern the current segment.
	isFresh   bool    // see freshMs
	copyBelow int64   // for excerpts
	wanted    int64   // about the position at which the next read of this size would end
	advised   int64   // read-ahead has been requested up to this position
	learned   []point // points with the prefixes that the index lacks
	sawEmpty  bool    // there was a batch without records since the last point
}

func (r *reader) holdsData() bool { return len(r.buffers)+len(r.files)+len(r.excerpts) > 0 }

// Fail implements record.Failer.
func (r *reader) Fail(err error) error {
	var segs []*segment
	for _, f := range r.files {
		segs = append(segs, f.segment)
	}
	for _, e := range r.excerpts {
		segs = append(segs, e.segment)
	}
	for _, s := range segs {
		if syserr.IsDevice(err) && s.verifyLive() == nil && s.badSectors.Load() != nil {
			return fmt.Errorf("%s: %s: %w", s.path(), unreadable, ErrCorrupt)
		}
	}
	return r.log.fail("read", err)
}

// Release implements record.Releaser.
func (r *reader) Release() {
	for i, b := range r.buffers {
		b.Release()
		r.buffers[i] = nil
	}
	for i, f := range r.files {
		f.release()
		r.files[i] = nil
	}
	for _, e := range r.excerpts {
		e.segment.unpin()
		*e = excerpt{}
	}
	r.excerpts = r.excerpts[:0]
	r.buffers = r.buffers[:0]
	r.files = r.files[:0]
	r.pieceBuffer = nil
	r.pieceEnd = 0
	r.log = nil
	readerPool.Put(r)
}

// readSegments reads from the segment that contains r.from.
func (r *reader) readSegments(segs []*segment) error {
	for _, s := range segs[findSegment(segs, r.from):] {
		if r.from >= r.limit || r.left <= 0 && !r.force {
			return nil
		}
		// Load the size first, so that the findings cover it, and the points last.
		size, found := s.size.Load(), s.findings()
		damage := found.firstDamage(r.from, r.limit)
		if damage != nil {
			r.limit = damage.From
		}
		if s.base < r.limit && r.from < min(r.limit, s.next.Load()) {
			r.found, r.seq.gaps = found, found.gaps
			more, err := r.readSegment(s, size)
			if err != nil {
				return s.readFailed(found, err)
			}
			if !more && r.seq.next < r.limit {
				return nil
			}
		}
		if damage != nil && r.dst.Size == 0 {
			return damage
		}
		if s.next.Load() >= r.limit {
			return nil
		}
	}
	return nil
}

// findSegment returns the index of the segment that contains offset, or of the segment before it if
// offset is in a gap.
func findSegment(segs []*segment, offset int64) int {
	return max(0, sort.Search(len(segs), func(i int) bool { return segs[i].base > offset })-1)
}

// readSegment reads from the first size bytes of a segment. more is false if the read is complete.
func (r *reader) readSegment(s *segment, size int64) (more bool, err error) {
	// Every entry below the size has its point, which marks the end of a large entry before it.
	pts, err := s.loadPoints()
	if err != nil || len(pts) == 0 {
		return err == nil, err
	}
	f, err := s.acquire()
	if err != nil {
		return false, err
	}
	defer f.release()
	defer r.learn(s, pts)
	r.windowEnd, r.growing = 0, nil
	k := findOffset(pts, r.from)
	r.beginPlan(s, pts[k:], size)
	for k < len(pts) && pts[k].pos < size {
		r.seq.next = pts[k].offset
		if r.left <= 0 && !r.force || pts[k].offset >= r.limit {
			return false, nil
		}
		end := spanEnd(pts, k)
		r.seq.bound = offsetAt(s, pts, end)
		switch pts[k].kind {
		case smallPoint:
			more, err = r.readSmall(s, f, pts[k:min(end+1, len(pts))], posAt(pts, end, size))
		case damagedPoint:
			more, err = true, checkSkipped(pts[k].offset, r.seq.bound, r.from)
			r.seq.next, r.growing = r.seq.bound, nil
		default:
			if more = r.addIndexed(f, pts[k:end], posAt(pts, end, size)); !more {
				more, err = r.addLarge(f, pts[k], posAt(pts, end, size))
			}
		}
		if err == nil && more {
			err = r.seq.checkEnd(r.limit)
		}
		if err != nil || !more {
			return false, err
		}
		k = end
	}
	return true, nil
}

// checkSkipped returns an error if a reader that begins at the offset from needs damaged bytes
// that had the offsets [first, next). The damage was then found after the reader began.
func checkSkipped(first, next, from int64) error {
	if max(first, from) < next {
		return fmt.Errorf("offsets %d to %d: %w", first, next-1, ErrCorrupt)
	}
	return nil
}

// offsetAt returns the offset of the point k, or the end of the segment after the last point.
func offsetAt(s *segment, pts []point, k int) int64 {
	if k < len(pts) {
		return pts[k].offset
	}
	return s.next.Load()
}

func posAt(pts []point, k int, size int64) int64 {
	if k < len(pts) {
		return min(pts[k].pos, size)
	}
	return size
}

// readSmall reads the small entries between pts[0] and the position end. pts includes the point at
// end, if there is one.
func (r *reader) readSmall(s *segment, f *readFile, pts []point, end int64) (more bool, err error) {
	pos, first := pts[0].pos, pts[0].offset
	if at := s.recent.Load().findPosition(r.from); at > pos && at < end {
		pos, first = at, r.from
	}
	// Everything below the limit is before the first point at or above it.
	if i := sort.Search(len(pts), func(i int) bool {
		return pts[i].offset >= r.limit
	}); i < len(pts) && i > 0 {
		end = min(end, pts[i].pos)
	}
	skip := int64(0)
	if pos == pts[0].pos && pts[0].offset < r.from {
		skip = indexInterval + largeEntry
		if len(pts) > 1 {
			skip = pts[1].pos - pos
		}
	}
	want := min(end-pos, r.left+skip+r.left/64+maxPrefix)
	for {
		before := r.dst.Size
		r.seq.next = first
		if r.memory != nil && (r.growing != nil || !r.memory.Take(max(int(want), minBuffer))) {
			return r.planSmall(f, pts, pos, end)
		}
		more, err = r.readSmallAt(f, pos, want, end)
		if err != nil || !more || want == end-pos {
			return more, err
		}
		if r.dst.Size > before || !r.force {
			return false, nil // maxBytes is reached
		}
		// The first batch was not complete. The distance between two points, plus an entry, is
		// always enough.
		want = min(end-pos, max(2*want, indexInterval+largeEntry+maxPrefix))
	}
}

// minBuffer is about the size of the smallest pooled buffer.
const minBuffer = 1 << 10

// readSmallAt reads n bytes at pos and adds the batches in them. more is true if it has processed
// all of them.
func (r *reader) readSmallAt(f *readFile, pos, n, end int64) (more bool, err error) {
	buf := buffer.Get(int(n))
	b := buf.B[:n]
	if _, err := f.ReadAt(b, pos); err != nil {
		buf.Release()
		return false, fmt.Errorf("at %d: %w", pos, readError(err))
	}
	before := r.dst.Size
	r.pieceBuffer, r.pieceEnd = nil, 0
	more, err = r.addEntries(buf, b, pos+n == end)
	if r.dst.Size > before {
		r.buffers = append(r.buffers, buf)
	} else {
		buf.Release()
		r.pieceBuffer = nil
	}
	return more, err
}

// readAhead fills b, of which the caller needs only the first bytes. The rest may be missing, because a
// file that was cut while the log was open is shorter than its segment.
func (f *readFile) readAhead(b []byte, pos int64, needed int) (int, error) {
	n, err := f.ReadAt(b, pos)
	if err != nil && (!errors.Is(err, io.EOF) || n < needed) {
		return 0, readError(err)
	}
	return n, nil
}

func readError(err error) error {
	if err == io.EOF {
		return fmt.Errorf("file is truncated: %w", ErrCorrupt)
	}
	return err
}

// addEntries adds the batches of the entries in b. The last entry may be incomplete unless whole is
// set.
func (r *reader) addEntries(buf *buffer.Buffer, b []byte, whole bool) (more bool, err error) {
	for at := 0; at < len(b); {
		if r.seq.next >= r.limit {
			return false, nil // damage may follow
		}
		length, n := binary.Uvarint(b[at:min(len(b), at+maxPrefix)])
		if n <= 0 || length == 0 || length > uint64(len(b)-at-n) {
			if whole || n > 0 && length == 0 {
				return false, fmt.Errorf("invalid entry length %d with %d bytes remaining: %w", length, len(b)-at,
					ErrCorrupt)
			}
			// The first batches of this entry may still fit.
			length = uint64(len(b) - at - min(max(n, 0), len(b)-at))
			more, err = r.addBatches(buf, at+max(n, 0), at+max(n, 0)+int(length), false)
			return more, err
		}
		start := at + n
		at = start + int(length)
		if more, err = r.addBatches(buf, start, at, true); err != nil || !more {
			return false, err
		}
	}
	return true, nil
}

// addBatches adds the batches in buf[at:end], which is a whole entry if whole is set, and otherwise
// the beginning of one.
func (r *reader) addBatches(buf *buffer.Buffer, at, end int, whole bool) (more bool, err error) {
	first := -1
	for at < end {
		if end-at < record.HeaderSize {
			if whole {
				err = fmt.Errorf("%d stray bytes: %w", end-at, ErrCorrupt)
			}
			break
		}
		h := record.Batch(buf.B[at:])
		size := h.Size()
		if size > end-at && !whole {
			break
		}
		if err = r.seq.check(h, int64(end-at)); err != nil {
			break
		}
		if h.NextOffset() <= r.from {
			at += size
			continue
		}
		if r.records && h.Count() == 0 && h.NextOffset() <= r.limit {
			if err = checkEmpty(h); err != nil {
				break
			}
			r.addPiece(buf, first, at)
			first = -1
			r.skipped += size
			at += size
			continue
		}
		if h.NextOffset() > r.limit || int64(size) > r.left && !r.force {
			r.seq.next = h.BaseOffset()
			r.addPiece(buf, first, at)
			return false, nil
		}
		if first < 0 {
			first = at
		}
		r.left -= int64(size)
		r.force = false
		at += size
	}
	r.addPiece(buf, first, at)
	return true, err
}

// addPiece adds buf[from:to] to dst. It joins small ranges to the previous piece.
func (r *reader) addPiece(buf *buffer.Buffer, from, to int) {
	if from < 0 || from >= to {
		return
	}
	r.dst.Size += to - from
	if r.pieceBuffer == buf && to-from < mergeBelow {
		n := copy(buf.B[r.pieceEnd:], buf.B[from:to])
		p := &r.dst.Pieces[len(r.dst.Pieces)-1]
		p.Bytes = p.Bytes[:p.N+n]
		p.N += n
		r.pieceEnd += n
		return
	}
	r.dst.Pieces = append(r.dst.Pieces, record.Piece{Bytes: buf.B[from:to], N: to - from})
	r.pieceBuffer, r.pieceEnd = buf, to
}

// checkEmpty verifies a batch that is omitted because its header counts no records. No client sees
// it, so no client checks its CRC.
func checkEmpty(h record.Batch) error {
	if h.Size() != record.HeaderSize || !h[:record.HeaderSize].CheckCRC() {
		return fmt.Errorf("batch of %d bytes at offset %d counts no records: %w", h.Size(),
			h.BaseOffset(), ErrCorrupt)
	}
	return nil
}

// prefixOf returns the length of the prefix of an entry that has total bytes, including the prefix.
func prefixOf(total int64) int {
	for n := 1; n < maxPrefix; n++ {
		if prefixLen(int(total)-n) == n {
			return n
		}
	}
	return maxPrefix
}
