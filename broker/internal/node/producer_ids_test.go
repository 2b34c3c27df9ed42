package node_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
)

// TestFirstProducerID checks that the first producer of a cluster gets the id 0 from every broker,
// as in Kafka, and that no broker has taken a block before.
func TestFirstProducerID(t *testing.T) {
	t.Parallel()
	for id := int32(1); id <= 3; id++ {
		c, ctx := ownCluster(t, 3, broker.Config{})
		client, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		resp, err := client.Broker(int(id)).RetriableRequest(ctx, kmsg.NewPtrInitProducerIDRequest())
		if err != nil {
			t.Fatal(err)
		}
		if r := resp.(*kmsg.InitProducerIDResponse); r.ErrorCode != 0 || r.ProducerID != 0 {
			t.Errorf("broker %d: error code %d, producer id %d", id, r.ErrorCode, r.ProducerID)
		}
	}
}
