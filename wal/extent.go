package wal

import (
	"sort"
	"sync/atomic"
)

// view is the list of segments, in order. It is replaced, never changed. The last segment is the
// tail.
type view struct {
	segs []*segment
}

// Start returns the log start offset.
func (l *Log) Start() int64 { return l.start.Load() }

// End returns the log end offset, which is the offset of the next record.
func (l *Log) End() int64 { return l.end.Load() }

// Synced returns the offset up to which the log survives a crash of the machine. Start() <=
// Synced() <= End().
func (l *Log) Synced() int64 {
	// Read the start last. It only increases unless the log is truncated, and synced may be below a
	// start that has just been set.
	return max(l.synced.Load(), l.start.Load())
}

func (l *Log) tail() *segment {
	segs := l.view.Load().segs
	return segs[len(segs)-1]
}

// setSegments replaces all segments.
func (l *Log) setSegments(segs []*segment) {
	var cum int64
	for _, s := range segs {
		s.cum.Store(cum)
		cum += s.size.Load()
	}
	tail := segs[len(segs)-1]
	l.size.Store(cum)
	l.view.Store(&view{segs: segs})
	l.start.Store(segs[0].base)
	l.synced.Store(segs[0].base)
	l.end.Store(tail.next.Load())
}

// cutFront removes the first n segments from the view, closes them and returns them. The caller
// holds the mutex.
func (l *Log) cutFront(n int) []*segment {
	if n == 0 {
		return nil
	}
	segs := l.view.Load().segs
	raiseTo(&l.start, segs[n].base)
	l.size.Add(segs[0].cum.Load() - segs[n].cum.Load())
	l.view.Store(&view{segs: segs[n:]})
	retireSegments(segs[:n]...)
	closeSegments(segs[:n])
	return segs[:n]
}

func raiseTo(v *atomic.Int64, to int64) {
	for {
		old := v.Load()
		if to <= old || v.CompareAndSwap(old, to) {
			return
		}
	}
}

// Bytes estimates the size of the batches from the offset from to limit. It does no I/O. Between
// two points of the index, and in a segment whose index is not in memory, it assumes that offsets
// are evenly distributed.
func (l *Log) Bytes(from, limit int64) int64 {
	if !l.loaded.Load() {
		return 0
	}
	limit = min(limit, l.end.Load())
	if from = max(from, l.start.Load()); from >= limit {
		return 0
	}
	segs := l.view.Load().segs
	return max(1, estimatePosition(segs, limit)-estimatePosition(segs, from))
}

// estimatePosition estimates the position of offset, relative to the start of the first segment.
func estimatePosition(segs []*segment, offset int64) int64 {
	s := segs[findSegment(segs, offset)]
	size := s.size.Load()
	next := s.next.Load()
	switch {
	case offset >= next:
		return s.cum.Load() + size
	case offset <= s.base:
		return s.cum.Load()
	}
	if at := s.recent.Load().findPosition(offset); at >= 0 {
		return s.cum.Load() + at
	}
	lo, hi := point{offset: s.base}, point{offset: next, pos: size}
	if p := s.pts.Load(); p != nil {
		pts := p.published()
		if k := sort.Search(len(pts), func(i int) bool { return pts[i].offset > offset }); k > 0 {
			lo = pts[k-1]
			if k < len(pts) && pts[k].pos <= size {
				hi = pts[k]
			}
		}
	}
	return s.cum.Load() + lo.pos + int64(float64(
		hi.pos-lo.pos,
	)*float64(offset-lo.offset)/float64(max(1, hi.offset-lo.offset)))
}
