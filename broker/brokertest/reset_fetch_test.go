package brokertest

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/testkit/testwait"
	"weir/protocol"
)

// fetcherByID is a consumer that uses topic ids, and repeats its offset after new metadata.
type fetcherByID struct {
	plainConn
	id    [16]byte
	epoch int32
}

func (c *fetcherByID) lookUp(topic string) {
	q := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	found := c.call(q).(*kmsg.MetadataResponse).Topics[0]
	c.id, c.epoch = found.TopicID, found.Partitions[0].LeaderEpoch
}

func (c *fetcherByID) fetch(offset int64) protocol.Code {
	p := kmsg.NewFetchRequestTopicPartition()
	p.CurrentLeaderEpoch, p.FetchOffset, p.PartitionMaxBytes = c.epoch, offset, 1<<20
	q := kmsg.NewPtrFetchRequest()
	q.Version, q.ReplicaID = 13, -1
	q.Topics = []kmsg.FetchRequestTopic{{TopicID: c.id, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return protocol.Code(c.call(q).(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode)
}

// A consumer that continues at its old offset must not skip the first records of the new log.
func TestResetWithTopicIDs(t *testing.T) {
	t.Parallel()
	b := Start(t)
	fill := func() {
		producer := client(t, b, kgo.AllowAutoTopicCreation())
		defer producer.Close()
		for range 3 {
			write(t, producer, "a", "v")
		}
	}
	fill()
	c := &fetcherByID{plainConn: dialPlain(t, b)}
	c.lookUp("a")
	for _, first := range []protocol.Code{protocol.FencedLeaderEpoch, protocol.UnknownTopicID} {
		Reset(t, b)
		if first == protocol.FencedLeaderEpoch {
			fill()
		}
		if got := c.fetch(2); got != first {
			t.Fatalf("got %v, want %v", got, first)
		}
		if first == protocol.UnknownTopicID {
			fill()
		}
		c.lookUp("a")
		if old, start := c.fetch(2), c.fetch(0); old != protocol.OffsetOutOfRange || start != protocol.None {
			t.Errorf("after %v: got %v at the old offset, and %v at offset 0", first, old, start)
		}
	}
}

// A new leader epoch without a reset leaves the offset valid, also on a broker that was reset before.
func TestLeaderEpochAfterAReset(t *testing.T) {
	t.Parallel()
	cluster := StartCluster(t, 2)
	b := cluster.Broker(1)
	Reset(t, b)
	c := &fetcherByID{plainConn: dialPlain(t, b)}
	c.call(&kmsg.CreateTopicsRequest{Version: 5, TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: "a", NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, 2}}},
	}}})
	write(t, client(t, b), "a", "v")
	c.lookUp("a")
	// Removing the follower starts a new leader epoch.
	c.call(&kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: 60_000,
		Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "a",
			Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{1}}}}}})
	testwait.Condition(t, "the old epoch is fenced", func() bool { return c.fetch(1) == protocol.FencedLeaderEpoch })
	c.lookUp("a")
	if got := c.fetch(1); got != protocol.None {
		t.Errorf("got %v at an offset that is still valid", got)
	}
}

// The console of a cluster's first broker shows the requests to the others.
func TestTraceOfACluster(t *testing.T) {
	t.Parallel()
	cluster := StartCluster(t, 2)
	exchanges, _ := cluster.Broker(1).TraceProcess(testwait.Context(t), "traced")
	q := kmsg.NewRequestFormatter(kmsg.FormatterClientID("traced")).AppendRequest(nil, &kmsg.ApiVersionsRequest{}, 1)
	if _, err := dialPlain(t, cluster.Broker(2)).Write(q); err != nil {
		t.Fatal(err)
	}
	for range exchanges {
		return
	}
	t.Error("the request to broker 2 is not shown")
}

// A consumer's old offset is best known on its connection to the leader, so the leader stays.
func TestResetKeepsLeaders(t *testing.T) {
	t.Parallel()
	b := StartCluster(t, 2, Fixtures(folder(t, "topics.jsonl", `{"topic":"a","partitions":2}`))).Broker(1)
	c := dialPlain(t, b)
	leaders := func() (all []int32) {
		for _, topic := range c.call(&kmsg.MetadataRequest{Version: 12}).(*kmsg.MetadataResponse).Topics {
			for _, p := range topic.Partitions {
				if *topic.Topic == "a" {
					all = append(all, p.Leader)
				}
			}
		}
		return all
	}
	want := leaders()
	for range 10 { // a random placement keeps them half of the time
		Reset(t, b)
		if got := leaders(); len(got) != 2 || !slices.Equal(got, want) {
			t.Fatalf("the leaders are %v, and were %v", got, want)
		}
	}
}
