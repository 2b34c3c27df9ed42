//go:build synctests

package virtual

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
)

// A share group first subscribes between the backups of the two coordinators, in either order. It then starts
// again by share.auto.offset.reset.
func TestRecoveryBetweenShareGroupAndState(t *testing.T) {
	for _, older := range []string{"__share_group_state", "__consumer_offsets"} {
		t.Run(older, func(t *testing.T) {
			Run(t, loneCoordinators, func(c *Cluster) {
				c.CreateTopic("t", []int32{1})
				for _, topic := range []string{"__share_group_state", "__consumer_offsets"} {
					c.CreateTopic(topic, []int32{1})
				}
				c.movePartition(older, 0, 2)
				_, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
					ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "shared",
					Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}},
				}}}).RequestWith(c.Context(), c.Client())
				c.Must(err)
				c.produceValues(10)
				early := c.Backup(2)
				if n := c.consumeShared(); n != 10 {
					c.Fatalf("the share group got %d records, want 10", n)
				}
				c.closeClients()
				c.putBack(early)
				c.mustRestore(1, broker.RecoveryOptions{})
				c.Start(1, 2, 3)
				c.produceValues(5)
				if n := c.consumeShared(); n != 15 {
					c.Errorf("the share group got %d records, want all 15", n)
				}
			})
		})
	}
}
