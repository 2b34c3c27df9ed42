package differential

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// sharer is a member of a share group, with the state that a client keeps.
type sharer struct {
	s         *session
	group, id string
	topics    []string
	epoch     int32 // of the member
	next      int32 // epoch of its next request for records
	assigned  bool
}

type (
	shareFetch = *kmsg.ShareFetchRequest
	shareAcks  = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch
)

// Types of acknowledgements.
const (
	accept int8 = 1 + iota
	release
	reject
	renew // since version 2
)

// sharer returns the n-th member of a share group, which has not joined yet.
func (s *session) sharer(group string, n int, topics ...string) *sharer {
	m := &sharer{s: s, group: s.topic(group), id: strings.Repeat(itoa(n), 22)}
	for _, name := range topics {
		m.topics = append(m.topics, s.topic(name))
	}
	return m
}

// heartbeat returns the member's next heartbeat.
func (m *sharer) heartbeat(changes ...func(q *kmsg.ShareGroupHeartbeatRequest)) *kmsg.ShareGroupHeartbeatRequest {
	q := kmsg.NewPtrShareGroupHeartbeatRequest()
	q.GroupID, q.MemberID, q.MemberEpoch, q.SubscribedTopicNames = m.group, m.id, m.epoch, m.topics
	for _, change := range changes {
		change(q)
	}
	return q
}

// shareFromStart creates a share group that begins with the first record of a topic with one
// partition. Another new group would begin at the end.
func (s *session) shareFromStart(group, name string) {
	s.t.Helper()
	s.coordinate(s.topic(group))
	s.until(func() bool { // the broker creates the topic of the share coordinator first
		r := s.quiet(0, alterShares(s.topic(group), s.topic(name), 0, 0)).(*kmsg.AlterShareGroupOffsetsResponse)
		return r.ErrorCode == 0 && r.Topics[0].Partitions[0].ErrorCode == 0
	})
}

// sharing sends heartbeats of all members until the group is stable and all have partitions.
func (s *session) sharing(members ...*sharer) {
	s.t.Helper()
	s.until(func() bool {
		ready := true
		for _, m := range members {
			r := s.quiet(1, m.heartbeat()).(*kmsg.ShareGroupHeartbeatResponse)
			if r.ErrorCode != 0 {
				s.t.Fatalf("%s: heartbeat of %s: error code %d, %s", s.name, m.id, r.ErrorCode, or(r.ErrorMessage, ""))
			}
			m.epoch = r.MemberEpoch
			m.assigned = m.assigned || r.Assignment != nil && len(r.Assignment.TopicPartitions) > 0
			ready = ready && m.assigned
		}
		g := s.quiet(1, &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{members[0].group}}).(*kmsg.ShareGroupDescribeResponse).Groups[0]
		return ready && g.GroupState == "Stable" && len(g.Members) == len(members) && !slices.ContainsFunc(members, func(m *sharer) bool { return m.epoch != g.GroupEpoch })
	})
}

// fetch returns the member's next request for records of partition 0 of the topic a.
func (m *sharer) fetch(changes ...func(q shareFetch)) shareFetch {
	q := m.s.shareFetch(m.group, "a")
	q.MemberID, q.ShareSessionEpoch, q.MinBytes, q.MaxWaitMillis = &m.id, m.next, 1, 200
	for _, change := range changes {
		change(q)
	}
	return q
}

// take asks for at most n records, and waits until there are some.
func (m *sharer) take(what string, version int16, n int32, changes ...func(q shareFetch)) {
	m.s.t.Helper()
	q := m.fetch(append(changes, func(q shareFetch) { q.MaxRecords, q.MaxWaitMillis = n, 10_000 })...)
	if r, ok := m.s.ask(what, version, q).(*kmsg.ShareFetchResponse); ok && r.ErrorCode == 0 {
		m.next++
	}
}

// acknowledge returns a ShareAcknowledge of the member for partition 0 of the topic a.
func (m *sharer) acknowledge(first, last int64, types ...int8) *kmsg.ShareAcknowledgeRequest {
	q := kmsg.NewPtrShareAcknowledgeRequest()
	q.GroupID, q.MemberID, q.ShareSessionEpoch = &m.group, &m.id, m.next
	q.Topics = []kmsg.ShareAcknowledgeRequestTopic{{TopicID: m.s.ids["a"], Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
		AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}},
	}}}}
	return q
}

