package stale

import (
	"iter"
	"maps"
)

// assignment is what the leader of a classic group has assigned. A reset can change a topic's number of
// partitions, which clients would notice only at their periodic metadata refresh, minutes later.
type assignment struct {
	leader      member
	conn        *Conn            // on which the leader has joined; nil if that was before the tracker began
	partitions  map[string]int32 // how many it has seen of each subscribed topic; nil until it has assigned them
	topics      []string
	isOld       bool               // the group's consumers are from before the last reset
	rejoins     map[string]rejoins // by topic
	told        map[string]told    // by topic, since the leader has joined
	isRejoining bool
	hasAssigned bool // since the leader has joined
}

// told is the lowest number of partitions that a member's client id has got in a Metadata response.
type told struct {
	partitions int32
	conn       any // only a response on the same connection is known to correct it, because clients share ids
}

// maxRejoins limits the rebalances for one number of partitions, because an assignor may omit some on purpose,
// and franz-go never forgets a partition.
const maxRejoins = 2

// refreshErrors is the number of failed requests on a connection that make its client refresh the metadata. aiokafka
// discards the response to a Fetch that it has sent before it got its assignment.
const refreshErrors = 2

type rejoins struct{ partitions, times int32 }

// Leads records that a member has become the leader of a classic group that subscribes to these topics.
func (t *Tracker) Leads(c *Conn, group, id string, topics []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	a := t.assignments[groupOf(group)]
	if a == nil {
		a = &assignment{}
		putWithin(t.limit(), &t.assignments, groupOf(group), a)
	}
	a.leader, a.conn, a.topics, a.partitions, a.told = memberOf(group, id), c, topics, nil, nil
	a.hasAssigned = false
	if t.wasMember(c.client) { // a removed member joins with a new id
		a.isOld = true
	}
}

// Assigned records the leader's assignment: for each topic, one more than its highest partition. If the leader
// has had to rejoin and is still wrong, it assigns from cached metadata, so its client's next Fetches must fail.
// KafkaJS can send several assignments for one generation, of which the coordinator uses the first.
func (t *Tracker) Assigned(c *Conn, group, id string, partitions map[string]int32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	a := t.assignments[groupOf(group)]
	if a == nil || a.leader != memberOf(group, id) || a.hasAssigned {
		return
	}
	maps.DeleteFunc(a.rejoins, func(topic string, r rejoins) bool { return partitions[topic] == r.partitions })
	if a.isRejoining && len(a.rejoins) > 0 {
		for other := range t.openConns(c.client) {
			other.mustRefresh.Store(refreshErrors)
		}
	}
	a.partitions, a.isRejoining, a.hasAssigned = partitions, false, true
}

// Told records a Metadata response on a connection, which may be any comparable value. partitions returns 0 for a
// topic that the response does not describe. KafkaJS ignores assigned partitions that its metadata lacks.
func (t *Tracker) Told(client string, conn any, partitions func(topic string) int32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.wasMember(client) {
		return
	}
	for _, s := range t.sessions {
		a := t.assignments[s.group]
		if s.client != client || s.hasLeft || a == nil || !a.isOld {
			continue
		}
		for _, topic := range a.topics {
			n := partitions(topic)
			if n > 0 && n != a.rejoins[topic].partitions {
				delete(a.rejoins, topic) // if the topic returns to that number, the leader has a new reason to be wrong
			}
			if was, ok := a.told[topic]; n > 0 && (!ok || n <= was.partitions || conn == was.conn) {
				put(&a.told, topic, told{n, conn})
			}
		}
	}
}

// MustRejoin reports whether a member leads a group from before the reset, and has assigned another number of
// partitions than a topic has, or a member knows fewer. partitions returns 0 for a missing topic, whose consumers
// keep their partitions until it returns.
func (t *Tracker) MustRejoin(group, id string, partitions func(topic string) int32) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	a := t.assignments[groupOf(group)]
	if a == nil || !a.isOld || a.leader != memberOf(group, id) {
		return false
	}
	mustRejoin := false
	for topic, r := range a.outdated(partitions) {
		if !a.isRejoining || r.times == 0 { // several heartbeats can precede one rebalance
			r.times++
		}
		put(&a.rejoins, topic, r)
		mustRejoin = true
	}
	a.isRejoining = a.isRejoining || mustRejoin
	return a.isRejoining // until it has, because a response can be lost
}

// WillRebalance reports whether MustRejoin is about to make a group rebalance, or has just done so.
func (t *Tracker) WillRebalance(group string, partitions func(topic string) int32) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	a := t.assignments[groupOf(group)]
	if a == nil || !a.isOld {
		return false
	}
	for range a.outdated(partitions) {
		return true
	}
	return a.isRejoining
}

// outdated iterates over the topics for which the leader must rejoin.
func (a *assignment) outdated(partitions func(topic string) int32) iter.Seq2[string, rejoins] {
	return func(yield func(string, rejoins) bool) {
		for _, topic := range a.topics {
			n, r := partitions(topic), a.rejoins[topic]
			if r.partitions != n {
				r = rejoins{partitions: n}
			}
			seen, isTold := a.told[topic]
			isWrong := n != a.partitions[topic] || isTold && seen.partitions < n
			if a.partitions != nil && n > 0 && isWrong && r.times < maxRejoins && !yield(topic, r) {
				return
			}
		}
	}
}

// MustRefresh reports whether a Fetch or ListOffsets must fail, so that its client refreshes the metadata.
// A request may get true only once.
func (c *Conn) MustRefresh() bool { return c.mustRefresh.Load() > 0 && c.mustRefresh.Add(-1) >= 0 }

// Assignment is the assignment of a stable classic group at a reset.
type Assignment struct {
	Group, Leader string
	Topics        []string
	Partitions    map[string]int32 // as for Tracker.Assigned
}

// markAssignments adds the groups that have not rebalanced since the process started, and forgets those whose
// leader has ended.
func (t *Tracker) markAssignments(stable []Assignment) {
	for _, x := range stable {
		if a := t.assignments[groupOf(x.Group)]; a == nil {
			putWithin(t.limit(), &t.assignments, groupOf(x.Group), &assignment{leader: memberOf(x.Group, x.Leader), topics: x.Topics, partitions: x.Partitions})
		} else if a.partitions == nil { // a restart has undone a rebalance, but not the metadata that has caused it
			a.partitions = map[string]int32{}
		}
	}
	maps.DeleteFunc(t.assignments, func(_ group, a *assignment) bool {
		a.isOld = true
		return !t.survivors[a.leader] && (a.conn == nil || !a.conn.isOpen())
	})
}
