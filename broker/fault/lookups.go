package fault

import (
	"maps"
	"slices"
	"strings"
	"time"

	"weir/internal/findings"
)

// librdkafka and franz-go omit missing topics from their JoinGroup. Only a Metadata request, which names
// no group, reveals their whole subscription. Default client ids are not unique, so a lookup belongs to a
// joining member only if all of this holds:
//
//  1. It has the member's client id and host, and names all of the member's topics.
//  2. Its connection is open, or was so within lookupGrace.
//  3. Its connection has asked for the coordinator of the member's group. Or it has asked for no
//     coordinator, and the member has exactly the topics that existed.
//
// If members of two groups meet these conditions, it belongs to both, so that no wait succeeds by mistake.
type lookup struct {
	Lookup
	conn    *Connection
	at      time.Time
	missing map[string]time.Time // when the client saw that a topic exists, or zero
}

const (
	// lookupGrace is the time that a client gets to rejoin after it has seen a new topic. If it does not,
	// the topic is one that it produces to.
	lookupGrace = 5 * time.Second
	maxLookups  = 256
	// MaxLookupTopics limits the topics of a Lookup.
	MaxLookupTopics = 256
)

// Lookup is a Metadata request. Its topics may alias the request.
type Lookup struct {
	Client  findings.Client
	Creates bool // tells librdkafka's producers from its consumers
	Topics  []string
}

func isSameClient(a, b findings.Client) bool { return a.ID == b.ID && a.Host == b.Host }

func containsAll(sorted, names []string) bool {
	return !slices.ContainsFunc(names, func(name string) bool {
		_, ok := slices.BinarySearch(sorted, name)
		return !ok
	})
}

// NoteLookup records which of the topics that a client has asked for do not exist.
func (s *Subscriptions) NoteLookup(c *Connection, q Lookup, exists func(topic string) bool, now time.Time) {
	q.Topics = slices.Sorted(slices.Values(q.Topics))
	missing := slices.DeleteFunc(slices.Clone(q.Topics), exists)
	s.mu.Lock()
	defer s.mu.Unlock()
	var same *lookup
	for _, l := range s.lookups {
		if !isSameClient(l.Client, q.Client) || l.Creates != q.Creates || !containsAll(q.Topics, l.Topics) ||
			l.conn != c && !c.mayShareClient(l.conn) {
			continue
		}
		for topic, seen := range l.missing {
			if seen.IsZero() && exists(topic) {
				l.missing[topic] = now
			}
		}
		if len(l.Topics) == len(q.Topics) {
			same, l.at = l, now
		}
	}
	if len(missing) == 0 {
		return
	}
	if same == nil {
		for i := range q.Topics {
			q.Topics[i] = strings.Clone(q.Topics[i])
		}
		same = &lookup{Lookup: q, at: now, missing: map[string]time.Time{}}
		s.lookups = append(s.lookups[max(len(s.lookups)+1-maxLookups, 0):], same)
	}
	if same.conn == nil || same.conn.IsClosed.Load() || c.group != "" {
		same.conn = c
	}
	for _, topic := range missing {
		same.missing[strings.Clone(topic)] = time.Time{}
	}
}

func (c *Connection) mayShareClient(other *Connection) bool {
	return c.group == "" || other.group == "" || c.group == other.group
}

// NoteCoordinatorLookup records that a connection has asked for the coordinator of a group.
func (s *Subscriptions) NoteCoordinatorLookup(c *Connection, group string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.group = strings.Clone(group)
}

// lookupsOf returns the lookups that belong to a member which joins with these sorted topics.
func (s *Subscriptions) lookupsOf(r MemberRequest, topics []string) []*lookup {
	return slices.DeleteFunc(slices.Clone(s.lookups), func(l *lookup) bool {
		if !isSameClient(l.Client, r.Client) || !containsAll(l.Topics, topics) ||
			l.conn.IsClosed.Load() && r.At.Sub(l.at) > lookupGrace {
			return true
		}
		if l.conn.group != "" {
			return l.conn.group != r.Group
		}
		return !containsAll(slices.Sorted(slices.Values(slices.AppendSeq(slices.Clone(topics), maps.Keys(l.missing)))), l.Topics)
	})
}

// Unnoticed is a topic that a member subscribes to, but has left out of its JoinGroup because it did not
// exist. It may still not exist.
type Unnoticed struct {
	Group, Topic string
	Client       findings.Client
}

// Unnoticed returns the unnoticed topics of the expected consumers in a group, or in all if group is "".
func (s *Subscriptions) Unnoticed(group string, now time.Time) (all []Unnoticed) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, members := range s.groups {
		for _, m := range members {
			if group != "" && name != group {
				break
			}
			for _, l := range m.lookups {
				for topic, seen := range l.missing {
					if m.isExpected() && !slices.Contains(m.topics, topic) && (seen.IsZero() || now.Sub(seen) < lookupGrace) {
						all = append(all, Unnoticed{name, topic, l.Client})
					}
				}
			}
		}
	}
	return all
}
