package testbed

import (
	"errors"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/internal/testkit/testwait"
	"weir/protocol"
	"weir/protocol/record"
)

// ClusterClient sends each request to the broker that can answer it, and keeps connections.
type ClusterClient struct {
	Cluster *broker.Cluster
	Conns   map[int32]net.Conn
	last    int32 // correlation id
}

func NewClusterClient(t testing.TB, c *broker.Cluster) *ClusterClient {
	x := &ClusterClient{Cluster: c, Conns: map[int32]net.Conn{}}
	t.Cleanup(x.close)
	return x
}

func (x *ClusterClient) close() {
	for _, nc := range x.Conns {
		nc.Close()
	}
}

func (x *ClusterClient) Ask(id int32, q kmsg.Request) (kmsg.Response, error) {
	nc := x.Conns[id]
	if nc == nil {
		b := x.Cluster.Broker(id)
		if b == nil {
			return nil, errors.New("not running")
		}
		var err error
		if nc, err = net.Dial("tcp", b.Addr()); err != nil {
			return nil, err
		}
		x.Conns[id] = nc
	}
	x.last++
	_ = nc.SetDeadline(time.Now().Add(Patience))
	r, err := Exchange(nc, q, x.last)
	if err != nil {
		nc.Close()
		delete(x.Conns, id)
	}
	return r, err
}

// Partition returns the newest state of a partition that any broker knows.
func (x *ClusterClient) Partition(topic string, n int32) (p kmsg.MetadataResponseTopicPartition, id protocol.UUID) {
	p.Leader, p.LeaderEpoch = -1, -1
	for b := int32(1); b <= 3; b++ {
		q := kmsg.NewPtrMetadataRequest()
		q.SetVersion(12)
		q.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
		r, err := x.Ask(b, q)
		if err != nil {
			continue
		}
		for _, have := range r.(*kmsg.MetadataResponse).Topics[0].Partitions {
			if have.Partition == n && have.LeaderEpoch > p.LeaderEpoch || have.LeaderEpoch == p.LeaderEpoch && len(have.ISR) > len(p.ISR) {
				p, id = have, r.(*kmsg.MetadataResponse).Topics[0].TopicID
			}
		}
	}
	return p, id
}

// Create creates a topic with one partition on the given replicas, and waits until all live nodes know it.
func (x *ClusterClient) Create(t testing.TB, topic string, replicas ...int32) {
	t.Helper()
	q := kmsg.NewPtrCreateTopicsRequest()
	q.SetVersion(7)
	q.TimeoutMillis = 30_000
	two := "2"
	q.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Partition: 0, Replicas: replicas}},
		Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: "min.insync.replicas", Value: &two}}}}
	r, err := x.Ask(1, q)
	if err != nil {
		t.Fatal(err)
	}
	code := protocol.Code(r.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
	if code != protocol.None && code != protocol.TopicAlreadyExists {
		// the response may be lost with a controller; the next one is asked then
		t.Fatal(code)
	}
	testwait.For(t, x.Cluster.AwaitMetadata)
}

// Knows reports whether a broker knows a topic, or does not run. Kafka's clients repeat their
// requests until then, but a test does not.
func (x *ClusterClient) Knows(id int32, topic string) bool {
	q := kmsg.NewPtrMetadataRequest()
	q.SetVersion(12)
	q.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	r, err := x.Ask(id, q)
	return err != nil || r.(*kmsg.MetadataResponse).Topics[0].ErrorCode == 0
}

func valueBatch(value string) []byte {
	b := record.Builder{LeaderEpoch: -1}
	b.Add(time.Now().UnixMilli(), nil, []byte(value))
	return b.Bytes()
}

// Produce sends a value to a broker with acks=all.
func (x *ClusterClient) Produce(id int32, topic, value string) error {
	q := kmsg.NewPtrProduceRequest()
	q.SetVersion(9)
	q.Acks, q.TimeoutMillis = -1, 30_000
	q.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: 0, Records: valueBatch(value)}}}}
	r, err := x.Ask(id, q)
	if err != nil {
		return err
	}
	if code := protocol.Code(r.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode); code != protocol.None {
		return code
	}
	return nil
}

// Read returns all values that a broker has, leader or not, and their batches.
func (x *ClusterClient) Read(t testing.TB, id int32, topic string, topicID protocol.UUID) (values []string, raw []byte) {
	t.Helper()
	for offset := int64(0); ; {
		q := kmsg.NewPtrFetchRequest()
		q.SetVersion(16)
		q.SessionEpoch = -1
		q.MaxBytes = 10 << 20
		q.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: topicID, Partitions: []kmsg.FetchRequestTopicPartition{{Partition: 0,
			CurrentLeaderEpoch: -1, FetchOffset: offset, LastFetchedEpoch: -1, LogStartOffset: -1, PartitionMaxBytes: 10 << 20}}}}
		r, err := x.Ask(id, q)
		if err != nil {
			t.Fatal(err)
		}
		p := r.(*kmsg.FetchResponse).Topics[0].Partitions[0]
		if p.ErrorCode != 0 {
			t.Fatalf("broker %d: fetch at %d: %v", id, offset, protocol.Code(p.ErrorCode))
		}
		if len(p.RecordBatches) == 0 {
			return values, raw
		}
		raw = append(raw, p.RecordBatches...)
		for rest := p.RecordBatches; len(rest) > 0; {
			var b record.Batch
			if b, rest, err = record.Next(rest); err != nil {
				t.Fatal(err)
			}
			if err := record.Records(b, func(r *record.Record) bool {
				values = append(values, string(r.Value))
				return true
			}); err != nil {
				t.Fatal(err)
			}
			offset = b.NextOffset()
		}
	}
}

// Coordinator returns the coordinator of a group, -1 where no broker knows it.
func (x *ClusterClient) Coordinator(ask int32, group string) int32 {
	q := kmsg.NewPtrFindCoordinatorRequest()
	q.SetVersion(3)
	q.CoordinatorKey = group
	r, err := x.Ask(ask, q)
	if err != nil || r.(*kmsg.FindCoordinatorResponse).ErrorCode != 0 {
		return -1
	}
	return r.(*kmsg.FindCoordinatorResponse).NodeID
}

// Committed returns the offset that a group has committed for partition 0 of t. It is -2 where the
// broker does not answer that.
func (x *ClusterClient) Committed(id int32, group string) int64 {
	q := kmsg.NewPtrOffsetFetchRequest()
	q.SetVersion(7)
	q.Group = group
	q.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}
	r, err := x.Ask(id, q)
	if err != nil || r.(*kmsg.OffsetFetchResponse).ErrorCode != 0 {
		return -2
	}
	return r.(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0].Offset
}

func (x *ClusterClient) Commit(id int32, group string, offset int64) error {
	q := kmsg.NewPtrOffsetCommitRequest()
	q.SetVersion(8)
	q.Group, q.Generation = group, -1
	q.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: 0, Offset: offset, LeaderEpoch: -1}}}}
	r, err := x.Ask(id, q)
	if err != nil {
		return err
	}
	if code := protocol.Code(r.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode); code != protocol.None {
		return code
	}
	return nil
}
