package wal

import (
	"encoding/binary"
	"errors"
	"fmt"

	"weir/internal/sys/buffer"
	"weir/protocol/record"
)

const (
	scanStep   = 64 << 10 // bytes read at a time if batches are small
	firstGuess = 4 << 10
)

// Scan calls fn with the header of each batch, from the batch that contains the offset from, or the
// next one, to the end of the log, until fn returns false. A header has record.HeaderSize bytes and
// is only valid during the call. A control batch of up to record.MaxMarker bytes is passed as a
// whole. Scan ends before damage, with a *Damage.
func (l *Log) Scan(from int64, fn func(h record.Batch) bool) error {
	if err := l.ensureLoaded(); err != nil {
		return err
	}
	v := l.view.Load()
	err := v.scanBatches(from, l.end.Load(), func(h record.Batch) bool {
		from = h.NextOffset()
		return fn(h)
	})
	if err == nil {
		return nil
	}
	if err := l.prepareRetry("scan", v, err); err != nil {
		return err
	}
	if from > l.end.Load() {
		return fmt.Errorf("scan %s: %w", l.path, err) // the log was truncated in the meantime
	}
	return l.Scan(max(from, l.start.Load()), fn)
}

// prepareRetry returns nil if a reader of the view v that failed with err can try again: a scan has
// explained what it met, or a segment was removed and the log has a newer view.
func (l *Log) prepareRetry(op string, v *view, err error) error {
	if suspect, ok := errors.AsType[*suspectError](err); ok {
		if err = suspect.investigate(); err == nil {
			return nil
		}
	}
	if damage, ok := errors.AsType[*Damage](err); ok {
		return damage
	}
	if !errors.Is(err, errGone) {
		return l.fail(op, err)
	}
	if err := l.ensureLoaded(); err != nil {
		return err
	}
	l.mu.Lock() // until the change that has removed the segment is complete
	defer l.mu.Unlock()
	if l.view.Load() == v { // that change has failed
		return fmt.Errorf("%s %s: %w", op, l.path, err)
	}
	return nil
}

// scanBatches is like Scan, but ends at limit.
func (v *view) scanBatches(from, limit int64, fn func(h record.Batch) bool) error {
	for _, s := range v.segs[findSegment(v.segs, from):] {
		if more, err := s.scanBatches(from, limit, fn); err != nil || !more {
			return err
		}
	}
	return nil
}

// scanBatches calls fn with the headers of all batches that end above from and begin below limit.
// more is true if the scan continues in the next segment.
func (s *segment) scanBatches(
	from, limit int64, fn func(h record.Batch) bool,
) (more bool, err error) {
	size, found := s.size.Load(), s.findings()
	damage := found.firstDamage(from, limit)
	if damage != nil {
		limit = damage.From
	}
	if s.base < limit && from < limit {
		c, err := newCursor(s, size, found, from, limit)
		if err != nil {
			return false, s.readFailed(found, err)
		}
		defer c.close()
		for {
			h, err := c.nextHeader()
			if err != nil {
				return false, s.readFailed(found, err)
			}
			if h == nil || h.BaseOffset() >= limit {
				break
			}
			if h.NextOffset() > from && !fn(h) {
				return false, nil
			}
		}
	}
	if damage != nil {
		return false, damage
	}
	return s.next.Load() < limit, nil
}

// cursor iterates over the batch headers of a segment.
type cursor struct {
	segment     *segment
	file        *readFile // nil if the segment has no batches
	size        int64
	pts         []point
	from, limit int64 // the offsets that the caller needs

	span    int   // index of the point after the current span
	spanEnd int64 // its position
	seq     sequence

	// pos is the position of the next batch, and end is the end of its entry. They are equal
	// between entries.
	pos, end  int64
	entry     int64 // position of the entry, including its prefix
	start     int64 // position after the prefix; 0 if the cursor began inside the entry
	entries   uint32
	window    *buffer.Buffer
	windowPos int64
	windowLen int
}

