package requests_test

import (
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/brokertest"
	"weir/broker/internal/tests/testbed"
	"weir/protocol"
	"weir/protocol/record"
)

// sharer is a member of the share group "g", on a connection of its own.
type sharer struct {
	t     *testing.T
	nc    net.Conn
	id    string
	epoch int32 // of the member
	next  int32 // epoch of the share session
	topic protocol.UUID
}

func newSharer(t *testing.T, addr, id string) *sharer {
	t.Helper()
	nc, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	_ = nc.SetDeadline(time.Now().Add(2 * testbed.Patience))
	return &sharer{t: t, nc: nc, id: id}
}

// answerTo sends a request on the connection of a member.
func answerTo[R kmsg.Response](m *sharer, q kmsg.Request) R {
	m.t.Helper()
	r, err := testbed.Exchange(m.nc, q, 1)
	if err != nil {
		m.t.Fatalf("%T: %v", q, err)
	}
	return r.(R)
}

// join sends heartbeats until the member has a partition.
func (m *sharer) join() {
	m.t.Helper()
	// FindCoordinator also creates the coordinator's topic.
	find := &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: "g"}
	answerTo[*kmsg.FindCoordinatorResponse](m, find)
	var last *kmsg.ShareGroupHeartbeatResponse
	testbed.Await(m.t, "no assignment", func() string { return fmt.Sprintf("%+v", last) }, func() bool {
		q := kmsg.NewPtrShareGroupHeartbeatRequest()
		q.Version, q.GroupID, q.MemberID, q.MemberEpoch = 1, "g", m.id, m.epoch
		if m.epoch == 0 {
			q.SubscribedTopicNames = []string{"t"}
		}
		if last = answerTo[*kmsg.ShareGroupHeartbeatResponse](m, q); last.ErrorCode != 0 {
			return false
		}
		if m.epoch = last.MemberEpoch; last.Assignment != nil && len(last.Assignment.TopicPartitions) > 0 {
			m.topic = last.Assignment.TopicPartitions[0].TopicID
		}
		return m.topic != protocol.UUID{}
	})
}

// fetch fetches until there are records, and returns the ranges that were acquired.
func (m *sharer) fetch() (got []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord) {
	m.t.Helper()
	var last *kmsg.ShareFetchResponse
	testbed.Await(m.t, "no records", func() string { return fmt.Sprintf("%+v", last) }, func() bool {
		q := kmsg.NewPtrShareFetchRequest()
		group := "g"
		q.Version, q.GroupID, q.MemberID, q.ShareSessionEpoch = 2, &group, &m.id, m.next
		q.MaxWaitMillis, q.MinBytes, q.MaxBytes, q.MaxRecords, q.BatchSize = 1000, 1, 1<<20, 500, 500
		if m.next == 0 {
			p := kmsg.NewShareFetchRequestTopicPartition()
			q.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: m.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{p}}}
		}
		if last = answerTo[*kmsg.ShareFetchResponse](m, q); last.ErrorCode != 0 {
			m.t.Fatalf("ShareFetch with epoch %d: %v", m.next, protocol.Code(last.ErrorCode))
		}
		m.next++
		for _, t := range last.Topics {
			for _, p := range t.Partitions {
				got = append(got, p.AcquiredRecords...)
			}
		}
		return len(got) > 0
	})
	return got
}

// acknowledge sends acknowledgements of the partition, and returns the code of the request and that
// of the partition.
func (m *sharer) acknowledge(epoch int32, list ...ackRange) (request, partition protocol.Code) {
	m.t.Helper()
	q := kmsg.NewPtrShareAcknowledgeRequest()
	group := "g"
	q.Version, q.GroupID, q.MemberID, q.ShareSessionEpoch = 2, &group, &m.id, epoch
	q.Topics = []kmsg.ShareAcknowledgeRequestTopic{{TopicID: m.topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{AcknowledgementBatches: list}}}}
	r := answerTo[*kmsg.ShareAcknowledgeResponse](m, q)
	if r.ErrorCode != 0 {
		return protocol.Code(r.ErrorCode), 0
	}
	m.next = epoch + 1
	p := r.Topics[0].Partitions[0]
	if p.ErrorCode != 0 && p.CurrentLeader.LeaderID != -1 {
		m.t.Errorf("%v names the leader %d, but the leader has not changed", protocol.Code(p.ErrorCode), p.CurrentLeader.LeaderID)
	}
	return 0, protocol.Code(p.ErrorCode)
}

