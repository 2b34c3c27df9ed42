package fault

import (
	"maps"
	"slices"
	"strings"
	"time"

	"weir/internal/report/findings"
)

// librdkafka and franz-go omit missing topics from their JoinGroup. Only a Metadata request, which names
// no group, reveals their whole subscription. Default client ids are not unique, so a lookup belongs to a
// joining member only if all of this holds:
//
//  1. It has the member's client id and host, and names all of the member's topics.
//  2. Its connection is open, or was so within lookupGrace.
//  3. Its connection has asked for the coordinator of the member's group. Or it has asked for no
//     coordinator, and the member has exactly the topics that existed.
//  4. The member has had it since an earlier join. Or it is not superseded, and unless its connection has
//     asked for the coordinator, the member has not joined with the same topics before. Another member id on
//     the same connection counts as the same member, unless that has left.
//
// If members of two groups meet these conditions, it belongs to both, so that no wait succeeds by mistake.
type lookup struct {
	Lookup
	conn    *Connection
	at      time.Time
	missing map[string]time.Time // when the client saw that a topic exists, or zero
	// isSuperseded is set when the missing topics exist, and the client id asks only for the others. It was
	// then an admin client's or an earlier consumer's.
	isSuperseded bool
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
	if !q.Client.IsLibrdkafka() && !q.Client.IsFranzGo() {
		return
	}
	q.Topics = slices.Sorted(slices.Values(q.Topics))
	missing := slices.DeleteFunc(slices.Clone(q.Topics), exists)
	s.mu.Lock()
	defer s.mu.Unlock()
	var same *lookup
	for _, l := range s.lookups {
		if !isSameClient(l.Client, q.Client) || l.Creates != q.Creates {
			continue
		}
		l.isSuperseded = l.isSuperseded || l.isSupersededBy(q, exists)
		if !containsAll(q.Topics, l.Topics) || l.conn != c && !c.mayShareClient(l.conn) {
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
	same.isSuperseded = false
	for _, topic := range missing {
		same.missing[strings.Clone(topic)] = time.Time{}
	}
}

func (l *lookup) isSupersededBy(q Lookup, exists func(topic string) bool) bool {
	for topic := range l.missing {
		if !exists(topic) || slices.Contains(q.Topics, topic) {
			return false
		}
	}
	return containsAll(l.Topics, q.Topics)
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
func (s *Subscriptions) lookupsOf(r MemberRequest, topics []string, before subscriber) []*lookup {
	return slices.DeleteFunc(slices.Clone(s.lookups), func(l *lookup) bool {
		isNew := !slices.Contains(before.lookups, l)
		if !isSameClient(l.Client, r.Client) || !containsAll(l.Topics, topics) ||
			l.conn.IsClosed.Load() && r.At.Sub(l.at) > lookupGrace || l.isSuperseded && isNew {
			return true
		}
		if l.conn.group != "" {
			return l.conn.group != r.Group
		}
		isRejoin := !before.joinedAt.IsZero() && slices.Equal(before.topics, topics)
		return isNew && isRejoin || !containsAll(slices.Sorted(slices.Values(slices.AppendSeq(slices.Clone(topics), maps.Keys(l.missing)))), l.Topics)
	})
}

// Unnoticed is a topic that a member subscribes to, but has left out of its JoinGroup because it did not
// exist. It may still not exist.
type Unnoticed struct {
	Group, Topic string
	Client       findings.Client
}

// Unnoticed returns the unnoticed topics of the consumers that Of covers, in all groups if group is "".
func (s *Subscriptions) Unnoticed(group string, withGone bool, now time.Time) (all []Unnoticed) {
	s.mu.Lock()
	defer s.mu.Unlock()
	groups := s.groups
	if group != "" {
		groups = map[string]map[subscriberID]*subscriber{group: s.groups[group]}
	}
	for name, members := range groups {
		for _, m := range members {
			for _, l := range m.lookups {
				// It only consumes, so another client with its id has seen the topic, or its handler is busy.
				mustRejoin := l.Client.IsLibrdkafka() && !l.Creates
				for topic, seen := range l.missing {
					isDue := seen.IsZero() || now.Sub(seen) < lookupGrace || mustRejoin && m.joinedAt.Before(seen)
					if isDue && m.counts(withGone) && !slices.Contains(m.topics, topic) {
						all = append(all, Unnoticed{name, topic, l.Client})
					}
				}
			}
		}
	}
	return all
}
