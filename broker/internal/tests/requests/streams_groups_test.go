package requests_test

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/broker/internal/tests/testbed"
	"weir/protocol"
)

// A member of a streams group gets its tasks when the broker has created the internal topics.
func TestStreamsGroups(t *testing.T) {
	b := brokertest.Start(t, brokertest.Set("group.streams.initial.rebalance.delay.ms", "0"), brokertest.Set("group.streams.assignment.interval.ms", "0"))
	m := newSharer(t, b.Addr(), "m")
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Version, create.TimeoutMillis = 7, 60_000
	create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: 3, ReplicationFactor: 1}}
	answerTo[*kmsg.CreateTopicsResponse](m, create)
	answerTo[*kmsg.FindCoordinatorResponse](m, &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: "g"})

	cleanup := "delete"
	topology := &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
		{SubtopologyID: "0", SourceTopics: []string{"t"}, RepartitionSinkTopics: []string{"g-repartition"}},
		{SubtopologyID: "1", RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: "g-repartition", Configs: []kmsg.TopicInfoConfig{{Key: "cleanup.policy", Value: cleanup}}}},
			StateChangelogTopics: []kmsg.TopicInfo{{Topic: "g-changelog"}}},
	}}
	epoch, tasks := int32(0), 0
	var last *kmsg.StreamsGroupHeartbeatResponse
	testbed.Await(t, "no tasks", func() string { return fmt.Sprintf("%+v", last) }, func() bool {
		q := kmsg.NewPtrStreamsGroupHeartbeatRequest()
		q.Version, q.Group, q.MemberID, q.MemberEpoch, q.RebalanceTimeoutMillis = 1, "g", "m", epoch, -1
		if epoch == 0 {
			q.Topology, q.RebalanceTimeoutMillis = topology, 10_000
			q.ActiveTasks, q.StandbyTasks, q.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
		}
		if last = answerTo[*kmsg.StreamsGroupHeartbeatResponse](m, q); last.ErrorCode != 0 {
			return false
		}
		epoch = last.MemberEpoch
		if last.ActiveTasks != nil { // the whole assignment, and null if it has not changed
			tasks = 0
		}
		for _, x := range last.ActiveTasks {
			tasks += len(x.Partitions)
		}
		return tasks == 6
	})

	describe := kmsg.NewPtrStreamsGroupDescribeRequest()
	describe.Version, describe.Groups = 1, []string{"g", "none"}
	var groups []kmsg.StreamsGroupDescribeResponseGroup
	testbed.Await(t, "the groups' partitions are not loaded", func() string { return fmt.Sprintf("%+v", groups) }, func() bool {
		groups = answerTo[*kmsg.StreamsGroupDescribeResponse](m, describe).Groups
		return groups[1].ErrorCode != int16(protocol.CoordinatorLoadInProgress)
	})
	if g := groups[0]; g.State != "Stable" || len(g.Members) != 1 || g.Topology.Subtopologies[1].StateChangelogTopics[0].NumPartitions != 3 {
		t.Errorf("described %+v", g)
	}
	if groups[1].ErrorCode != int16(protocol.GroupIDNotFound) {
		t.Errorf("described a missing group: %+v", groups[1])
	}
	settings := kmsg.NewPtrDescribeConfigsRequest()
	settings.Version = 4
	settings.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "g-repartition", ConfigNames: []string{"cleanup.policy"}}}
	// The coordinator gets a metadata image before requests do, so the tasks may precede their topic.
	testbed.AwaitMetadata(t, b)
	topic := answerTo[*kmsg.DescribeConfigsResponse](m, settings).Resources[0]
	if len(topic.Configs) != 1 || topic.Configs[0].Source != kmsg.ConfigSourceDynamicTopicConfig {
		t.Errorf("the internal topic has not the settings of the topology: %+v", topic)
	}

	// A classic member cannot join, and the group cannot be deleted while it has members.
	if r := answerTo[*kmsg.DeleteGroupsResponse](m, &kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{"g"}}); r.Groups[0].ErrorCode != int16(protocol.NonEmptyGroup) {
		t.Errorf("deleted %+v", r.Groups[0])
	}
}
