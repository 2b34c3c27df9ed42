package compat

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DescribeConfigs, unlike Metadata, never waits for a topic that the broker does not know yet.
func TestAwaitMetadata(t *testing.T) {
	c := StartCluster(t, ClusterConfig{Brokers: 3})
	client, err := kgo.NewClient(kgo.SeedBrokers(c[0].Addr))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, running := WaitContext(t), len(c)
	for i := range 20 {
		topic := fmt.Sprint("t", i)
		if _, err := kadm.NewClient(client).CreateTopic(ctx, 1, 1, nil, topic); err != nil {
			t.Fatal(err)
		}
		if i == 10 {
			running--
			c[running].Kill(t)
		}
		AwaitMetadata(t, client)
		q := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic},
		}}
		for id := 1; id <= running; id++ {
			r, err := q.RequestWith(ctx, client.Broker(id))
			if err != nil || r.Resources[0].ErrorCode != 0 {
				t.Fatalf("broker %d does not know %s: %+v, %v", id, topic, r, err)
			}
		}
	}
}
