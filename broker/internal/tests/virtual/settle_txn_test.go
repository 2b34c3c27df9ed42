//go:build synctests

package virtual

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"weir/broker"
)

// A transaction of version 1 is open in "purged", which has lost the previous marker, and in "ahead", where it is the
// producer's first and has a future timestamp. The coordinator has its commit, and the next transaction as ongoing.
func TestRecoveryIdentifiesTransactionsWithoutMarkers(t *testing.T) {
	Run(t, loneCoordinators, func(c *Cluster) {
		c.CreateTopic("purged", []int32{1})
		c.CreateTopic("ahead", []int32{1})
		producer := c.Client(kgo.TransactionalID("x"), kgo.MaxVersions(kversion.V3_8_0()))
		begin := func(records ...*kgo.Record) {
			c.Must(producer.BeginTransaction())
			c.Must(producer.ProduceSync(c.Context(), records...).FirstErr())
			c.Sleep(time.Second)
		}
		commit := func() {
			c.Must(producer.EndTransaction(c.Context(), kgo.TryCommit))
			c.Sleep(time.Second)
		}
		begin(&kgo.Record{Topic: "purged", Value: []byte("deleted")})
		commit()
		c.movePartition("__transaction_state", 0, 2)
		purge := kmsg.NewPtrDeleteRecordsRequest()
		purge.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: "purged", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 2}}}}
		purged, err := purge.RequestWith(c.Context(), c.Client())
		c.Must(err)
		c.Must(kerr.ErrorForCode(purged.Topics[0].Partitions[0].ErrorCode))

		begin(&kgo.Record{Topic: "purged", Value: []byte("committed")},
			&kgo.Record{Topic: "ahead", Value: []byte("committed"), Timestamp: time.Now().Add(20 * time.Minute)})
		data := c.Backup(1)
		commit()
		begin(&kgo.Record{Topic: "purged", Value: []byte("lost")}, &kgo.Record{Topic: "ahead", Value: []byte("lost")})
		c.closeClients()
		c.putBack(data)
		c.mustRestore(3, broker.RecoveryOptions{})
		c.Start(1, 2, 3)
		c.awaitStableEnds("purged", "ahead")
		for _, topic := range []string{"purged", "ahead"} {
			if got := c.committedValues(topic); !slices.Equal(got, []string{"committed"}) {
				c.Errorf("consumers of %s get %q", topic, got)
			}
		}
		c.Check()
	})
}
