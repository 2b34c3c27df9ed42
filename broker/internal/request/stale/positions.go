package stale

import (
	"slices"
	"time"
)

// lookupWithin is how soon a lookup must follow OFFSET_OUT_OF_RANGE to count as the reaction to it.
const lookupWithin = 10 * time.Second

// maxReaders limits the old and the new positions of one client id in a partition, which each commit scans.
const maxReaders = 256

// position is where a connection continues in a partition.
type position struct {
	conn       *Conn
	low, high  int64 // the offset of its last Fetch, and how far the response may have taken it
	fetched    int64 // the generation of its last Fetch that was not stale
	turn       int64 // Tracker.turns at its last Fetch
	isStale    bool
	told       time.Time // when it got OFFSET_OUT_OF_RANGE, until the lookup that follows
	rejected   time.Time // the same, until it fetches the new log
	allowed    int64     // an offset of the new log that its consumer has looked up
	use        use
	isCut      bool      // its broker has stopped, and its consumer has not continued on another connection
	firstReset time.Time // since then
	before     oldUse    // at the last reset that it has noticed, or has yet to notice
}

func (p *position) covers(offset int64) bool { return p.isStale && p.low <= offset && offset <= p.high }

func (p *position) setStale(isStale bool) {
	if isStale && !p.isStale {
		p.conn.hasStale.Add(1)
	} else if !isStale && p.isStale {
		p.conn.hasStale.Add(-1)
	}
	p.isStale, p.allowed = isStale, 0
}

func (p *position) forget(id Partition) {
	p.setStale(false)
	delete(p.conn.positions, id)
}

// succeeds reports whether a consumer may have left another connection for this one: it has reconnected,
// or followed the partition to another broker.
func (c *Conn) succeeds(other *Conn) bool { return other.broker != c.broker || !other.isOpen() }

// continues reports whether a connection's consumer has reached an offset in the new log.
func (r *reader) continues(c *Conn, id Partition, offset int64) bool {
	own := c.positions[id]
	return slices.ContainsFunc(r.current, func(p *position) bool {
		return !p.isStale && p.low <= offset && offset <= p.high &&
			(p == own || p.conn.broker != c.broker || own == nil && !p.conn.isOpen())
	})
}

// takeUnfetched reports once that a consumer starts at the offset that its group had before the reset.
func (r *reader) takeUnfetched(offset int64) bool {
	if offset == 0 || offset != r.unfetched || offset == r.lookedUp {
		return false
	}
	r.unfetched = 0
	return true
}

func (h *history) markStale(p *position) {
	p.setStale(true)
	r := h.reader(p.conn.client)
	if len(r.old) < maxReaders && !slices.Contains(r.old, p) {
		r.old = append(r.old, p)
	}
}

func (h *history) deliver(client string, offset int64) {
	r := h.reader(client)
	h.delivered, r.delivered = max(h.delivered, offset), max(r.delivered, offset)
}

// Fetch records the offset of a consumer's Fetch, unless it is stale. Then the consumer must get
// OFFSET_OUT_OF_RANGE, until it chooses another offset or looks this one up.
func (t *Tracker) Fetch(c *Conn, id Partition, offset int64, now time.Time) (isStale bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h, p := t.logs[id], c.positions[id]
	mayBeStale := h != nil && (p == nil || p.isStale) && !h.reader(c.client).continues(c, id, offset)
	isNew := p == nil
	if isNew {
		p = t.addPosition(c, id, offset)
		if mayBeStale && c.IsUntracked {
			p.high = h.OldEnd
			h.markStale(p)
			p.allowed = h.reader(c.client).lookedUp
		} else if mayBeStale {
			h.inherit(p, id, offset)
		}
	} else if mayBeStale && !p.covers(offset) && offset != p.allowed { // it may have returned to a former leader
		h.inherit(p, id, offset)
	}
	t.turns++
	p.turn = t.turns
	if mayBeStale && h.reader(c.client).takeUnfetched(offset) && !p.covers(offset) {
		p.low, p.high = offset, offset
		h.markStale(p)
	}
	if mayBeStale && offset > h.Unchanged && offset != p.allowed && p.covers(offset) {
		p.told, p.rejected = now, now
		return true
	}
	if isNew || p.isStale || offset < p.low || offset > p.high {
		t.recentOf(c, id).start(p, offset, now)
	}
	p.setStale(false)
	p.low, p.high, p.told, p.rejected = offset, offset, time.Time{}, time.Time{}
	if h != nil {
		t.noteStart(c, h, offset, isNew)
		h.deliver(c.client, offset)
		if r := h.reader(c.client); p.fetched != t.Generation() && len(r.current) < maxReaders {
			r.current = append(r.current, p)
		}
	}
	p.fetched = t.Generation()
	return false
}

