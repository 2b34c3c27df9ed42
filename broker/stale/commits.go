package stale

import (
	"hash/maphash"
	"slices"
)

// member is a hash of a group id and a member id, because both can be long.
type member uint64

var seed = maphash.MakeSeed()

// memberOf ignores all but the uuid at the end of a classic member's id, which is all that its first join has.
func memberOf(group, id string) member {
	const uuidLength = 36
	return member(maphash.Comparable(seed, [2]string{group, id[max(len(id)-uuidLength, 0):]}))
}

type committer struct {
	member
	Partition
}

// maxDoubts is how many commits of a member that repeats them are dropped without proof.
const maxDoubts = 2

type lastCommit struct {
	offset  int64
	stored  int64 // the generation in which one was last stored, or the member got the partition
	repeats bool  // the member commits periodically, even without progress
	doubts  int
}

// Commit is the commit of one partition.
type Commit struct {
	Group, Member string // Member is "" with manual assignment, and for administrators
	Partition
	Offset int64
	Epoch  int32
}

// Member records that a group member uses a connection.
func (t *Tracker) Member(c *Conn, group, id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	c.member = memberOf(group, id)
	put(&t.clientOf, c.member, c.client)
}

// startAt records that a member has asked for its group's offset, as it does when it gets a partition.
func (t *Tracker) startAt(key committer, offset int64) {
	last, isKnown := t.commits[key]
	if !isKnown {
		last.stored = t.Generation()
	}
	last.offset = max(last.offset, offset)
	put(&t.commits, key, last)
}

// Commit reports whether a commit is stale, and must succeed without being stored.
func (t *Tracker) Commit(c *Conn, x Commit) (isStale bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	key := committer{memberOf(x.Group, x.Member), x.Partition}
	last, hasCommitted := t.commits[key]
	if h := t.logs[x.Partition]; h != nil && h.Unchanged < x.Offset && x.Offset <= h.OldEnd {
		client, isKnown := t.clientOf[key.member] // a transaction's commit comes from the producer
		if !isKnown {
			client = c.client
		}
		if x.Epoch < h.OldEpoch { // not the record's: sarama repeats the epoch that it has started with
			x.Epoch = -1
		}
		r := h.reader(client)
		isStale = t.isFromBefore(c, x, r, hasCommitted) && h.isStale(c, x, r, &last, t.Generation())
	}
	if !isStale {
		last.repeats = last.repeats || hasCommitted && last.stored == t.Generation() && last.offset == x.Offset
		last.stored, last.doubts = t.Generation(), 0
	}
	last.offset = x.Offset
	put(&t.commits, key, last)
	return isStale
}

// isFromBefore reports whether a commit comes from a consumer that was there before the reset. Without a
// member id it could be an administrator's, who may commit anything.
func (t *Tracker) isFromBefore(c *Conn, x Commit, r *reader, hasCommitted bool) bool {
	switch {
	case x.Member != "":
		return t.survivors[memberOf(x.Group, x.Member)] || t.isOld(c) && len(r.old) > 0
	case r.hasOnlyMembers() && !r.groups[x.Group]:
		return false
	case t.isOld(c) && (hasCommitted || x.Epoch > 0) && slices.ContainsFunc(r.old, func(p *position) bool { return p.conn.isOpen() }):
		return true
	}
	return slices.ContainsFunc(r.old, func(p *position) bool { return p.covers(x.Offset) && (t.isOld(c) || p.conn.isOpen()) })
}

// isStale judges the commit of a consumer from before the reset.
func (h *history) isStale(c *Conn, x Commit, r *reader, last *lastCommit, generation int64) bool {
	delivered := r.delivered
	if len(r.old) == 0 { // it may fetch with another client id
		delivered = h.delivered
	}
	hasResumed := last.stored == generation
	isBehind := !hasResumed && x.Offset > last.offset // it had not committed this much of the old log
	// A position that was already stale when the member last committed is a namesake's, or was left behind.
	mayBeOwn := func(p *position) bool {
		return p.isStale && x.Offset <= p.high && p.conn.isOpen() && p.fetched >= last.stored
	}
	switch own := c.positions[x.Partition]; {
	case x.Offset > delivered:
		return true
	case x.Epoch > 0 && h.NewEpoch > 0:
		return x.Epoch < h.NewEpoch
	case x.Epoch == 0 && h.NewEpoch == 1 && isBehind: // 0 is also what programs send that set no epoch
		return true
	case own != nil:
		return own.isStale
	case hasResumed || !slices.ContainsFunc(r.old, mayBeOwn):
		return false
	}
	// One consumer with this client id reads the new log, and another one has not noticed the reset.
	last.doubts++
	return isBehind || last.repeats && x.Offset == last.offset && last.doubts <= maxDoubts
}