// newCursor returns a cursor for the first size bytes of s, at the last point at or below from. The
// caller must close it.
func newCursor(s *segment, size int64, found *findings, from, limit int64) (cursor, error) {
	c := cursor{segment: s, size: size, from: from, limit: limit, seq: sequence{gaps: found.gaps}}
	var err error
	if c.pts, err = s.loadPoints(); err != nil || len(c.pts) == 0 {
		return c, err
	}
	c.span = findOffset(c.pts, from)
	c.file, err = s.acquire()
	return c, err
}

// nextSpan moves the cursor to the next span with batches. ok is false at the end.
func (c *cursor) nextSpan() (ok bool, err error) {
	for c.pos >= c.spanEnd {
		if err := c.seq.checkEnd(c.limit); err != nil {
			return false, err
		}
		if c.span >= len(c.pts) || c.pts[c.span].pos >= c.size || c.pts[c.span].offset >= c.limit {
			return false, nil
		}
		pt := c.pts[c.span]
		c.span = spanEnd(c.pts, c.span)
		c.spanEnd = posAt(c.pts, c.span, c.size)
		c.seq.next, c.seq.bound = pt.offset, offsetAt(c.segment, c.pts, c.span)
		c.pos, c.end, c.start, c.entries = pt.pos, pt.pos, 0, pt.entry
		switch {
		case pt.kind.isInner():
			c.end = c.spanEnd
		case pt.kind == damagedPoint:
			if err := checkSkipped(pt.offset, c.seq.bound, c.from); err != nil {
				return false, err
			}
			c.pos, c.seq.next = c.spanEnd, c.seq.bound
		}
	}
	return true, nil
}

// nextHeader returns the next header, or nil at the end. It is valid until the next call.
func (c *cursor) nextHeader() (record.Batch, error) {
	if c.spanEnd > 0 && c.seq.next >= c.limit {
		return nil, nil // damage may follow
	}
	if ok, err := c.nextSpan(); !ok {
		return nil, err
	}
	if c.pos == c.end {
		b, err := c.readBytes(c.pos, min(maxPrefix, c.size-c.pos))
		if err != nil {
			return nil, err
		}
		length, n := binary.Uvarint(b)
		if n <= 0 || length == 0 || length > uint64(max(0, c.spanEnd-c.pos-int64(n))) {
			return nil, fmt.Errorf("entry at %d has length %d: %w", c.pos, length, ErrCorrupt)
		}
		c.entry = c.pos
		c.entries++
		c.pos += int64(n)
		c.start = c.pos
		c.end = c.pos + int64(length)
	}
	if c.end-c.pos < record.HeaderSize {
		return nil, fmt.Errorf("%d stray bytes at %d: %w", c.end-c.pos, c.pos, ErrCorrupt)
	}
	b, err := c.readBytes(c.pos, record.HeaderSize)
	if err != nil {
		return nil, err
	}
	if err := c.seq.check(b, c.end-c.pos); err != nil {
		return nil, fmt.Errorf("at %d: %w", c.pos, err)
	}
	size := record.Batch(b).Size()
	if record.Batch(b).Control() && size <= record.MaxMarker {
		if b, err = c.readBytes(c.pos, int64(size)); err != nil {
			return nil, err
		}
	}
	c.pos += int64(size)
	return b, nil
}

// readBytes returns n bytes at pos. n is at most record.MaxMarker.
func (c *cursor) readBytes(pos, n int64) ([]byte, error) {
	if c.window == nil || pos < c.windowPos || pos+n > c.windowPos+int64(c.windowLen) {
		want := int64(scanStep)
		if c.window == nil || pos > c.windowPos+int64(c.windowLen)+scanStep {
			// This may be the only read, or the batches are so large that most of a window would be
			// wasted.
			want = firstGuess
		}
		if c.window == nil {
			c.window = buffer.Get(scanStep)
		}
		c.windowPos = pos
		var err error
		if c.windowLen, err = c.file.readAhead(c.window.B[:min(want, c.size-pos)], pos, int(n)); err != nil {
			return nil, fmt.Errorf("at %d: %w", pos, err)
		}
	}
	return c.window.B[pos-c.windowPos : pos-c.windowPos+n], nil
}

