package requests_test

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
	"weir/protocol"
)

// A client has one quota for the partitions that it creates and deletes, whichever broker it asks.
// The controller counts, and knows the client.
func TestMutationQuotaOfCluster(t *testing.T) {
	t.Parallel()
	// On a busy machine, the voters may elect another controller, which has not counted. So only
	// the first broker has a vote.
	c, log := testbed.StartClusterOf(t, 3, broker.ClusterConfig{Dir: t.TempDir(), Set: []string{"auto.create.topics.enable=true"}, SetOf: testbed.BrokersOfFirst})
	setQuota(t, &testbed.Bed{Network: "tcp", Addr: c.Broker(1).Addr(), Log: log}, "controller_mutation_rate", 0.01)
	create := func(id int32, version int16, name string, partitions int32) (protocol.Code, string, int32) {
		t.Helper()
		q := kmsg.NewPtrCreateTopicsRequest()
		q.Version, q.TimeoutMillis = version, 10_000
		q.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: partitions, ReplicationFactor: 1}}
		r := testbed.AskBroker[*kmsg.CreateTopicsResponse](t, c.Broker(id), q)
		message := ""
		if r.Topics[0].ErrorMessage != nil {
			message = *r.Topics[0].ErrorMessage
		}
		return protocol.Code(r.Topics[0].ErrorCode), message, r.ThrottleMillis
	}
	if code, _, throttle := create(2, 7, "first", 50); code != protocol.None || throttle != 0 {
		t.Fatalf("the first: %v, throttled for %d ms", code, throttle)
	}
	for id := int32(1); id <= 3; id++ {
		name := fmt.Sprint("refused", id)
		code, message, throttle := create(id, 7, name, 1)
		if code != protocol.ThrottlingQuotaExceeded || message != "" || throttle < 4_000_000 || throttle > 5_000_000 {
			t.Errorf("broker %d: %v, %q, throttled for %d ms", id, code, message, throttle)
		}
		meta := kmsg.NewPtrMetadataRequest()
		meta.Version, meta.AllowAutoTopicCreation, meta.Topics = 12, true, []kmsg.MetadataRequestTopic{{Topic: &name}}
		if r := testbed.AskBroker[*kmsg.MetadataResponse](t, c.Broker(id), meta); protocol.Code(r.Topics[0].ErrorCode) != protocol.UnknownTopicOrPartition || r.ThrottleMillis != 0 {
			t.Errorf("broker %d creates a topic by itself, or not: %+v", id, r)
		}
	}
	remove := kmsg.NewPtrDeleteTopicsRequest()
	remove.Version, remove.TimeoutMillis, remove.TopicNames = 5, 10_000, []string{"first"}
	if r := testbed.AskBroker[*kmsg.DeleteTopicsResponse](t, c.Broker(3), remove); protocol.Code(r.Topics[0].ErrorCode) != protocol.ThrottlingQuotaExceeded || r.ThrottleMillis == 0 {
		t.Errorf("DeleteTopics: %+v", r)
	}
	grow := kmsg.NewPtrCreatePartitionsRequest()
	grow.Version, grow.TimeoutMillis, grow.Topics = 3, 10_000, []kmsg.CreatePartitionsRequestTopic{{Topic: "first", Count: 51}}
	if r := testbed.AskBroker[*kmsg.CreatePartitionsResponse](t, c.Broker(2), grow); protocol.Code(r.Topics[0].ErrorCode) != protocol.ThrottlingQuotaExceeded || r.ThrottleMillis == 0 {
		t.Errorf("CreatePartitions: %+v", r)
	}
	if code, _, throttle := create(3, 5, "old", 50); code != protocol.None || throttle < 9_000_000 {
		t.Errorf("a client that does not know the code: %v, throttled for %d ms", code, throttle)
	}
	setQuota(t, &testbed.Bed{Network: "tcp", Addr: c.Broker(3).Addr(), Log: log}, "controller_mutation_rate", 0)
	if code, _, throttle := create(2, 7, "last", 1); code != protocol.None || throttle != 0 {
		t.Errorf("without a quota: %v, throttled for %d ms", code, throttle)
	}
}
