package fault

import (
	"slices"

	"weir/internal/report/findings"
)

// A Fetch names no group. If its connection names no known library either, it belongs to a group's member if both of
// these hold for each of its partitions:
//
//  1. A member with its client id and host, and without such a name, reads the partition. The member has not left, but
//     may be disconnected, because after a broker's restart it fetches before it sends a heartbeat.
//  2. No more connections of that client fetch the partition than there are such members. Another connection is another
//     reader: the default client id of kafka-go is the same in a whole process.

// NoteAssignment records the partitions that SyncGroup has given to a classic member. It keeps assigned.
func (s *Subscriptions) NoteAssignment(group, member string, assigned []findings.Partition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if m := s.groups[group][subscriberID{member: member}]; m != nil {
		m.assigned = assigned
	}
}

// NoteReads records the partitions that a connection fetches now, or none if it is closed. It keeps reads.
func (s *Subscriptions) NoteReads(c *Connection, reads []findings.Reader) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range c.reads {
		if s.readers[r]--; s.readers[r] == 0 {
			delete(s.readers, r)
		}
	}
	if s.readers == nil {
		s.readers = map[findings.Reader]int{}
	}
	for _, r := range reads {
		s.readers[r]++
	}
	c.reads = reads
}

// ReadsAsMember reports whether the first condition holds for what a connection fetches, and whether the second fails.
// A member that has just left still counts for the second.
func (s *Subscriptions) ReadsAsMember(c *Connection) (isMember, isAmbiguous bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(c.reads) == 0 {
		return false, false
	}
	members := s.membersLike(c.reads[0])
	isMember = true
	for _, r := range c.reads {
		n, isKnown := 0, false
		for _, m := range members {
			// All readers of a library that a join has revealed poll.
			isKnown = isKnown || slices.Contains(m.topics, r.Topic) && findings.IsKnownToPoll(m.client.Software)
			if m.reads(r.Partition) {
				n++
			}
		}
		isMember = isMember && (isKnown || n > 0)
		isAmbiguous = isAmbiguous || !isKnown && s.readers[r] > max(n, 1)
	}
	return isMember, isAmbiguous
}

// membersLike returns the members that can be a reader.
func (s *Subscriptions) membersLike(r findings.Reader) (all []*subscriber) {
	for _, members := range s.groups {
		for _, m := range members {
			if !m.isNamed && !m.hasLeft && m.counts(true) && findings.NewReader(m.client, r.Partition) == r {
				all = append(all, m)
			}
		}
	}
	return all
}

// reads goes by the subscription if the member is not a classic one.
func (m *subscriber) reads(at findings.Partition) bool {
	return slices.Contains(m.assigned, at) || m.joinedAt.IsZero() && slices.Contains(m.topics, at.Topic)
}
