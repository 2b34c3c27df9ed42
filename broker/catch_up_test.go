package broker_test

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
	"weir/protocol"
)

// A client that has created a topic may ask any broker for it. Other brokers hear of the topic a
// moment after the controller has answered.
func TestNewTopicIsKnownEverywhere(t *testing.T) {
	t.Parallel()
	// On a busy machine, the other brokers hear of it late.
	c, _ := testbed.StartClusterOf(t, 3, broker.ClusterConfig{Dir: t.TempDir(), Config: broker.WaitForMetadata(testbed.Patience)})
	x := testbed.NewClusterClient(t, c)
	for i := range 20 {
		topic := fmt.Sprintf("new-%d", i)
		create := kmsg.NewPtrCreateTopicsRequest()
		create.SetVersion(7)
		create.TimeoutMillis = 30_000
		create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: 1, ReplicationFactor: 3}}
		r, err := x.Ask(1, create)
		if err != nil || r.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode != 0 {
			t.Fatalf("CreateTopics: %+v, %v", r, err)
		}
		for id := int32(1); id <= 3; id++ {
			q := kmsg.NewPtrMetadataRequest()
			q.SetVersion(12)
			q.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
			r, err := x.Ask(id, q)
			if err != nil {
				t.Fatal(err)
			}
			if code := r.(*kmsg.MetadataResponse).Topics[0].ErrorCode; code != 0 {
				t.Errorf("broker %d does not know %s: %v", id, topic, protocol.Code(code))
			}
		}
	}
}
