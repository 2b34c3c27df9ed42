package stale

import "maps"

// assignment is what the leader of a classic group has assigned. A reset can change a topic's number of
// partitions, which clients would notice only at their periodic metadata refresh, minutes later.
type assignment struct {
	leader     member
	conn       *Conn            // on which the leader has joined
	partitions map[string]int32 // how many it has seen of each subscribed topic; nil until it has assigned them
	topics     []string
	isOld      bool             // the group's consumers are from before the last reset
	told       map[string]int32 // the number for which it has had to rejoin; an assignor may omit partitions
}

// Leads records that a member has become the leader of a classic group that subscribes to these topics.
func (t *Tracker) Leads(c *Conn, group, id string, topics []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	a := t.assignments[groupOf(group)]
	if a == nil {
		a = &assignment{}
		put(&t.assignments, groupOf(group), a)
	}
	a.leader, a.conn, a.topics, a.partitions = memberOf(group, id), c, topics, nil
}

// Assigned records the leader's assignment: for each topic, one more than its highest partition.
func (t *Tracker) Assigned(group, id string, partitions map[string]int32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if a := t.assignments[groupOf(group)]; a != nil && a.leader == memberOf(group, id) {
		a.partitions = partitions
		maps.DeleteFunc(a.told, func(topic string, n int32) bool { return partitions[topic] == n })
	}
}

// MustRejoin reports whether a member leads a group from before the reset, and has assigned another number of
// partitions than a topic has. Its client's next Fetch then reports MustRefresh. partitions returns 0 for a
// missing topic, whose consumers keep their partitions until it returns.
func (t *Tracker) MustRejoin(c *Conn, group, id string, partitions func(topic string) int32) (isOutdated bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	a := t.assignments[groupOf(group)]
	if a == nil || !a.isOld || a.partitions == nil || a.leader != memberOf(group, id) {
		return false
	}
	for _, topic := range a.topics {
		if n := partitions(topic); n > 0 && n != a.partitions[topic] && n != a.told[topic] {
			put(&a.told, topic, n)
			isOutdated = true
		}
	}
	if isOutdated {
		for other := range t.conns {
			if other.client == c.client {
				other.mustRefresh.Store(true)
			}
		}
	}
	return isOutdated
}

// MustRefresh reports once that a Fetch must fail, so that its client refreshes the metadata. Some clients
// assign partitions from their cache.
func (c *Conn) MustRefresh() bool { return c.mustRefresh.Load() && c.mustRefresh.Swap(false) }

// markAssignments forgets the groups whose leader has ended.
func (t *Tracker) markAssignments() {
	maps.DeleteFunc(t.assignments, func(_ group, a *assignment) bool {
		a.isOld, a.told = true, nil
		return !t.survivors[a.leader] && !a.conn.isOpen()
	})
}
