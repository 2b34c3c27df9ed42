package differential

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type (
	streamsBeat     = *kmsg.StreamsGroupHeartbeatRequest
	subtopology     = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology
	streamsResponse = *kmsg.StreamsGroupHeartbeatResponse
)

// streamsMember is a member of a streams group, with the state that a client keeps.
type streamsMember struct {
	s        *session
	group    string
	id       string
	epoch    int32
	endpoint int32 // epoch of the endpoints that it knows
	topology []subtopology
	owned    [3][]kmsg.TaskIDs // active, standby and warmup tasks
}

// reading returns a subtopology that reads topics.
func (s *session) reading(id string, topics ...string) subtopology {
	x := subtopology{SubtopologyID: id}
	for _, name := range topics {
		x.SourceTopics = append(x.SourceTopics, s.topic(name))
	}
	return x
}

// internalTopic returns an internal topic of a topology.
func (s *session) internalTopic(name string) kmsg.TopicInfo {
	return kmsg.TopicInfo{Topic: s.topic(name), Configs: []kmsg.TopicInfoConfig{{Key: "cleanup.policy", Value: "compact"}}}
}

// streams returns the n-th member of a streams group, which has not joined yet.
func (s *session) streams(group string, n int, topology ...subtopology) *streamsMember {
	s.t.Helper()
	m := &streamsMember{s: s, group: s.topic(group), id: strings.Repeat(itoa(n), 22), topology: topology}
	for i := range m.owned {
		m.owned[i] = []kmsg.TaskIDs{}
	}
	return m
}

// heartbeat returns the member's next heartbeat.
func (m *streamsMember) heartbeat(changes ...func(r streamsBeat)) streamsBeat {
	r := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	r.Group, r.MemberID, r.MemberEpoch, r.EndpointInformationEpoch, r.ProcessID = m.group, m.id, m.epoch, m.endpoint, ptr("p"+m.id[:1])
	r.RebalanceTimeoutMillis, r.ActiveTasks, r.StandbyTasks, r.WarmupTasks = 10_000, m.owned[0], m.owned[1], m.owned[2]
	if m.epoch == 0 {
		r.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: m.topology}
	}
	for _, change := range changes {
		change(r)
	}
	return r
}

// take applies a response.
func (m *streamsMember) take(r streamsResponse) {
	m.epoch, m.endpoint = r.MemberEpoch, r.EndpointInformationEpoch
	for i, list := range [3][]kmsg.TaskIDs{r.ActiveTasks, r.StandbyTasks, r.WarmupTasks} {
		if list != nil {
			m.owned[i] = list
		}
	}
}

// settled sends heartbeats of all members until the group is stable. Coordinators learn about a new
// topic with a delay, and a member that joins before that gets its tasks with another epoch.
func (s *session) settled(members ...*streamsMember) {
	s.t.Helper()
	s.awaitMetadata()
	s.until(func() bool {
		for _, m := range members {
			r := s.quiet(1, m.heartbeat()).(streamsResponse)
			if r.ErrorCode != 0 {
				s.t.Fatalf("%s: heartbeat of %s: error code %d, %s", s.name, m.id, r.ErrorCode, or(r.ErrorMessage, ""))
			}
			m.take(r)
		}
		g := s.quiet(1, &kmsg.StreamsGroupDescribeRequest{Groups: []string{members[0].group}}).(*kmsg.StreamsGroupDescribeResponse).Groups[0]
		return g.State == "Stable" && len(g.Members) == len(members) && !slices.ContainsFunc(members, func(m *streamsMember) bool { return m.epoch != g.Epoch })
	})
}

// described returns a description of a topology with a node of each type.
func (m *streamsMember) described(epoch int32) *kmsg.StreamsGroupTopologyDescriptionUpdateRequest {
	q := kmsg.NewPtrStreamsGroupTopologyDescriptionUpdateRequest()
	q.Group, q.MemberID, q.TopologyEpoch = m.group, m.id, epoch
	q.TopologyDescription.Subtopologies = []kmsg.TopologyDescriptionSubtopology{{SubtopologyID: "0", Nodes: []kmsg.TopologyDescriptionNode{
		{Name: "source", NodeType: 1, SourceTopics: []string{"a"}, Successors: []string{"processor"}},
		{Name: "processor", NodeType: 2, Stores: []string{"store"}, Successors: []string{"sink"}},
		{Name: "sink", NodeType: 3, SinkTopic: ptr("b")},
	}}}
	return q
}