// confirm sends a ShareAcknowledge, which continues the member's session unless it is refused.
func (m *sharer) confirm(what string, version int16, q *kmsg.ShareAcknowledgeRequest) {
	m.s.t.Helper()
	if r, ok := m.s.ask(what, version, q).(*kmsg.ShareAcknowledgeResponse); ok && r.ErrorCode == 0 {
		m.next++
	}
}

func alterShares(group, topic string, partition int32, offset int64) *kmsg.AlterShareGroupOffsetsRequest {
	return &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
		Topic: topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: partition, StartOffset: offset}},
	}}}
}

func describeShares(group string, topics ...string) *kmsg.DescribeShareGroupOffsetsRequest {
	g := kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: group}
	for _, name := range topics {
		g.Topics = append(g.Topics, kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: name, Partitions: []int32{0}})
	}
	return &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{g}}
}

func deleteShares(group string, topics ...string) *kmsg.DeleteShareGroupOffsetsRequest {
	q := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: group}
	for _, name := range topics {
		q.Topics = append(q.Topics, kmsg.DeleteShareGroupOffsetsRequestTopic{Topic: name})
	}
	return q
}

var shareScripts = []script{
	{"invalid heartbeats of share consumers", 76, 1, 1, func(s *session, v int16) {
		s.create("a", 2)
		one := s.sharer("g", 1, "a")
		s.coordinate(one.group)
		for _, c := range []struct {
			what   string
			change func(q *kmsg.ShareGroupHeartbeatRequest)
		}{
			{"an empty group", func(q *kmsg.ShareGroupHeartbeatRequest) { q.GroupID = "" }},
			{"a blank group", func(q *kmsg.ShareGroupHeartbeatRequest) { q.GroupID = " " }},
			{"an empty member id", func(q *kmsg.ShareGroupHeartbeatRequest) { q.MemberID = "" }},
			{"a blank member id", func(q *kmsg.ShareGroupHeartbeatRequest) { q.MemberID = " " }},
			{"a long member id", func(q *kmsg.ShareGroupHeartbeatRequest) { q.MemberID = strings.Repeat("1", 37) }},
			{"an empty rack", func(q *kmsg.ShareGroupHeartbeatRequest) { q.RackID = ptr("") }},
			{"no topics", func(q *kmsg.ShareGroupHeartbeatRequest) { q.SubscribedTopicNames = nil }},
			{"an empty list of topics", func(q *kmsg.ShareGroupHeartbeatRequest) { q.SubscribedTopicNames = []string{} }},
			{"an unknown group", func(q *kmsg.ShareGroupHeartbeatRequest) { q.MemberEpoch = 1 }},
			{"leaving an unknown group", func(q *kmsg.ShareGroupHeartbeatRequest) { q.MemberEpoch = -1 }},
			{"epoch -2", func(q *kmsg.ShareGroupHeartbeatRequest) { q.MemberEpoch = -2 }},
			{"epoch -3", func(q *kmsg.ShareGroupHeartbeatRequest) { q.MemberEpoch = -3 }},
		} {
			s.ask(c.what, v, one.heartbeat(c.change))
		}
	}},
	{"heartbeats of share consumers", 76, 1, 1, func(s *session, v int16) {
		s.create("a", 1)
		s.shareFromStart("g", "a")
		one, two := s.sharer("g", 1, "a"), s.sharer("g", 2, "a")
		s.sharing(one)
		s.ask("the same again", v, one.heartbeat())
		s.ask("without topics", v, one.heartbeat(func(q *kmsg.ShareGroupHeartbeatRequest) { q.SubscribedTopicNames = nil }))
		s.ask("an unknown member", v, two.heartbeat(func(q *kmsg.ShareGroupHeartbeatRequest) { q.MemberEpoch = 1 }))
		s.ask("an unknown member leaves", v, two.heartbeat(func(q *kmsg.ShareGroupHeartbeatRequest) { q.MemberEpoch = -1 }))
		s.ask("a later epoch", v, one.heartbeat(func(q *kmsg.ShareGroupHeartbeatRequest) { q.MemberEpoch = 100 }))
		s.ask("a consumer", 1, s.consumer("g", 3).heartbeat())
		s.ask("a classic member", 9, joinGroup(one.group, "", 10_000, "consumer", "range"))
		s.ask("a member of a streams group", 1, s.streams("g", 4, s.reading("0", "a")).heartbeat())
		s.ask("committing offsets", 9, s.commit(one.group, "", -1, "a", 0))
		s.sharing(one, two)
		s.ask("described", 1, &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{one.group}, IncludeAuthorizedOperations: true})
		s.ask("deleting the group", 2, &kmsg.DeleteGroupsRequest{Groups: []string{one.group}})
		for _, m := range []*sharer{one, two} {
			s.ask("leaving", v, m.heartbeat(func(q *kmsg.ShareGroupHeartbeatRequest) { q.MemberEpoch = -1 }))
		}
		s.ask("the empty group", 1, &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{one.group}})
		s.ask("deleting the empty group", 2, &kmsg.DeleteGroupsRequest{Groups: []string{one.group}})
	}},
	{"describing share groups", 77, 1, 1, func(s *session, v int16) {
		s.create("a", 1)
		s.shareFromStart("g", "a")
		s.sharing(s.sharer("g", 1, "a"))
		s.quiet(9, s.commit(s.topic("other"), "", -1, "a", 0))
		for _, group := range []string{s.topic("g"), s.topic("missing"), s.topic("other"), ""} {
			s.ask("the group "+strings.TrimPrefix(group, s.prefix), v, &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{group}, IncludeAuthorizedOperations: true})
		}
		s.ask("no group", v, &kmsg.ShareGroupDescribeRequest{})
	}},
	{"fetching for share groups", 78, 1, 2, func(s *session, v int16) {
		s.create("a", 1)
		s.fill("a", 0, 12)
		s.shareFromStart("g", "a")
		one, two := s.sharer("g", 1, "a"), s.sharer("g", 2, "a")
		s.sharing(one, two)
		refusedShareFetches(v, one)
		one.take("the first records", v, 4)
		two.take("the next records", v, 3)
		s.ask("a later session epoch", v, two.fetch(func(q shareFetch) { q.ShareSessionEpoch++ }))
		two.next = 0
		two.take("opening the session again", v, 2)
		one.take("with acknowledgements", v, 2, func(q shareFetch) {
			q.Topics[0].Partitions[0].AcknowledgementBatches = shareAcks{{FirstOffset: 0, LastOffset: 1, AcknowledgeTypes: []int8{accept}}, {FirstOffset: 3, LastOffset: 3, AcknowledgeTypes: []int8{reject}}}
		})
		one.take("with an acknowledgement of another member's record", v, 1, func(q shareFetch) {
			q.Topics[0].Partitions[0].AcknowledgementBatches = shareAcks{{FirstOffset: 4, LastOffset: 4, AcknowledgeTypes: []int8{accept}}}
		})
		one.confirm("releasing a record", v, one.acknowledge(2, 2, release))
		two.take("a released record", v, 1)
		if v >= 2 {
			renewing := func(q shareFetch) {
				q.IsRenewAck = true
				q.Topics[0].Partitions[0].AcknowledgementBatches = shareAcks{{FirstOffset: 2, LastOffset: 2, AcknowledgeTypes: []int8{renew}}}
			}
			s.ask("a renewal that asks for records", v, two.fetch(renewing))
			s.ask("a renewal", v, two.fetch(renewing, func(q shareFetch) { q.MaxBytes, q.MinBytes, q.MaxRecords, q.MaxWaitMillis = 0, 0, 0, 0 }))
			two.next++
		}
		s.ask("the end of a session", v, two.fetch(func(q shareFetch) { q.ShareSessionEpoch, q.Topics = -1, nil }))
		s.ask("after its end", v, two.fetch())
		// Kafka releases the records of a session after it has answered. The stored state shows
		// when.
		state := shareState{s: s, group: one.group, topic: s.ids["a"]}
		s.until(func() bool {
			stored := s.quiet(0, state.read(0)).(*kmsg.ReadShareGroupStateResponse).Topics[0].Partitions[0]
			return slices.ContainsFunc(stored.StateBatches, func(b kmsg.ReadShareGroupStateResponseTopicPartitionStateBatch) bool {
				return b.DeliveryState == 0 && b.FirstOffset <= 8 && b.LastOffset >= 8
			})
		})
		s.quiet(9, s.produce(9, "a", 0, batch{records: some(5), first: s.start}.encode()))
		one.take("the records of the ended session", v, 4)
		one.take("more records than asked for, which the member of the ended session had acquired together", v, 1)
		one.take("a new batch with more records than asked for", v, 2)
		s.ask("described", 1, describeShares(one.group, s.topic("a")))
	}},
	{"limits of bytes for share groups", 78, 1, 2, func(s *session, v int16) {
		s.create("a", 1)
		s.fill("a", 0, 4)
		s.shareFromStart("g", "a")
		one := s.sharer("g", 1, "a")
		s.sharing(one)
		one.take("at most a byte", v, 4, func(q shareFetch) { q.MaxBytes = 1 })
		less := func(what string, wait int32) {
			s.until(func() bool {
				q := one.fetch(func(q shareFetch) { q.MinBytes, q.MaxRecords, q.MaxWaitMillis = 1<<20, 1, wait })
				r, ok := s.ask(what, v, q).(*kmsg.ShareFetchResponse)
				one.next++
				// Kafka unlocks the partition after it has responded, so the next request can find it locked.
				wasLocked := s.name == "Kafka" && ok && r.ErrorCode == 0 && len(r.Topics) == 0
				if wasLocked {
					s.answers = s.answers[:len(s.answers)-1]
				}
				return !wasLocked
			})
		}
		less("too few bytes for a request that does not wait", 0)
		less("too few bytes until the end of the wait", 300)
	}},
	{"acknowledging for share groups", 79, 1, 2, func(s *session, v int16) {
		s.create("a", 1)
		s.fill("a", 0, 10)
		s.shareFromStart("g", "a")
		one, two := s.sharer("g", 1, "a"), s.sharer("g", 2, "a")
		s.sharing(one, two)
		s.ask("before the first records", v, one.acknowledge(0, 0, accept))
		one.next = 1
		s.ask("without a session", v, one.acknowledge(0, 0, accept))
		one.next = 0
		one.take("the first records", v, 4)
		two.take("the next records", v, 2)
		s.ask("a later epoch", v, &kmsg.ShareAcknowledgeRequest{GroupID: &one.group, MemberID: &one.id, ShareSessionEpoch: 7})
		s.ask("no group", v, &kmsg.ShareAcknowledgeRequest{MemberID: &one.id, ShareSessionEpoch: 1})
		s.ask("no member", v, &kmsg.ShareAcknowledgeRequest{GroupID: &one.group, ShareSessionEpoch: 1})
		for _, c := range []struct {
			what        string
			first, last int64
			types       []int8
		}{
			{"records of nobody", 7, 8, []int8{accept}},
			{"records of another member", 4, 4, []int8{accept}},
			{"more records than the member has", 0, 4, []int8{accept}},
			{"the last record before the first", 3, 0, []int8{accept}},
			{"a negative offset", -1, 0, []int8{accept}},
			{"no type", 0, 3, nil},
			{"too few types", 0, 3, []int8{accept, accept}},
			{"an unknown type", 0, 3, []int8{9}},
			{"a negative type", 0, 3, []int8{-1}},
			{"a renewal that is not announced", 0, 3, []int8{renew}},
		} {
			one.confirm(c.what, v, one.acknowledge(c.first, c.last, c.types...))
		}
		q := one.acknowledge(0, 3, accept)
		q.Topics[0].TopicID = noSuchID
		one.confirm("an unknown topic", v, q)
		q = one.acknowledge(0, 3, accept)
		q.Topics[0].Partitions[0].Partition = 7
		one.confirm("an unknown partition", v, q)
		one.confirm("one of each type", v, one.acknowledge(0, 3, accept, release, reject, 0))
		one.confirm("the same again", v, one.acknowledge(0, 3, accept))
		two.take("the released record", v, 1)
		s.ask("the end of a session", v, &kmsg.ShareAcknowledgeRequest{GroupID: &two.group, MemberID: &two.id, ShareSessionEpoch: -1})
		s.ask("after its end", v, two.acknowledge(4, 4, accept))
		s.ask("described", 1, describeShares(one.group, s.topic("a")))
	}},
	{"describing offsets of share groups", 90, 0, 1, func(s *session, v int16) {
		s.create("a", 1)
		s.fill("a", 0, 5)
		s.coordinate(s.topic("g"))
		s.ask("of an unknown group", v, describeShares(s.topic("g"), s.topic("a")))
		s.ask("of all topics of an unknown group", v, describeShares(s.topic("g")))
		s.shareFromStart("g", "a")
		s.ask("of all topics", v, describeShares(s.topic("g")))
		s.ask("of a topic", v, describeShares(s.topic("g"), s.topic("a")))
		s.ask("of an unknown topic", v, describeShares(s.topic("g"), s.topic("missing")))
		s.ask("of an empty name", v, describeShares("", s.topic("a")))
		q := describeShares(s.topic("g"), s.topic("a"))
		q.Groups[0].Topics[0].Partitions[0] = -1
		s.ask("of a negative partition", v, q)
		s.ask("of no group", v, &kmsg.DescribeShareGroupOffsetsRequest{})
	}},
	{"altering offsets of share groups", 91, 0, 0, func(s *session, v int16) {
		s.create("a", 1)
		s.fill("a", 0, 5)
		s.shareFromStart("g", "a")
		g, a := s.topic("g"), s.topic("a")
		s.ask("to the middle", v, alterShares(g, a, 0, 3))
		s.ask("described", 1, describeShares(g, a))
		s.ask("after the end", v, alterShares(g, a, 0, 100))
		s.ask("described again", 1, describeShares(g, a))
		s.ask("to a negative offset", v, alterShares(g, a, 0, -5))
		s.ask("of an unknown partition", v, alterShares(g, a, 7, 0))
		s.ask("of a negative partition", v, alterShares(g, a, -1, 0))
		s.ask("of an unknown topic", v, alterShares(g, s.topic("missing"), 0, 0))
		s.ask("of an empty name", v, alterShares("", a, 0, 0))
		s.ask("of no topic", v, &kmsg.AlterShareGroupOffsetsRequest{GroupID: g})
		s.quiet(9, s.commit(s.topic("other"), "", -1, "a", 0))
		s.ask("of another group", v, alterShares(s.topic("other"), a, 0, 0))
		s.sharing(s.sharer("g", 1, "a"))
		s.ask("of a group with a member", v, alterShares(g, a, 0, 0))
	}},
	{"deleting offsets of share groups", 92, 0, 0, func(s *session, v int16) {
		s.create("a", 1)
		s.create("b", 1)
		s.shareFromStart("g", "a")
		g, a := s.topic("g"), s.topic("a")
		s.ask("of an unknown group", v, deleteShares(s.topic("missing"), a))
		s.ask("of an empty name", v, deleteShares("", a))
		s.ask("of an unknown topic", v, deleteShares(g, s.topic("missing")))
		s.ask("of a topic without offsets", v, deleteShares(g, s.topic("b")))
		s.ask("of no topic", v, deleteShares(g))
		one := s.sharer("g", 1, "a")
		s.sharing(one)
		s.ask("of a group with a member", v, deleteShares(g, a))
		s.quiet(1, one.heartbeat(func(q *kmsg.ShareGroupHeartbeatRequest) { q.MemberEpoch = -1 }))
		s.ask("of a topic", v, deleteShares(g, a))
		s.ask("described", 1, describeShares(g, a))
		s.ask("again", v, deleteShares(g, a))
	}},
}

