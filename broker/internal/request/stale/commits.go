package stale

import (
	"hash/maphash"
	"slices"
	"time"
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

// retryWithin is how soon a client repeats a request that has failed.
const retryWithin = time.Second

type lastCommit struct {
	offset  int64
	stored  int64 // the generation in which one was last stored, or the member got the partition
	repeats bool  // the member commits periodically, even without progress
	doubts  int
	existed int64 // the generation in which it last committed the partition while that existed
	at      time.Time
	group   group
	client  string
	broker  int32
	isStale bool
}

// Commit is the commit of one partition.
type Commit struct {
	Group, Member string // Member is "" with manual assignment, and for administrators
	Partition
	Offset    int64
	Epoch     int32
	IsMissing bool // the partition does not exist
	// LacksGeneration means that an empty group accepts it from any member id.
	LacksGeneration bool
	At              time.Time
}

// startAt records that a member has asked for its group's offset, as it does when it gets a partition.
func (t *Tracker) startAt(key committer, offset int64) {
	delete(t.retrying, key.member) // it has finished its commits before it has rejoined
	last := t.commits[key]
	last.stored, last.offset, last.doubts = t.Generation(), max(offset, 0), 0
	putWithin(t.limit(), &t.commits, key, last)
}

// Committed records the offset of a group that a client has asked for, in a request that began in a generation.
// A reset removes all offsets, so one that an overlapping request has found belongs to the old log.
func (t *Tracker) Committed(c *Conn, group string, id Partition, offset, began int64, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h, isInterrupted := t.logs[id], t.Interrupts(began)
	if hasEnded := t.Generation()%2 == 0; isInterrupted && hasEnded && h != nil && offset > h.Unchanged {
		h.reader(c.client).unfetched = offset
		return
	}
	isRebalancing := t.survivors[c.member] && offset < 0 && now.Sub(c.joined) < lookupWithin
	t.recentOf(c, id).ask(asked{groupOf(group), offset, now, c.member, c.member != 0, isRebalancing, isInterrupted})
	if c.member != 0 {
		t.startAt(committer{c.member, id}, offset)
	}
	if h == nil || offset < 0 {
		return
	}
	r := h.reader(c.client)
	for _, p := range r.old {
		if p.conn == c || c.member != 0 {
			p.allowed = offset
		}
	}
	r.lookedUp = offset
}

// Evidence says why a commit is from before a reset. It completes "because".
type Evidence string

// The kinds of evidence.
const (
	None        Evidence = "" // the commit must be stored
	OldEpoch    Evidence = "its leader epoch is from before the reset"
	OldMember   Evidence = "the member was in the group before the reset, and has not read the new log that far"
	OldClient   Evidence = "its client id read the partition for this group before the reset, and has not read the new log that far"
	NoPartition Evidence = "the member is from before the reset, and the partition does not exist"
	Retried     Evidence = "it repeats a commit that failed before the reset"
	Redirected  Evidence = "it repeats a commit from before the reset at a new coordinator"
	Interrupted Evidence = "it overlapped a reset" // see Tracker.Interrupts
)

// Commit returns the evidence that a commit is stale. It must then succeed without being stored.
func (t *Tracker) Commit(c *Conn, x Commit) Evidence {
	t.mu.Lock()
	defer t.mu.Unlock()
	key := committer{memberOf(x.Group, x.Member), x.Partition}
	if x.Member != "" {
		t.noteReturn(c, x.Group, key.member)
	}
	last, hasCommitted := t.commits[key]
	evidence := t.judge(c, x, &last)
	if evidence == None && x.IsMissing && x.Member != "" {
		putWithin(t.limit(), &t.retrying, key.member, x.At)
	}
	if evidence == None {
		last.repeats = last.repeats || hasCommitted && last.stored == t.Generation() && last.offset == x.Offset
		last.stored, last.doubts = t.Generation(), 0
		if !x.IsMissing {
			last.existed = t.Generation()
		}
		if r := t.recent[readerKey{c.client, x.Partition}]; r != nil && x.Member == "" {
			r.commit(c, groupOf(x.Group), x.Offset)
		}
	}
	last.offset, last.at, last.group, last.client = x.Offset, x.At, groupOf(x.Group), c.client
	last.broker, last.isStale = c.broker, evidence != None
	putWithin(t.limit(), &t.commits, key, last)
	return evidence
}

func (t *Tracker) judge(c *Conn, x Commit, last *lastCommit) Evidence {
	h, m := t.logs[x.Partition], memberOf(x.Group, x.Member)
	if x.Epoch < t.epoch && (t.survivors[m] || x.Member != "" && t.isOld(c) || c.returned == groupOf(x.Group)) {
		// A member commits all of its partitions before it rejoins, and retries for minutes if one is missing.
		if x.IsMissing && last.existed < t.Generation() {
			return NoPartition
		}
		isRetry := last.repeats && x.Offset == last.offset && x.At.Sub(last.at) < retryWithin && x.At.Sub(t.retrying[m]) < retryWithin
		if isRetry && last.stored < t.Generation() && last.doubts == 0 { // the reset has restored the missing partition
			last.doubts++
			return Retried
		}
	}
	if h == nil || x.Offset <= h.Unchanged || x.Offset > h.OldEnd {
		return None
	}
	if x.Epoch < h.OldEpoch { // not the record's: sarama repeats the epoch that it has started with
		x.Epoch = -1
	}
	switch {
	case x.Epoch >= t.epoch:
		return None
	case x.Epoch > 0:
		return OldEpoch
	case !t.hadEpochZero: // 0 is also what programs send that set no epoch
		x.Epoch = -1
	}
	// The former coordinator has rejected it. Meanwhile, the member may have read the new log that far.
	if last.isStale && last.broker != c.broker && x.Offset == last.offset && x.At.Sub(last.at) < retryWithin {
		return Redirected
	}
	client, isKnown := t.clientOf(m) // a transaction's commit comes from the producer
	if !isKnown {
		client = c.client
	}
	r := h.reader(client)
	if evidence := t.findOldConsumer(c, x, r); evidence != None && h.isStale(c, x, r, last, t.Generation()) {
		return evidence
	}
	return None
}

// findOldConsumer returns the evidence that a commit's sender used the group before the reset. Any other
// sender may be an administrator, who can commit anything.
func (t *Tracker) findOldConsumer(c *Conn, x Commit, r *reader) Evidence {
	// When it learns that it was removed, aiokafka commits without a member id, and kcat without a generation.
	m := memberOf(x.Group, x.Member)
	if t.survivors[m] || c.returned == groupOf(x.Group) && (x.Member == "" || x.LacksGeneration && t.hasReturned(m)) {
		return OldMember
	}
	if x.Member == "" && r.groups[x.Group] { // a transaction of a client that sends no member id
		return OldClient
	}
	g := groupOf(x.Group)
	for _, p := range r.old {
		switch {
		case x.Member != "":
			if t.isOld(c) && p.before.group == g { // it has rejoined with a new member id
				return OldClient
			}
		case p.before.explains(c, g, x.Offset) && (t.isOld(c) || p.conn.isOpen()):
			return OldClient
		}
	}
	return None
}

// isStale judges the commit of a consumer from before the reset, whose epoch is -1 or 0.
func (h *history) isStale(c *Conn, x Commit, r *reader, last *lastCommit, generation int64) bool {
	delivered := r.delivered
	if len(r.old) == 0 { // it may fetch with another client id
		delivered = h.delivered
	}
	hasResumed := last.stored == generation
	isBehind := !hasResumed && x.Offset > last.offset // it had not committed this much of the old log
	isAtLeader := func(p *position) bool {            // otherwise its consumer has left it behind
		return len(r.current) == 0 || slices.ContainsFunc(r.current, func(now *position) bool { return now.conn.broker == p.conn.broker })
	}
	// A position that was already stale when the member last committed is a namesake's, or was left behind.
	mayBeOwn := func(p *position) bool {
		return p.isStale && x.Offset <= p.high && p.conn.isOpen() && p.fetched >= last.stored && isAtLeader(p)
	}
	switch own := c.positions[x.Partition]; {
	case x.Offset > delivered, x.Epoch == 0 && isBehind:
		return true
	case own != nil && isAtLeader(own):
		return own.isStale
	case hasResumed || !slices.ContainsFunc(r.old, mayBeOwn):
		return false
	}
	// One consumer with this client id reads the new log, and another one has not noticed the reset.
	last.doubts++
	return isBehind || last.repeats && x.Offset == last.offset && last.doubts <= maxDoubts
}
