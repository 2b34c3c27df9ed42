package tools

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// streamer is a member of a streams group. franz-go has no such members.
type streamer struct {
	client *kgo.Client
	group  string
	epoch  int32
	tasks  []kmsg.TaskIDs
}

// stream starts a member of a streams group. Its program counts the records of a topic, and stores
// the counts in an internal topic. The member commits an offset as soon as it has its tasks. The
// result ends it.
func stream(t *testing.T, server, group, topic string) func() {
	t.Helper()
	m := &streamer{client: franz(t, server, kgo.ClientID("member")), group: group}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	for len(m.tasks) == 0 {
		if err := m.beat(ctx, topic); err != nil {
			t.Fatalf("a member of streams group %s: %v", group, err)
		}
		<-time.After(20 * time.Millisecond)
	}
	// the heartbeat confirms the tasks
	if err := first(m.beat(ctx, topic), m.commit(ctx, topic)); err != nil {
		t.Fatalf("a member of streams group %s: %v", group, err)
	}
	cancel()
	return func() {
		defer m.client.Close()
		m.epoch = -1
		if err := m.beat(context.Background(), topic); err != nil {
			t.Errorf("a member leaves streams group %s: %v", group, err)
		}
	}
}

// beat sends a heartbeat. An error that passes counts as a heartbeat without news.
func (m *streamer) beat(ctx context.Context, topic string) error {
	q := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	process := "process"
	q.Group = m.group
	q.MemberID = "member-1"
	q.MemberEpoch = m.epoch
	q.RebalanceTimeoutMillis = -1
	if m.epoch >= 0 {
		q.ActiveTasks = append([]kmsg.TaskIDs{}, m.tasks...)
		q.StandbyTasks = []kmsg.TaskIDs{}
		q.WarmupTasks = []kmsg.TaskIDs{}
	}
	if m.epoch == 0 {
		q.RebalanceTimeoutMillis = 60_000
		q.ProcessID = &process
		part := kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			SubtopologyID: "0", SourceTopics: []string{topic},
			StateChangelogTopics: []kmsg.TopicInfo{{Topic: m.group + "-counts-changelog"}},
		}
		q.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{part},
		}
	}
	coordinator := kadm.NewClient(m.client).FindGroupCoordinators(ctx, m.group)[m.group]
	if coordinator.Err != nil {
		return ctx.Err() // the broker creates the internal topic first
	}
	// kgo does not know that the request is for the coordinator
	response, err := m.client.Broker(int(coordinator.NodeID)).RetriableRequest(ctx, q)
	if err != nil {
		return err
	}
	r := response.(*kmsg.StreamsGroupHeartbeatResponse)
	switch code := protocol.Code(r.ErrorCode); code {
	case protocol.None:
	case protocol.CoordinatorLoadInProgress, protocol.CoordinatorNotAvailable, protocol.NotCoordinator:
		return ctx.Err()
	default:
		return code
	}
	m.epoch = r.MemberEpoch
	if r.ActiveTasks != nil {
		m.tasks = r.ActiveTasks
	}
	return nil
}

// commit commits the offset 1 of partition 0.
func (m *streamer) commit(ctx context.Context, topic string) error {
	topics, err := kadm.NewClient(m.client).ListTopics(ctx, topic)
	if err != nil {
		return err
	}
	q := kmsg.NewPtrOffsetCommitRequest()
	t := kmsg.NewOffsetCommitRequestTopic()
	p := kmsg.NewOffsetCommitRequestTopicPartition()
	q.Group = m.group
	q.MemberID = "member-1"
	q.Generation = m.epoch
	p.Offset = 1
	t.Topic, t.TopicID, t.Partitions = topic, topics[topic].ID, append(t.Partitions, p)
	q.Topics = append(q.Topics, t)
	r, err := q.RequestWith(ctx, m.client)
	if err != nil {
		return err
	}
	if code := protocol.Code(r.Topics[0].Partitions[0].ErrorCode); code != protocol.None {
		return code
	}
	return nil
}