// refusedShareFetches sends requests that begin no session.
func refusedShareFetches(v int16, m *sharer) {
	m.s.t.Helper()
	for _, c := range []struct {
		what   string
		change func(q shareFetch)
	}{
		{"no group", func(q shareFetch) { q.GroupID = nil }},
		{"no member", func(q shareFetch) { q.MemberID = nil }},
		{"an empty member id", func(q shareFetch) { q.MemberID = ptr("") }},
		{"a long member id", func(q shareFetch) { q.MemberID = ptr(strings.Repeat("1", 37)) }},
		{"an unknown session", func(q shareFetch) { q.ShareSessionEpoch = 3 }},
		{"the end of an unknown session", func(q shareFetch) { q.ShareSessionEpoch = -1 }},
		{"acknowledgements in the first request", func(q shareFetch) {
			q.Topics[0].Partitions[0].AcknowledgementBatches = shareAcks{{LastOffset: 1, AcknowledgeTypes: []int8{accept}}}
		}},
	} {
		m.s.ask(c.what, v, m.fetch(c.change))
	}
	// These do begin a session. The next request begins another one in its place.
	m.s.ask("an unknown topic", v, m.fetch(func(q shareFetch) { q.Topics[0].TopicID = noSuchID }))
	m.s.ask("an unknown partition", v, m.fetch(func(q shareFetch) { q.Topics[0].Partitions[0].Partition = 7 }))
}
