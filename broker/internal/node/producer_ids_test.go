package node_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
)

// TestFirstProducerID checks that the first producers of new clusters get different ids, from every broker.
func TestFirstProducerID(t *testing.T) {
	t.Parallel()
	seen := map[int64]bool{}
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
		r := resp.(*kmsg.InitProducerIDResponse)
		if r.ErrorCode != 0 || r.ProducerID < 1<<32 || r.ProducerID >= 1<<53 || seen[r.ProducerID] {
			t.Errorf("broker %d: error code %d, producer id %d", id, r.ErrorCode, r.ProducerID)
		}
		seen[r.ProducerID] = true
	}
}
