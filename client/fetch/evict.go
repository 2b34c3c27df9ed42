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
		m.cutBatch(&old.cursor, put)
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
				m.cutBatch(&c, put)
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

// cutBatch passes a cursor's current record and the rest of its batch to put, as uncompressed batches of about a slot.
func (m *merge) cutBatch(c *cursor, put func(run)) {
	for ok, err := true, error(nil); ok; {
		r := run{begin: c.Offset, hasTime: true, time: c.Timestamp}
		m.scratch = c.Cut(m.scratch[:0], m.file.slot)
		r.data, c.begin = m.scratch, c.Offset+1
		put(r)
		if ok, err = c.next(); err != nil {
			// A header that promises records without a body makes the lane fail at its turn, after the intact ones.
			put(run{data: c.Truncated(), begin: c.begin})
		}
	}
}
