package fault

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/report/findings"
)

// maxSubscribers limits the consumers that Subscriptions remembers. Beyond it, those that are gone are
// forgotten.
const maxSubscribers = 10_000

// Subscriptions remembers which topics the consumers of each group want, because a coordinator forgets
// that with the member. It is safe for concurrent use, and its zero value is empty.
//
//  1. A consumer that is connected and has not left is expected in its group, also after an eviction or
//     a reset.
//  2. A consumer that is gone counts until a reset, or until a new consumer joins in its place.
type Subscriptions struct {
	mu     sync.Mutex
	groups map[string]map[subscriberID]*subscriber
	size   int
	// lookups has the latest Metadata requests that named a missing topic, oldest first.
	lookups []*lookup
	readers map[findings.Reader]int // the connections that have it in their reads
}

// Connection is a connection of a consumer.
type Connection struct {
	IsClosed atomic.Bool
	// These fields are guarded by Subscriptions.mu.
	group string            // of its last FindCoordinator
	reads []findings.Reader // see NoteReads
}

// subscriberID has a member id, or the connection of a consumer that assigns partitions manually.
type subscriberID struct {
	member string
	manual *Connection
}

type subscriber struct {
	client           findings.Client
	isNamed          bool
	topics           []string // sorted
	pattern          string
	assigned         []findings.Partition // of a classic member, since its last join
	lookups          []*lookup            // as of its last join
	joinedAt         time.Time            // of a classic member
	joinedOn, seenOn *Connection
	hasLeft          bool
	isRecent         bool // seen since the last reset, and not replaced
}

func (m *subscriber) isExpected() bool { return !m.hasLeft && !m.seenOn.IsClosed.Load() }

func (m *subscriber) counts(withGone bool) bool { return m.isExpected() || withGone && m.isRecent }

func (m *subscriber) addTopics(topics []string) {
	for _, topic := range topics {
		m.topics = append(m.topics, strings.Clone(topic))
	}
	slices.Sort(m.topics)
	m.topics = slices.Compact(m.topics)
}

// MemberRequest is what a request reveals about a group member. Its strings may alias the request.
type MemberRequest struct {
	Group, Member string
	Topics        []string // nil if unchanged
	Pattern       *string  // nil if unchanged
	Joins, Leaves bool
	Client        findings.Client
	IsNamed       bool      // its connections name a library that is known to poll
	At            time.Time // set only for a JoinGroup
}

// NoteMember records a join, heartbeat or departure.
func (s *Subscriptions) NoteMember(c *Connection, r MemberRequest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	m := s.groups[r.Group][subscriberID{member: r.Member}]
	if m == nil && r.Joins {
		former := s.replace(r.Group, c)
		if m = s.add(r.Group, subscriberID{member: strings.Clone(r.Member)}); m != nil && former != nil && !former.hasLeft {
			*m = *former
		}
	}
	if m == nil {
		return
	}
	before := *m
	if r.Joins {
		*m = subscriber{joinedOn: c, client: r.Client, isNamed: r.IsNamed}
	}
	m.seenOn, m.isRecent = c, true
	if m.hasLeft = m.hasLeft || r.Leaves; m.hasLeft {
		return
	}
	if r.Topics != nil {
		m.topics = nil
		m.addTopics(r.Topics)
	}
	if !r.At.IsZero() {
		m.lookups, m.joinedAt = s.lookupsOf(r, m.topics, before), r.At
	}
	if r.Pattern != nil {
		m.pattern = strings.Clone(*r.Pattern)
	}
}

// replace retires the consumers that a new member id replaces: the one that joined on the same
// connection, which it returns, or else those that are gone.
func (s *Subscriptions) replace(group string, c *Connection) *subscriber {
	for id, m := range s.groups[group] {
		if m.joinedOn == c {
			delete(s.groups[group], id)
			s.size--
			return m
		}
	}
	for _, m := range s.groups[group] {
		m.isRecent = m.isRecent && m.isExpected()
	}
	return nil
}

// NoteOffsetFetch records the topics for which a connection has fetched a group's offsets. A consumer
// that assigns partitions manually reveals nothing else before it commits.
func (s *Subscriptions) NoteOffsetFetch(c *Connection, group string, topics []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	m := s.groups[group][subscriberID{manual: c}]
	if m == nil {
		m = s.add(group, subscriberID{manual: c})
	}
	if m != nil {
		m.seenOn, m.isRecent = c, true
		m.addTopics(topics)
	}
}

// add returns nil if maxSubscribers consumers are connected.
func (s *Subscriptions) add(group string, id subscriberID) *subscriber {
	if s.size >= maxSubscribers {
		s.deleteFunc(func(m *subscriber) bool { return !m.isExpected() })
	}
	if s.size >= maxSubscribers {
		return nil
	}
	if s.groups == nil {
		s.groups = map[string]map[subscriberID]*subscriber{}
	}
	if s.groups[group] == nil {
		s.groups[strings.Clone(group)] = map[subscriberID]*subscriber{}
	}
	m := &subscriber{}
	s.groups[group][id] = m
	s.size++
	return m
}

func (s *Subscriptions) deleteFunc(del func(*subscriber) bool) {
	s.size = 0
	maps.DeleteFunc(s.groups, func(_ string, members map[subscriberID]*subscriber) bool {
		maps.DeleteFunc(members, func(_ subscriberID, m *subscriber) bool { return del(m) })
		s.size += len(members)
		return len(members) == 0
	})
}

// Reset retires the consumers that are gone. One that is only reconnecting counts again with its next
// heartbeat, which does not repeat its topics.
func (s *Subscriptions) Reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.deleteFunc(func(m *subscriber) bool {
		m.isRecent = false
		return m.hasLeft
	})
	s.lookups = slices.DeleteFunc(s.lookups, func(l *lookup) bool { return l.conn.IsClosed.Load() })
}

// Wanted is what the consumers of a group subscribe to.
type Wanted struct {
	Topics   []string
	Patterns []*regexp.Regexp
	// Manual has the topics of NoteOffsetFetch. It is empty if any member counts, because members and
	// tools fetch offsets too.
	Manual []string
	Client findings.Client // of any member
}

// Of returns what the expected consumers of a group want, and optionally those that are gone.
func (s *Subscriptions) Of(group string, withGone bool) (w Wanted) {
	s.mu.Lock()
	defer s.mu.Unlock()
	hasMembers := false
	for id, m := range s.groups[group] {
		switch {
		case !m.counts(withGone):
		case id.manual != nil:
			w.Manual = append(w.Manual, m.topics...)
		default:
			hasMembers, w.Client, w.Topics = true, m.client, append(w.Topics, m.topics...)
			if m.pattern == "" {
				continue
			}
			// The coordinator rejects an invalid pattern.
			if pattern, err := regexp.Compile("^(?:" + m.pattern + ")$"); err == nil {
				w.Patterns = append(w.Patterns, pattern)
			}
		}
	}
	if hasMembers {
		w.Manual = nil
	}
	return w
}