var streamsScripts = []script{
	{"invalid heartbeats of streams", 88, 0, 1, func(s *session, v int16) {
		s.create("a", 2)
		one := s.streams("g", 1, s.reading("0", "a"))
		s.coordinate(one.group)
		with := func(change func(r streamsBeat)) streamsBeat { return one.heartbeat(change) }
		s.ask("a blank group", v, with(func(r streamsBeat) { r.Group = " " }))
		s.ask("a blank member id", v, with(func(r streamsBeat) { r.MemberID = " " }))
		s.ask("an empty instance", v, with(func(r streamsBeat) { r.InstanceID = ptr("") }))
		s.ask("an empty rack", v, with(func(r streamsBeat) { r.RackID = ptr("") }))
		s.ask("no topology", v, with(func(r streamsBeat) { r.Topology = nil }))
		s.ask("no rebalance timeout", v, with(func(r streamsBeat) { r.RebalanceTimeoutMillis = -1 }))
		s.ask("no tasks at all", v, with(func(r streamsBeat) { r.ActiveTasks = nil }))
		s.ask("a joining member with tasks", v, with(func(r streamsBeat) { r.ActiveTasks = []kmsg.TaskIDs{{SubtopologyID: "0", Partitions: []int32{0}}} }))
		s.ask("an unknown group", v, with(func(r streamsBeat) { r.MemberEpoch, r.Topology = 1, nil }))
		s.ask("leaving an unknown group", v, with(func(r streamsBeat) { r.MemberEpoch, r.Topology = -1, nil }))
		s.ask("epoch -3", v, with(func(r streamsBeat) { r.MemberEpoch, r.Topology = -3, nil }))
		s.ask("a static member that leaves without an instance", v, with(func(r streamsBeat) { r.MemberEpoch, r.Topology = -2, nil }))
		s.ask("a regular expression", v, with(func(r streamsBeat) {
			r.Topology.Subtopologies = []subtopology{{SubtopologyID: "0", SourceTopicRegex: []string{"a.*"}}}
		}))
		s.ask("no sources", v, with(func(r streamsBeat) { r.Topology.Subtopologies = []subtopology{{SubtopologyID: "0"}} }))
		s.ask("an internal topic of Kafka", v, with(func(r streamsBeat) {
			r.Topology.Subtopologies = []subtopology{{SubtopologyID: "0", SourceTopics: []string{"__consumer_offsets"}}}
		}))
		s.ask("an invalid topic name", v, with(func(r streamsBeat) {
			r.Topology.Subtopologies = []subtopology{{SubtopologyID: "0", SourceTopics: []string{"a b"}}}
		}))
	}},
	{"missing topics of streams", 88, 0, 1, func(s *session, v int16) {
		endpoint := func(r streamsBeat) {
			r.UserEndpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "h", Port: 7}
		}
		lost := s.streams("g", 1, s.reading("0", "missing"))
		s.coordinate(lost.group)
		s.ask("with an endpoint", v, lost.heartbeat(endpoint))
		s.ask("the group after that", 1, &kmsg.StreamsGroupDescribeRequest{Groups: []string{lost.group}})
		s.ask("without an endpoint", v, lost.heartbeat())
		s.ask("a second member with an endpoint", v, s.streams("g", 2, s.reading("0", "missing")).heartbeat(endpoint))
		s.ask("the group", 1, &kmsg.StreamsGroupDescribeRequest{Groups: []string{lost.group}})
	}},
	{"heartbeats of streams", 88, 0, 1, func(s *session, v int16) {
		s.create("a", 2)
		one, two := s.streams("g", 1, s.reading("0", "a")), s.streams("g", 2, s.reading("0", "a"))
		s.coordinate(one.group)
		s.settled(one)
		s.ask("the same again", v, one.heartbeat())
		s.ask("an unknown member", v, two.heartbeat(func(r streamsBeat) { r.MemberEpoch, r.Topology = 1, nil }))
		s.ask("a later epoch", v, one.heartbeat(func(r streamsBeat) { r.MemberEpoch = 100 }))
		s.ask("an unknown task", v, one.heartbeat(func(r streamsBeat) { r.ActiveTasks = []kmsg.TaskIDs{{SubtopologyID: "0", Partitions: []int32{7}}} }))
		s.ask("an unknown subtopology", v, one.heartbeat(func(r streamsBeat) { r.ActiveTasks = []kmsg.TaskIDs{{SubtopologyID: "7", Partitions: []int32{0}}} }))
		s.ask("a topology of a member that has joined", v, one.heartbeat(func(r streamsBeat) { r.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{} }))
		s.ask("another topology", v, s.streams("g", 2, s.reading("1", "a")).heartbeat())
		s.settled(one, two)
		s.ask("with two members", v, one.heartbeat())
		s.ask("a shutdown", v, two.heartbeat(func(r streamsBeat) { r.ShutdownApplication = true }))
		s.ask("after a shutdown", v, one.heartbeat())
		noTopics := func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.SubscribedTopicNames = []string{} }
		leave := func(r streamsBeat) { r.MemberEpoch = -1 }
		s.ask("a consumer", 1, s.consumer("g", 3).heartbeat(noTopics))
		s.ask("a classic member", 9, joinGroup(one.group, "", 10_000, "consumer", "range"))
		s.ask("a classic member that has joined", 5, syncGroup(one.group, one.id, 1))
		s.ask("leaving", v, two.heartbeat(leave))
		s.ask("deleting the group", 2, &kmsg.DeleteGroupsRequest{Groups: []string{one.group}})
		s.ask("the last member leaves", v, one.heartbeat(leave))
		s.ask("a consumer after that", 1, s.consumer("g", 3).heartbeat(noTopics))
	}},
	{"describing streams groups", 89, 0, 1, func(s *session, v int16) {
		s.create("a", 2)
		one := s.streams("g", 1, s.reading("0", "a"))
		s.coordinate(one.group)
		s.settled(one)
		s.quiet(9, s.commit(s.topic("other"), "", -1, "a", 0))
		for _, with := range []bool{false, true} {
			r, ok := s.ask("several", v, &kmsg.StreamsGroupDescribeRequest{Groups: []string{one.group, s.topic("missing"), s.topic("other"), ""},
				IncludeAuthorizedOperations: with, IncludeTopologyDescription: with && v >= 1}).(*kmsg.StreamsGroupDescribeResponse)
			if ok { // Kafka lists them by the partitions of their coordinators
				slices.SortFunc(r.Groups, func(a, b kmsg.StreamsGroupDescribeResponseGroup) int { return strings.Compare(a.Group, b.Group) })
			}
		}
	}},
	{"descriptions of topologies", 93, 0, 0, func(s *session, v int16) {
		s.create("a", 2)
		one, stranger := s.streams("g", 1, s.reading("0", "a")), s.streams("g", 2)
		s.coordinate(one.group)
		s.awaitMetadata()
		s.ask("of an unknown group", v, one.described(0))
		first, again := s.ask("joining", 1, one.heartbeat()), s.ask("joining again", 1, one.heartbeat())
		if first == nil || again == nil {
			return
		}
		s.settled(one)
		s.ask("of a stranger", v, stranger.described(0))
		s.ask("of another epoch", v, one.described(7))
		q := one.described(0)
		q.MemberID = ""
		s.ask("of nobody", v, q)
		q = one.described(0)
		q.TopologyDescription.Subtopologies[0].Nodes[0].NodeType = 9
		s.ask("an unknown type of node", v, q)
		s.quiet(9, s.commit(s.topic("other"), "", -1, "a", 0))
		q = one.described(0)
		q.Group = s.topic("other")
		s.ask("of another group", v, q)
		s.ask("a right one", v, one.described(0))
		s.ask("described", 1, &kmsg.StreamsGroupDescribeRequest{Groups: []string{one.group}, IncludeTopologyDescription: true})
	}},
}
