package fault

import (
	"slices"

	"weir/internal/report/findings"
)

// A Fetch names no group. If its connection names no known library either, it belongs to a group's member if both of
// these hold for each of its partitions:
//
//  1. An expected member with its client id and host, and without such a name, subscribes to the topic.
//  2. No more connections of that client read the partition than there are such groups. A group gives a partition to one
//     member, so another connection is another reader. The default client id of kafka-go is the same in a whole process.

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
	isMember = len(c.reads) > 0
	groups, isKnown := 0, false
	for i, r := range c.reads {
		if i == 0 || r.Topic != c.reads[i-1].Topic {
			groups, isKnown = s.groupsOf(r)
		}
		isMember = isMember && groups > 0
		isAmbiguous = isAmbiguous || !isKnown && s.readers[r] > max(groups, 1)
	}
	return isMember, isAmbiguous
}

// groupsOf counts the groups in which a reader can be a member. isKnown is set if a member's join has revealed a library
// all of whose readers poll.
func (s *Subscriptions) groupsOf(r findings.Reader) (n int, isKnown bool) {
	for _, members := range s.groups {
		for _, m := range members {
			isSameClient := !m.isNamed && findings.NewReader(m.client, r.Partition) == r
			if isSameClient && m.isExpected() && slices.Contains(m.topics, r.Topic) {
				n, isKnown = n+1, isKnown || findings.IsKnownToPoll(m.client.Software)
				break
			}
		}
	}
	return n, isKnown
}
