package stale

import (
	"slices"
	"time"
)

// lookupWithin is how soon a lookup must follow OFFSET_OUT_OF_RANGE to count as the reaction to it.
const lookupWithin = 10 * time.Second

// maxReaders limits the old positions of one client id in a partition, which each commit scans.
const maxReaders = 256

// position is where a connection continues in a partition.
type position struct {
	conn      *Conn
	low, high int64 // the offset of its last Fetch, and how far the response may have taken it
	isStale   bool
	told      time.Time // when it got OFFSET_OUT_OF_RANGE, until the lookup that follows
	allowed   int64     // an offset of the new log that its consumer has looked up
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
	if p == nil {
		p = t.addPosition(c, id)
		if h != nil && c.IsUntracked {
			p.high = h.OldEnd
			h.markStale(p)
			p.allowed = h.reader(c.client).lookedUp
		} else if h != nil {
			h.inherit(p, offset)
		}
	}
	if h != nil && offset > h.Unchanged && offset != p.allowed && p.covers(offset) {
		p.told = now
		return true
	}
	p.setStale(false)
	p.low, p.high, p.told = offset, offset, time.Time{}
	if h != nil {
		h.deliver(c.client, offset)
	}
	return false
}

func (t *Tracker) addPosition(c *Conn, id Partition) *position {
	p := &position{conn: c}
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
	if h == nil || epoch >= h.NewEpoch || offset <= h.Unchanged || offset == h.reader(c.client).lookedUp {
		return
	}
	if p == nil {
		p = t.addPosition(c, id)
	}
	if p.low, p.high = offset, offset; !p.isStale {
		h.markStale(p)
	}
}

// inherit makes a connection's first position stale if its consumer has merely reconnected, or followed
// the partition to another broker.
func (h *history) inherit(p *position, offset int64) {
	r := h.reader(p.conn.client)
	if offset == r.lookedUp || offset <= h.Unchanged {
		return
	}
	for _, old := range r.old {
		if old.covers(offset) && (old.conn.broker != p.conn.broker || !old.conn.isOpen()) && offset != r.delivered {
			old.setStale(false)
			p.low, p.high = old.low, old.high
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
		p.told = now
	}
}

// Lookup is how a client has asked for an offset.
type Lookup uint8

// The kinds of lookups.
const (
	Listed    Lookup = iota // ListOffsets
	Latest                  // ListOffsets for the end of the log
	Committed               // OffsetFetch
)

// LookUp records an offset that a client has asked for, and returns the offset to respond with. A consumer
// that replaces a stale position with the end of the log gets the end as of the reset: it must not lose
// records because it was busy then.
func (t *Tracker) LookUp(c *Conn, id Partition, kind Lookup, offset int64, now time.Time) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.logs[id]
	if h == nil || offset < 0 {
		return offset
	}
	r := h.reader(c.client)
	own := c.positions[id]
	for _, p := range r.old {
		// Some clients look up offsets on a connection that does not fetch.
		mayBeOwn := p == own || own == nil && t.isOld(c)
		if p.isStale && mayBeOwn && kind != Committed && now.Sub(p.told) < lookupWithin {
			if kind == Latest {
				offset = min(offset, h.NewEnd)
			}
			p.told, p.allowed = time.Time{}, offset
			break
		}
		if p == own || kind == Committed && c.hasMembers {
			p.allowed = offset
		}
	}
	r.lookedUp = offset
	return offset
}
