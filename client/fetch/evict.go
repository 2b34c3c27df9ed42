package fetch

import (
	"bytes"
	"slices"

	"weir/protocol/record"
)

// fit evicts lanes if they exceed the budget. It spares the first lane, which is read next.
func (m *merge) fit() {
	if m.held <= m.limit {
		return
	}
	budget := int(m.budget)
	for _, l := range slices.Backward(m.lanes[1:]) { // the end of the heap is needed later
		if m.held > budget/4*3 && m.isOverShare(l) {
			m.evict(l)
		}
	}
	m.limit = max(budget, m.held+budget/4) // if a single batch exceeds the budget, the next attempt would be futile
}

// isOverShare reports whether a lane keeps more memory alive than an eviction would leave it.
func (m *merge) isOverShare(l *lane) bool {
	size := cap(l.body)
	if l.memory != nil {
		size += l.memory.size
	}
	for _, r := range l.queue {
		if r.memory != nil {
			size += r.memory.size
		}
	}
	return size > max(m.share(), m.file.slot)
}

// evict replaces a lane's runs with small ones. It copies those that fit its share, and writes the others to the file.
// If that fails, it drops them, and rewinds the lane. A lane that has missed records cannot fetch them again.
func (m *merge) evict(l *lane) {
	old, kept, isDropping := *l, 0, false
	l.cursor, l.isReady, l.memory, l.body, l.queue, l.queued = cursor{}, false, nil, nil, nil, 0
	put := func(r run) {
		size := len(r.data) + r.spilled.size
		switch {
		case isDropping:
			m.file.release(r.spilled)
			m.dropped += size
			return
		case r.data == nil: // it is in the file already
		case kept+size > m.share() && m.file.write(r.data, &r.spilled):
			r.data, kept = nil, m.share()
		case kept+size <= m.share() || l.hasMissed:
			r.data, r.memory, kept = bytes.Clone(r.data), m.retain(&memory{size: size}), kept+size
		default:
			isDropping, m.dropped = true, m.dropped+size
			l.rewind(r)
			return
		}
		l.queue, l.queued = append(l.queue, r), l.queued+size
	}
	if old.isReady {
		m.cutBatch(&old.cursor, m.file.slot, put)
	}
	m.cutRun(run{data: old.cursor.rest, begin: old.cursor.begin}, l.To, put)
	for _, r := range old.queue {
		if r.memory == nil {
			put(r)
		} else {
			m.cutRun(r, l.To, put)
			m.release(r.memory)
		}
	}
	m.release(old.memory)
	m.held -= cap(old.body)
}

// isWorthRepacking reports whether a batch of this decompressed size should wait in compressed pieces. Compressing data
// that repeats so much is cheaper than fresh memory or the file. A piece never qualifies: it is small, or has one record.
func (m *merge) isWorthRepacking(l *lane, b record.Batch, size int) bool {
	const leastRatio, leastPieces = 16, 4
	needsMemory := size > cap(l.body) && m.held+size > m.budget.readAhead()
	return needsMemory && b.Count() > 1 && size >= leastRatio*len(b) && size >= leastPieces*m.file.slot
}

// repack returns the open batch of a lane to its queue, in pieces that are compressed one by one.
func (m *merge) repack(l *lane) {
	var front []run
	m.cutBatch(&l.cursor, min(m.file.slot, pieceSize), func(r run) {
		m.packed = record.CompressCut(m.packed[:0], r.data, record.Snappy)
		r.data, r.memory = bytes.Clone(m.packed), m.retain(&memory{size: len(m.packed) + runOverhead})
		front = append(front, r)
	})
	if rest := l.cursor.rest; len(rest) > 0 {
		front = append(front, run{data: rest, begin: l.cursor.begin, memory: m.retain(l.memory)})
	}
	for _, r := range front {
		l.queued += len(r.data)
	}
	m.release(l.memory)
	l.cursor, l.isReady, l.memory, l.queue = cursor{}, false, nil, append(front, l.queue...)
}

const (
	pieceSize   = 16 << 10 // lets the open pieces of many lanes share the CPU's cache
	runOverhead = 160      // the memory that a run needs beside its data
)

// rewind makes a lane fetch a run, and all after it, again.
func (l *lane) rewind(r run) {
	l.From, l.isDone, l.stream.left[l.id] = r.begin, false, l.position
	if l.isDropped, l.droppedTime = true, unknownTime; r.hasTime {
		l.droppedTime = r.time
	}
}

// cutRun passes the batches of a run to put, in runs of about a slot. It divides a larger batch unless that is
// compressed. put must not keep their data.
func (m *merge) cutRun(r run, end int64, put func(run)) {
	for c := newCursor(r, end); len(c.rest) > 0; {
		first := record.Batch(c.rest)
		size := first.Size()
		if size > m.file.slot && first.Codec() == record.Uncompressed {
			whole := c
			_ = c.open(nil) // only decompression can fail
			if ok, _ := c.next(); ok {
				m.cutBatch(&c, m.file.slot, put)
				continue
			}
			c = whole // the lane finds the error at its turn
		}
		for size < len(c.rest) && size+record.Batch(c.rest[size:]).Size() <= m.file.slot {
			size += record.Batch(c.rest[size:]).Size()
		}
		put(run{data: c.rest[:size], begin: max(c.begin, first.BaseOffset()), hasTime: r.hasTime && len(c.rest) == len(r.data), time: r.time})
		c.rest = c.rest[size:]
	}
}

// cutBatch passes a cursor's current record and the rest of its batch to put, as uncompressed batches of about this size.
func (m *merge) cutBatch(c *cursor, size int, put func(run)) {
	for ok, err := true, error(nil); ok; {
		r := run{begin: c.Offset, hasTime: true, time: c.Timestamp}
		m.cut = c.Cut(m.cut[:0], size)
		r.data, c.begin = m.cut, c.Offset+1
		put(r)
		if ok, err = c.next(); err != nil {
			// A header that promises records without a body makes the lane fail at its turn, after the intact ones.
			put(run{data: c.Truncated(), begin: c.begin})
		}
	}
}
