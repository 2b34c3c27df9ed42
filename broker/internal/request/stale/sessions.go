package stale

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// session is a group member. It outlasts the member's removal by a reset, because a consumer that has not left
// its group may only be disconnected.
type session struct {
	client       string
	group        group
	conn         *Conn // of its last request
	timeout      time.Duration
	joined, seen int64     // the generations of its first join and of its last request
	missed       time.Time // the first reset since its last request
	hasLeft      bool
}

// membership has the generations in which a client id was first a member, and in which it last joined a group.
type membership struct{ since, joined int64 }

// Member records that a group member uses a connection, and whether it joins the group.
func (t *Tracker) Member(c *Conn, group, id string, joins bool, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	generation := t.Generation()
	c.member, c.returned = memberOf(group, id), 0
	if !joins {
		t.noteReturn(c, group, c.member)
	}
	s := t.sessions[c.member]
	if s == nil {
		s = &session{group: groupOf(group), joined: generation}
		if !joins { // the tracker has forgotten it at a reset, or has never seen its join
			s.joined = max(generation-1, 0)
		}
		putWithin(t.limit(), &t.sessions, c.member, s)
	}
	s.client, s.conn, s.seen, s.missed, s.hasLeft = c.client, c, generation, time.Time{}, false
	m, ok := t.memberships[c.client]
	if !ok {
		m.since = s.joined
	}
	if joins {
		c.joined, m.joined = now, generation
	}
	putWithin(t.limit(), &t.memberships, c.client, m)
}

// groupClient stands for the members of a group that have one client id.
type groupClient struct {
	group
	client string
}

// hasReturned reports whether a member id in use was removed before the last reset ended, or was never seen.
func (t *Tracker) hasReturned(m member) bool {
	s := t.sessions[m]
	return t.logs != nil && (s == nil || !t.survivors[m] && s.joined < t.Generation())
}

// noteReturn records the use of a member id, if it has returned.
func (t *Tracker) noteReturn(c *Conn, group string, m member) {
	if t.hasReturned(m) {
		c.returned = groupOf(group)
		putWithin(t.limit(), &t.returned, groupClient{c.returned, c.client}, true)
	}
}

// SessionTimeout sets the session timeout of the member that has just used a connection, unless it has one.
// With a negative one, the session ends with the member's removal.
func (t *Tracker) SessionTimeout(c *Conn, timeout time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s := t.sessions[c.member]; s != nil {
		s.timeout = cmp.Or(s.timeout, timeout)
	}
}

// Left records that a member has left its group.
func (t *Tracker) Left(group, id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s := t.sessions[memberOf(group, id)]; s != nil {
		s.hasLeft = true
	}
}

func (t *Tracker) clientOf(m member) (client string, isKnown bool) {
	if s := t.sessions[m]; s != nil {
		return s.client, true
	}
	return "", false
}

// wasMember reports whether a client id was a member of a group before the last reset.
func (t *Tracker) wasMember(client string) bool {
	m, ok := t.memberships[client]
	return ok && m.since < t.Generation()
}

// IsFromBeforeReset reports whether a connection, or a group member with its client id, has preceded the last reset.
func (t *Tracker) IsFromBeforeReset(c *Conn) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.isOld(c) || t.wasMember(c.client)
}

// awaitAbsent ends the sessions of removed members that have left or timed out, and finds the readers for which
// one of the others may reconnect. The timeout counts from the first reset that the member has missed.
func (t *Tracker) awaitAbsent(now time.Time) {
	for m, s := range t.sessions {
		if s.missed.IsZero() {
			s.missed = now
		}
		if !t.survivors[m] && (s.hasLeft || now.Sub(s.missed) > s.timeout) {
			delete(t.sessions, m)
		}
	}
	for key := range t.commits {
		if s, h := t.sessions[key.member], t.logs[key.Partition]; s != nil && h != nil && !s.conn.isOpen() {
			r := h.reader(s.client)
			r.absent = max(r.absent, s.seen+1)
		}
	}
}

// forgetEnded drops the state of the client ids that have no connection, position or session after a reset.
func (t *Tracker) forgetEnded(r *Reset) {
	t.returned = nil
	remains := map[string]bool{}
	for _, conns := range []map[*Conn]bool{t.open, t.conns} {
		for c := range conns {
			remains[c.client] = true
		}
	}
	for _, s := range t.sessions {
		remains[s.client] = true
	}
	maps.DeleteFunc(t.memberships, func(client string, _ membership) bool { return !remains[client] })
	maps.DeleteFunc(t.recent, func(key readerKey, _ *recent) bool { return !remains[key.client] })
	maps.DeleteFunc(t.commits, func(key committer, last lastCommit) bool {
		return t.sessions[key.member] == nil && !remains[last.client]
	})
	maps.DeleteFunc(t.faults, func(_ string, f faulted) bool { return f.at.Before(r.FaultsSince) })
	maps.DeleteFunc(t.retrying, func(_ member, at time.Time) bool { return r.At.Sub(at) > retryWithin })
}

// noteStart records a Fetch that is not stale. isNew is set for a connection's first one in the partition.
func (t *Tracker) noteStart(c *Conn, h *history, offset int64, isNew bool) {
	r := h.reader(c.client)
	switch isFirst := isNew && len(r.old)+len(r.current) == 0; {
	case offset < r.gap:
		r.gap = 0
	case isFirst && max(h.Unchanged, h.NewEnd) < offset && offset <= h.OldEnd && offset != r.lookedUp &&
		t.memberships[c.client].joined < t.Generation():
		r.gap = offset
	}
}

// Skip is a partition in which a consumer has continued at its position from before the last reset.
type Skip struct {
	Partition
	Client string // the consumer's client id
	Offset int64  // it has not received the records below this one
}

// Skipped returns the partitions in which a group has committed records that it never received because of the
// last reset, sorted. That happens if a member returns after its positions were forgotten. All of this must hold:
//
//  1. A member id from before the reset, which the reset had removed or a restart has forgotten, has been used since.
//  2. Its client id's first Fetch after the reset was at an offset of the old log, which it had not looked up.
//     The offset was beyond the fixtures, at whose end auto.offset.reset=latest would start too.
//  3. That Fetch preceded all joins of the client id, so no rebalance listener has chosen the offset.
//  4. That client id has committed at least that offset.
//  5. The client id has not fetched a lower offset since, and no administrator has set the group's offset.
//
// The tracker may be nil.
func (t *Tracker) Skipped(group string) (skips []Skip) {
	if !t.IsEnabled() {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.returned) == 0 {
		return nil
	}
	g, generation := groupOf(group), t.Generation()
	for key, last := range t.commits {
		client, isKnown := t.clientOf(key.member) // a transaction's commit comes from the producer
		if !isKnown {
			client = last.client
		}
		h := t.logs[key.Partition]
		if h == nil || last.group != g || last.stored != generation || !t.returned[groupClient{g, client}] {
			continue
		}
		set := t.commits[committer{memberOf(group, ""), key.Partition}]
		isSet := set.stored == generation && set.client != client
		if r := h.readers[client]; r != nil && r.gap > 0 && last.offset >= r.gap && !isSet {
			skips = append(skips, Skip{key.Partition, client, r.gap})
		}
	}
	slices.SortFunc(skips, func(a, b Skip) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Index, b.Index), cmp.Compare(a.Client, b.Client))
	})
	return slices.Compact(skips)
}
