package cluster_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/tests/testbed"
	"weir/protocol"
)

// A fetch session remembers the name of a topic that the client knows by its id. When the topic is
// deleted the responses are Kafka's. With UNKNOWN_TOPIC_ID, franz-go would ask again and again
// without a pause.
func TestSessionOutlivesTopic(t *testing.T) {
	b, err := testbed.StartNode(t, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	create := func() protocol.UUID {
		q := kmsg.NewPtrCreateTopicsRequest()
		q.SetVersion(7)
		q.TimeoutMillis, q.Topics = 10_000, []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: 1, ReplicationFactor: 1}}
		r := testbed.AskBroker[*kmsg.CreateTopicsResponse](t, b, q)
		if code := r.Topics[0].ErrorCode; code != 0 {
			t.Fatal(protocol.Code(code))
		}
		return r.Topics[0].TopicID
	}
	fetch := kmsg.NewPtrFetchRequest()
	fetch.SetVersion(16)
	fetch.ReplicaID, fetch.MaxBytes, fetch.SessionEpoch = -1, 1<<20, 0
	p := kmsg.NewFetchRequestTopicPartition()
	p.PartitionMaxBytes = 1 << 20
	fetch.Topics = []kmsg.FetchRequestTopic{{TopicID: create(), Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	fetch.SessionID = testbed.AskBroker[*kmsg.FetchResponse](t, b, fetch).SessionID
	fetch.Topics = nil
	check := func(want protocol.Code) {
		t.Helper()
		for range 2 {
			fetch.SessionEpoch++
			r := testbed.AskBroker[*kmsg.FetchResponse](t, b, fetch)
			if len(r.Topics) != 1 || r.Topics[0].Partitions[0].ErrorCode != int16(want) {
				t.Errorf("%+v, want %v", r, want)
			} else if none := r.Topics[0].Partitions[0].AbortedTransactions == nil; none != (want == protocol.InconsistentTopicID) {
				t.Errorf("%v: no list of aborted transactions: %v", want, none)
			}
		}
	}
	remove := kmsg.NewPtrDeleteTopicsRequest()
	remove.SetVersion(5)
	remove.TimeoutMillis, remove.TopicNames = 10_000, []string{"t"}
	if code := testbed.AskBroker[*kmsg.DeleteTopicsResponse](t, b, remove).Topics[0].ErrorCode; code != 0 {
		t.Fatal(protocol.Code(code))
	}
	check(protocol.UnknownTopicOrPartition)
	create()
	check(protocol.InconsistentTopicID)
}