func (t *Tracker) addPosition(c *Conn, id Partition, offset int64) *position {
	p := &position{conn: c}
	t.recentOf(c, id).add(p, offset)
	put(&c.positions, id, p)
	put(&t.conns, c, true)
	return p
}

// Fenced records a Fetch that fails because of its leader epoch, or with epoch -1 because the partition does
// not exist. If that refers to the old log, so does its offset, even on a new connection.
func (t *Tracker) Fenced(c *Conn, id Partition, offset int64, epoch int32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h, p := t.logs[id], c.positions[id]
	if h == nil || epoch >= t.epoch || offset <= h.Unchanged {
		return
	}
	// Metadata can be older than the offset, and a test can delete a topic that its consumer has read.
	if r := h.reader(c.client); offset == r.lookedUp || r.continues(c, id, offset) {
		return
	}
	if p == nil {
		p = t.addPosition(c, id, offset)
	}
	if p.low, p.high = offset, offset; !p.isStale {
		h.markStale(p)
	}
}

// inherit makes a connection's position stale if it was stale on the connection that its consumer has used since.
func (h *history) inherit(p *position, id Partition, offset int64) {
	r := h.reader(p.conn.client)
	if offset == r.lookedUp || offset <= h.Unchanged {
		return
	}
	for _, old := range r.old {
		if old.covers(offset) && old.fetched >= p.fetched && p.conn.succeeds(old.conn) && offset != r.delivered {
			old.forget(id)
			p.low, p.high, p.before = old.low, old.high, old.before
			h.markStale(p)
			return
		}
	}
}

// Deliver records that a response has records, all below end. If it returns false, a reset has
// interrupted the Fetch, and they must not be sent.
func (t *Tracker) Deliver(c *Conn, id Partition, end, began int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.Interrupts(began) {
		return false
	}
	if p := c.positions[id]; p != nil {
		p.high = max(p.high, end)
	}
	if h := t.logs[id]; h != nil {
		h.deliver(c.client, end)
	}
	return true
}

// OutOfRange records that the log itself has rejected a Fetch that a reset has interrupted.
func (t *Tracker) OutOfRange(c *Conn, id Partition, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := c.positions[id]; p != nil {
		p.told, p.rejected = now, now
	}
}

// mayLookUpFor reports whether a lookup may come from a position's consumer. Some clients look up offsets on a
// connection that does not fetch.
func (t *Tracker) mayLookUpFor(c *Conn, id Partition, p *position) bool {
	own := c.positions[id]
	return p == own || own == nil && !p.conn.hasListed && (t.isOld(c) || p.conn.isOpen())
}

// ListedByTime returns the offset to respond with to a lookup by time, before Listed. franz-go replaces a stale
// position by going back a while from its last record. It gets the start of the new log, because the fixtures'
// records can be older than that.
func (t *Tracker) ListedByTime(c *Conn, id Partition, offset int64, now time.Time) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.logs[id]
	if h != nil && slices.ContainsFunc(h.reader(c.client).old, func(p *position) bool {
		return p.isStale && now.Sub(p.rejected) < lookupWithin && t.mayLookUpFor(c, id, p)
	}) {
		return h.Unchanged
	}
	return offset
}

// Listed records a result of ListOffsets, and returns the offset to respond with. A consumer that replaces a
// stale position with the end of the log gets the end as of the reset: it must not lose records because it
// was busy then. So does a member from before the reset that rebalances without a committed offset.
func (t *Tracker) Listed(c *Conn, id Partition, isLatest bool, offset int64, now time.Time) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	c.hasListed = true
	h := t.logs[id]
	if r := t.recent[readerKey{c.client, id}]; r != nil && r.list(offset, isLatest, now) {
		newEnd := int64(0) // of a partition that a test has created
		if h != nil {
			newEnd = h.NewEnd
		}
		offset = min(offset, newEnd)
	}
	if h == nil || offset < 0 {
		return offset
	}
	r := h.reader(c.client)
	own := c.positions[id]
	for _, p := range r.old {
		if p.isStale && t.mayLookUpFor(c, id, p) && now.Sub(p.told) < lookupWithin {
			if isLatest {
				offset = min(offset, h.NewEnd)
			}
			p.told, p.allowed = time.Time{}, offset
			break
		}
		if p == own {
			p.allowed = offset
		}
	}
	r.lookedUp = offset
	return offset
}
