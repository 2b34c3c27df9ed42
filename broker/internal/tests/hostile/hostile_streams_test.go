package hostile_test

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// streamsRequests returns such requests for the keys of streams groups.
func streamsRequests() map[int16]func() []kmsg.Request {
	none := func(r ...kmsg.Request) func() []kmsg.Request { return func() []kmsg.Request { return r } }
	names := func(n int) []string { return many(n, func(e *string, i int) { *e = fmt.Sprintf("%05x", i) }) }
	join := func(t ...kmsg.StreamsGroupHeartbeatRequestTopologySubtopology) kmsg.Request {
		return &kmsg.StreamsGroupHeartbeatRequest{Version: 1, Group: "streams", MemberID: "m", RebalanceTimeoutMillis: 60_000,
			ActiveTasks: []kmsg.TaskIDs{}, StandbyTasks: []kmsg.TaskIDs{}, WarmupTasks: []kmsg.TaskIDs{},
			Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: t}}
	}
	return map[int16]func() []kmsg.Request{
		88: none(
			join(kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{SubtopologyID: "0", SourceTopics: names(150e3)}),
			join(many(50e3, func(e *kmsg.StreamsGroupHeartbeatRequestTopologySubtopology, i int) {
				e.SubtopologyID, e.SourceTopics = fmt.Sprintf("%05x", i), []string{"wide"}
			})...),
		),
		89: none(&kmsg.StreamsGroupDescribeRequest{Version: 1, Groups: groupNames(200e3, "none")}),
		93: none(&kmsg.StreamsGroupTopologyDescriptionUpdateRequest{Group: "streams", MemberID: "m", TopologyDescription: kmsg.TopologyDescription{
			Subtopologies: many(90e3, func(e *kmsg.TopologyDescriptionSubtopology, i int) { e.SubtopologyID = fmt.Sprintf("%05x", i) }),
		}}),
	}
}