// ackRange acknowledges a range of records.
type ackRange = kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch

func acked(first, last int64, types ...int8) ackRange {
	return ackRange{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}
}

// A share group reads a topic. Bad acknowledgements get Kafka's codes and change nothing, and what
// was acknowledged stays so when the broker is started again.
func TestShareGroup(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	start := func() *broker.Broker {
		return brokertest.Start(t, brokertest.Set("log.dirs", dir), brokertest.Set("share.coordinator.state.topic.num.partitions", "2"))
	}
	b := start()
	m := newSharer(t, b.Addr(), "a")
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Version, create.Topics = 4, []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: 1, ReplicationFactor: 1}}
	answerTo[*kmsg.CreateTopicsResponse](m, create)
	earliest := "earliest"
	set := kmsg.NewPtrIncrementalAlterConfigsRequest()
	set.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: &earliest}}}}
	if r := answerTo[*kmsg.IncrementalAlterConfigsResponse](m, set); r.Resources[0].ErrorCode != 0 {
		t.Fatalf("%+v", r)
	}
	var batch record.Builder
	for range 10 {
		batch.Add(time.Now().UnixMilli(), nil, []byte("x"))
	}
	answerTo[*kmsg.ProduceResponse](m, testbed.ProduceRequest(9, "t", batch.Bytes()))

	m.join()
	if got := m.fetch(); len(got) != 1 || got[0].FirstOffset != 0 || got[0].LastOffset != 9 || got[0].DeliveryCount != 1 {
		t.Fatalf("acquired %+v", got)
	}
	for _, x := range []struct {
		what string
		code protocol.Code
		list []ackRange
	}{
		{"not acquired", protocol.InvalidRequest, []ackRange{acked(10, 19, 1)}},
		{"a billion offsets wide", protocol.InvalidRequest, []ackRange{acked(0, 1e9, 1)}},
		{"out of order", protocol.InvalidRequest, []ackRange{acked(5, 9, 1), acked(0, 4, 1)}},
		{"overlapping", protocol.InvalidRequest, []ackRange{acked(0, 5, 1), acked(4, 9, 1)}},
		{"backwards", protocol.InvalidRequest, []ackRange{acked(9, 0, 1)}},
		{"of an unknown type", protocol.InvalidRequest, []ackRange{acked(0, 9, 9)}},
		{"with too few types", protocol.InvalidRequest, []ackRange{acked(0, 9, 1, 1)}},
	} {
		if request, code := m.acknowledge(m.next, x.list...); request != 0 || code != x.code {
			t.Errorf("acknowledgements that are %s: %v, %v, want %v", x.what, request, code, x.code)
		}
	}
	if request, _ := m.acknowledge(m.next+7, acked(0, 9, 1)); request != protocol.InvalidShareSessionEpoch {
		t.Errorf("a wrong session epoch: %v", request)
	}
	if request, code := m.acknowledge(m.next, acked(0, 5, 1), acked(6, 9, 2)); request != 0 || code != 0 {
		t.Fatalf("acknowledge: %v, %v", request, code)
	}
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}

	again := newSharer(t, start().Addr(), "b")
	again.join()
	if got := again.fetch(); len(got) != 1 || got[0].FirstOffset != 6 || got[0].LastOffset != 9 || got[0].DeliveryCount != 2 {
		t.Errorf("after a restart %+v were acquired", got)
	}
	describe := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	describe.Version, describe.Groups = 1, []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "g"}}
	r := answerTo[*kmsg.DescribeShareGroupOffsetsResponse](again, describe)
	// As in Kafka, an acknowledgement is stored with the start before it, and moves the start
	// later.
	if g := r.Groups[0]; g.ErrorCode != 0 || len(g.Topics) != 1 || g.Topics[0].Partitions[0].StartOffset != 0 || g.Topics[0].Partitions[0].Lag != 4 {
		t.Errorf("offsets: %+v", g)
	}
	about := kmsg.NewPtrShareGroupDescribeRequest()
	about.Version, about.GroupIDs = 1, []string{"g"}
	d := answerTo[*kmsg.ShareGroupDescribeResponse](again, about)
	if members := d.Groups[0].Members; !slices.ContainsFunc(members, func(m kmsg.ShareGroupDescribeResponseGroupMember) bool { return m.MemberID == "b" }) {
		t.Errorf("the group has the members %+v", members)
	}
}
