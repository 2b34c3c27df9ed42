package brokertest

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/testkit/testwait"
	"weir/protocol"
)

// classicLeader is the only member of group g, and subscribes to topic a.
type classicLeader struct {
	plainConn
	id         string
	generation int32
}

func (c *classicLeader) assign(partitions ...int32) {
	c.t.Helper()
	q := classicJoin("g", "leader")
	q.MemberID, q.ProtocolType = c.id, "consumer"
	q.Protocols[0].Metadata = (&kmsg.ConsumerMemberMetadata{Topics: []string{"a"}}).AppendTo(nil)
	testwait.Condition(c.t, "the member has joined", func() bool {
		c.call(&kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
		r := c.call(q).(*kmsg.JoinGroupResponse)
		c.id, c.generation = r.MemberID, r.Generation
		return r.ErrorCode == 0
	})
	assignment := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "a", Partitions: partitions}}}
	c.call(&kmsg.SyncGroupRequest{Group: "g", MemberID: c.id, Generation: c.generation,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: c.id, MemberAssignment: assignment.AppendTo(nil)}}})
}

func (c *classicLeader) heartbeat() protocol.Code {
	q := &kmsg.HeartbeatRequest{Group: "g", MemberID: c.id, Generation: c.generation}
	return protocol.Code(c.call(q).(*kmsg.HeartbeatResponse).ErrorCode)
}

func (c *classicLeader) commit(partition int32) protocol.Code {
	q := &kmsg.OffsetCommitRequest{Version: 2, Group: "g", MemberID: c.id, Generation: c.generation, RetentionTimeMillis: -1,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "a", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: partition}}}}}
	return protocol.Code(c.call(q).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
}

func TestResetChangesTheNumberOfPartitions(t *testing.T) {
	t.Parallel()
	b := Start(t)
	kafka, leader, reader := Control(t, b), &classicLeader{plainConn: dialPlain(t, b)}, &fetcherByID{plainConn: dialPlain(t, b)}
	want := func(step string, got, want protocol.Code) {
		t.Helper()
		if got != want {
			t.Fatalf("%s: got %v, want %v", step, got, want)
		}
	}
	kafka.CreateTopic(Topic{Name: "a", Partitions: 3})
	leader.assign(0, 1)
	want("heartbeat before the first reset", leader.heartbeat(), protocol.None)
	want("commit before the first reset", leader.commit(3), protocol.UnknownTopicOrPartition)
	for _, partitions := range []int32{1, 3} {
		Reset(t, b)
		want("heartbeat without the topic", leader.heartbeat(), protocol.None)
		kafka.CreateTopic(Topic{Name: "a", Partitions: partitions})
		reader.lookUp("a")
		want("fetch", reader.fetch(0), protocol.None)
		for range 2 {
			want("heartbeat", leader.heartbeat(), protocol.RebalanceInProgress)
			want("commit of a removed partition", leader.commit(3), protocol.None)
			want("fetch before the assignment", reader.fetch(0), protocol.None)
			leader.assign(0, 1)
			fenced := *reader
			fenced.epoch--
			want("fetch with an old leader epoch", fenced.fetch(0), protocol.FencedLeaderEpoch)
			want("fetch after an assignment from old metadata", reader.fetch(0), protocol.NotLeaderOrFollower)
			want("fetch after a discarded response", reader.fetch(0), protocol.NotLeaderOrFollower)
			want("next fetch", reader.fetch(0), protocol.None)
		}
		want("heartbeat after the assignor has insisted", leader.heartbeat(), protocol.None)
	}
	Reset(t, b)
	kafka.CreateTopic(Topic{Name: "a", Partitions: 1})
	reader.lookUp("a")
	want("heartbeat", leader.heartbeat(), protocol.RebalanceInProgress)
	leader.assign(0)
	want("fetch after a correct assignment", reader.fetch(0), protocol.None)
	want("heartbeat after a correct assignment", leader.heartbeat(), protocol.None)
}

// KafkaJS ignores an assigned partition that its metadata lacks.
func TestMemberSeesAnAutoCreatedTopic(t *testing.T) {
	t.Parallel()
	b := Start(t)
	kafka, leader, namesake := Control(t, b), &classicLeader{plainConn: dialPlain(t, b)}, dialPlain(t, b)
	metadata := &kmsg.MetadataRequest{Version: 4, AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("a")}}}
	kafka.CreateTopic(Topic{Name: "a", Partitions: 2})
	leader.assign(0, 1)
	for _, c := range []struct {
		refreshes plainConn
		want      protocol.Code
	}{{leader.plainConn, protocol.None}, {namesake, protocol.RebalanceInProgress}} {
		Reset(t, b)
		leader.call(metadata)
		kafka.CreateTopic(Topic{Name: "a", Partitions: 2})
		c.refreshes.call(metadata)
		if got := leader.heartbeat(); got != c.want {
			t.Fatalf("the heartbeat got %v, want %v", got, c.want)
		}
	}
	leader.assign(0, 1)
	if got := leader.heartbeat(); got != protocol.None {
		t.Errorf("the heartbeat after the rebalance got %v", got)
	}
}

// aiokafka repeats ListOffsets at a former leader until it loses the connection.
func TestListOffsetsAtAFormerLeader(t *testing.T) {
	t.Parallel()
	b := StartCluster(t, 2).Broker(1)
	old := dialPlain(t, b)
	list := &kmsg.ListOffsetsRequest{Version: 3, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: "a", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -1}, {Partition: 1, Timestamp: -1}}}}}
	wantError := func(c plainConn) {
		t.Helper()
		c.call(&kmsg.CreateTopicsRequest{Version: 5, TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{{
			Topic: "a", NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1}}, {Partition: 1, Replicas: []int32{2}}},
		}}})
		testwait.Condition(t, "the request fails as in Kafka", func() bool {
			return protocol.Code(c.call(list).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[1].ErrorCode) == protocol.NotLeaderOrFollower
		})
	}
	wantError(old)
	Reset(t, b)
	wantError(dialPlain(t, b))
	old.send(list)
	if _, err := old.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the connection from before the reset is not closed: %v", err)
	}
}

// The group does not rebalance after the restart, so only its coordinator knows the assignment.
func TestRemovedPartitionAfterARestart(t *testing.T) {
	t.Parallel()
	data := Set("log.dirs", t.TempDir())
	b := Start(t, data)
	Control(t, b).CreateTopic(Topic{Name: "a", Partitions: 2})
	leader := &classicLeader{plainConn: dialPlain(t, b)}
	leader.assign(0, 1)
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	b = Start(t, data)
	leader.plainConn = dialPlain(t, b)
	testwait.Condition(t, "the coordinator has loaded the group", func() bool { return leader.commit(0) == protocol.None })
	Reset(t, b)
	kafka := Control(t, b)
	kafka.CreateTopic(Topic{Name: "a", Partitions: 1})
	if got := leader.commit(0); got != protocol.None { // with an offset, the group needs no Fetch for its position
		t.Fatal(got)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond) // the wait must not succeed
	defer cancel()
	if _, err := kafka.API.WaitPositions(ctx, "g", 1); err == nil {
		t.Error("the group has its positions, although it is about to rebalance")
	}
	if got := leader.heartbeat(); got != protocol.RebalanceInProgress {
		t.Fatalf("the heartbeat got %v", got)
	}
	leader.assign(0, 1)
	leader.send(&kmsg.ListOffsetsRequest{Version: 1, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: "a", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: 1, Timestamp: -1}}}}})
	if _, err := leader.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the connection of a client with old metadata is not closed: %v", err)
	}
}
