//go:build synctests

package virtual

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Node 1 is cut off while node 3 is fenced, so it assumes that no quorum exists, and keeps serving.
func TestDeposedLeaderResetsNoConsumer(t *testing.T) {
	Run(t, Options{Nodes: 3}, func(c *Cluster) {
		c.CreateTopic("t", []int32{1, 2, 3})
		c.Write("t", 3)
		var deleted kadm.Offsets
		deleted.AddOffset("t", 0, 1, -1)
		_, err := kadm.NewClient(c.Client()).DeleteRecords(c.Context(), deleted)
		c.Must(err)
		c.Stop(3)
		c.Sleep(15 * time.Second)
		c.Cut(1, Clients, 2, 3)
		c.Start(3)
		c.expectLeader(2, 2)
		c.Write("t", 3)
		epoch := c.Partitions(2, "t")[0].LeaderEpoch
		c.Heal()
		c.Isolate(1)
		c.Cut(Clients, 2, 3)

		consumer := c.Client(kgo.SeedBrokers(c.addresses(1)...), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
			kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().At(5).WithEpoch(epoch)}}))
		deposed := consumer.SeedBrokers()[0]
		topics, err := kadm.NewClient(consumer).ListTopics(c.Context(), "t")
		c.Must(err)
		for offset, want := range map[int64]*kerr.Error{0: kerr.OffsetOutOfRange, 5: kerr.NotLeaderForPartition} {
			q, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
			p.FetchOffset = offset
			q.Topics = []kmsg.FetchRequestTopic{{TopicID: topics["t"].ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
			r, err := q.RequestWith(c.Context(), deposed)
			c.Must(err)
			if code := r.Topics[0].Partitions[0].ErrorCode; code != want.Code {
				c.Errorf("Fetch at offset %d: %v, want %v", offset, kerr.ErrorForCode(code), want)
			}
		}
		q := kmsg.NewPtrOffsetForLeaderEpochRequest()
		q.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: "t",
			Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1, LeaderEpoch: epoch}}}}
		r, err := q.RequestWith(c.Context(), deposed)
		c.Must(err)
		if p := r.Topics[0].Partitions[0]; p.ErrorCode != kerr.NotLeaderForPartition.Code {
			c.Errorf("the end of the new leader's epoch: %+v", p)
		}

		c.Sleep(time.Minute)
		c.Heal()
		c.Await(WritesWithin, "the consumer gets a record", func(ctx context.Context) error {
			fetches := consumer.PollRecords(ctx, 1)
			if fetches.NumRecords() == 0 {
				return errors.Join(errors.New("it has none"), fetches.Err())
			}
			if offset := fetches.Records()[0].Offset; offset != 5 {
				c.Errorf("the consumer continues at offset %d, want 5", offset)
			}
			return nil
		})
	})
}

// A full disk costs a single broker its controller, but no other broker can lead its partitions.
func TestSingleBrokerWithoutControllerResetsConsumers(t *testing.T) {
	Run(t, Options{Nodes: 1}, func(c *Cluster) {
		c.CreateTopic("t", []int32{1})
		c.Write("t", 3)
		defer c.FillDisk(1)()
		if _, err := kadm.NewClient(c.Client()).CreateTopic(c.Context(), 1, 1, nil, "rejected"); err == nil {
			c.Fatal("a topic was created on the full disk")
		}
		consumer := c.Client(kgo.ConsumeResetOffset(kgo.NoResetOffset()),
			kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NoResetOffset().At(5)}}))
		ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
		defer cancel()
		if err := consumer.PollFetches(ctx).Err(); !errors.Is(err, kerr.OffsetOutOfRange) {
			c.Errorf("a consumer beyond the end of the log got %v, want OFFSET_OUT_OF_RANGE", err)
		}
	})
}