func (c *cursor) close() {
	if c.file != nil {
		c.file.release()
	}
	c.window.Release()
}

// SeekTimestamp returns the base offset of the first batch below limit whose maximum timestamp is
// at least ms. ok is false if there is no such batch. It returns a *Damage if no intact batch
// between that damage and the result is older than ms, because the damage then probably has the
// result.
func (l *Log) SeekTimestamp(ms, limit int64) (offset int64, ok bool, err error) {
	if err := l.ensureLoaded(); err != nil {
		return 0, false, err
	}
	for {
		limit := min(limit, l.end.Load())
		v := l.view.Load()
		if offset, ok, err = v.seekTimestamp(ms, l.start.Load(), limit); err == nil {
			for _, d := range l.Damage() {
				if d.From < min(d.To, limit) && (ok && d.To == offset || !ok && d.To >= limit) {
					return 0, false, &d
				}
			}
			return offset, ok, nil
		}
		if err := l.prepareRetry("look up a timestamp in", v, err); err != nil {
			return 0, false, err
		}
	}
}

// seekTimestamp is like SeekTimestamp, but begins at start.
func (v *view) seekTimestamp(ms, start, limit int64) (offset int64, ok bool, err error) {
	for _, s := range v.segs[findSegment(v.segs, start):] {
		if s.base >= limit {
			break
		}
		if s.maxTs.Load() < ms || s.size.Load() == 0 {
			continue
		}
		pts, err := s.loadPoints()
		if err != nil {
			return 0, false, err
		}
		from := max(start, s.base)
		if len(pts) > 0 {
			from = max(start, pts[findTime(pts, ms)].offset)
		}
		for {
			_, err = s.scanBatches(from, limit, func(h record.Batch) bool {
				if h.Count() > 0 && h.MaxTimestamp() >= ms {
					offset = h.BaseOffset()
					ok = true
				}
				return !ok
			})
			damage, isDamage := errors.AsType[*Damage](err)
			if !isDamage {
				break
			}
			from = damage.To
		}
		if err != nil {
			return 0, false, fmt.Errorf("look up a timestamp in %s: %w", s.path(), err)
		}
		if ok {
			return offset, true, nil
		}
	}
	return 0, false, nil
}

// MaxTimestamp returns the largest timestamp in the log, and the last offset of the first batch
// with it. It returns -1 and -1 if the log is empty or no batch has a timestamp.
func (l *Log) MaxTimestamp() (ms, offset int64) {
	for l.ensureLoaded() == nil {
		v := l.view.Load()
		ms, offset, err := v.newestBatch(l.start.Load(), l.end.Load())
		if err == nil {
			return ms, offset
		}
		if l.prepareRetry("look up the latest timestamp in", v, err) != nil {
			break
		}
	}
	return -1, -1
}

// newestBatch is like MaxTimestamp, but for the batches from start to end.
func (v *view) newestBatch(start, end int64) (ms, offset int64, err error) {
	ms, offset = -1, -1
	for _, s := range v.segs {
		ms = max(ms, s.newestRecordMs())
	}
	base, ok, err := v.seekTimestamp(ms, start, end)
	if err == nil && !ok && ms >= 0 {
		// The batch with this timestamp is below the log start. Search the remaining batches.
		ms = -1
		err = v.scanBatches(start, end, func(h record.Batch) bool {
			if h.Count() > 0 && h.MaxTimestamp() > ms {
				ms = h.MaxTimestamp()
				base = h.BaseOffset()
				ok = true
			}
			return true
		})
	}
	if err != nil || !ok || ms < 0 {
		return -1, -1, err
	}
	err = v.scanBatches(base, end, func(h record.Batch) bool {
		offset = h.LastOffset()
		return false
	})
	if offset < 0 {
		ms = -1
	}
	return ms, offset, err
}
