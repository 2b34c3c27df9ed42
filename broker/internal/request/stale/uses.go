package stale

import (
	"hash/maphash"
	"slices"
	"time"
)

// group is a hash of a group id, or 0 for none.
type group uint64

func groupOf(id string) group { return group(maphash.String(seed, id)) }

// use is the evidence that a position is read for a group. A Fetch names no group, so there are two kinds:
//
//  1. The position has started at the group's offset, which its client id had just asked for.
//  2. Without that, one connection has committed an offset that the position had reached. An administrator
//     with the reader's client id can cause this too, so it applies only to that connection, and only if
//     the commits advance.
type use struct {
	group     group
	committer *Conn // nil for the first kind
	from      int64 // the lowest offset that its consumer can commit next
}

// oldUse is a position's use at the reset, when it had been delivered records up to high.
type oldUse struct {
	use
	high int64
}

// explains reports whether a commit continues the use.
func (u *oldUse) explains(c *Conn, g group, offset int64) bool {
	return u.group == g && (u.committer == nil || u.committer == c) && min(u.from, u.high) <= offset && offset <= u.high
}

// maxRecent limits the lists of recent. A full one forgets its oldest entry, which only loses evidence.
const maxRecent = 8

type readerKey struct {
	client string
	Partition
}

// recent links the requests of a client id in a partition, which can arrive on different connections.
type recent struct {
	asked     []asked
	listed    int64 // the last result of ListOffsets
	positions []*position
}

// asked is a group's offset that no position has started at yet.
type asked struct {
	group     group
	offset    int64
	at        time.Time
	member    member // 0 if another client has asked
	willStart bool   // it is a member, or has listed offsets since, as a consumer does if the group has no offset
	// A member from before the reset has just rejoined, and the reset has removed its offset.
	isRebalancing bool
	isInterrupted bool // see Tracker.Interrupts
}

func (t *Tracker) recentOf(c *Conn, id Partition) *recent {
	key := readerKey{c.client, id}
	r := t.recent[key]
	if r == nil {
		r = &recent{}
		putWithin(t.limit(), &t.recent, key, r)
	}
	return r
}

func appendRecent[E any](list []E, e E, isObsolete func(E) bool) []E {
	if list = slices.DeleteFunc(list, isObsolete); len(list) == maxRecent {
		list = slices.Delete(list, 0, 1)
	}
	return append(list, e)
}

func (r *recent) ask(a asked) {
	r.asked = appendRecent(r.asked, a, func(other asked) bool { return other.group == a.group })
}

// list records a result of ListOffsets. It reports once that the latest offset replaces one that a reset has removed.
func (r *recent) list(offset int64, isLatest bool, now time.Time) (replacesRemoved bool) {
	r.listed = offset
	for i := range r.asked {
		a := &r.asked[i]
		if a.willStart = true; isLatest && a.isRebalancing {
			replacesRemoved, a.isRebalancing = replacesRemoved || now.Sub(a.at) < lookupWithin, false
		}
	}
	return replacesRemoved
}

// add records a connection's first position. It continues the use of a position that its consumer has left,
// unless a new consumer could have chosen that offset.
func (r *recent) add(p *position, offset int64) {
	for _, left := range r.positions {
		if offset > 0 && offset != r.listed && left.low <= offset && offset <= left.high && p.conn.succeeds(left.conn) {
			p.use, left.isCut = left.use, false
		}
	}
	r.positions = appendRecent(r.positions, p, func(other *position) bool { return other.conn.isClosed })
}

// start records that a position begins at an offset, instead of continuing.
func (r *recent) start(p *position, offset int64, now time.Time) {
	for i, a := range slices.Backward(r.asked) {
		if now.Sub(a.at) < lookupWithin && (a.offset == offset || a.offset < 0 && a.willStart) {
			p.use, r.asked = use{group: a.group, from: offset}, slices.Delete(r.asked, i, i+1)
			break
		}
	}
	if p.use.committer != nil {
		p.use = use{}
	}
	p.use.from = min(p.use.from, offset)
}

// commit records a stored commit without a member id.
func (r *recent) commit(c *Conn, g group, offset int64) {
	isUsed := slices.ContainsFunc(r.positions, func(p *position) bool { return p.use.group == g && p.use.committer == nil })
	for _, p := range r.positions {
		switch {
		case p.isStale || offset > p.high:
		case p.use.group == g && p.use.committer == nil:
			p.use.from = offset
		case !isUsed && (p.use.group == 0 || p.use.group == g):
			p.use = use{group: g, committer: c, from: offset + 1}
		}
	}
}
