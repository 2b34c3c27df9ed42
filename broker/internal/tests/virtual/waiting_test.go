//go:build synctests

package virtual

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/net/memnet"
	"weir/internal/sys/budget"
)

// fetchCounter counts the Fetch requests and the errors of clients.
type fetchCounter struct{ fetches, errors atomic.Int64 }

func (f *fetchCounter) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, e kgo.BrokerE2E) {
	if e.Err() != nil {
		f.errors.Add(1)
	} else if key == int16(kmsg.Fetch) {
		f.fetches.Add(1)
	}
}

// Idle consumers of 300 partitions delay no other one. If their long polls do not fit, they repeat them
// every two seconds, and still get their records.
func TestIdleConsumersUnderALimit(t *testing.T) {
	for name, tc := range map[string]struct {
		memory    int64
		mostPolls int64 // of a consumer in 10 s
	}{"fit": {128 << 20, 2}, "do not fit": {32 << 20, 6}} {
		t.Run(name, func(t *testing.T) {
			Run(t, Options{Nodes: 1, Limits: budget.Limits{Memory: tc.memory, Source: "the test"}}, func(c *Cluster) {
				const consumers = 50
				c.CreateTopic("idle", slices.Repeat([][]int32{{1}}, 300)...)
				c.CreateTopic("busy", slices.Repeat([][]int32{{1}}, 300)...)
				ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
				defer cancel()
				var counter fetchCounter
				var idle sync.WaitGroup
				for range consumers {
					client := c.Client(kgo.ConsumeTopics("idle"), kgo.DisableFetchSessions(), kgo.WithHooks(&counter))
					idle.Go(func() {
						if f := client.PollFetches(ctx); f.NumRecords() != 1 {
							c.Errorf("an idle consumer got %d records: %v", f.NumRecords(), f.Err())
						}
					})
				}
				c.Sleep(time.Second)
				busy := c.Client(kgo.ConsumeTopics("busy"), kgo.DisableFetchSessions())
				producer := c.Client(kgo.ProducerLinger(0))
				deliver := func() time.Duration {
					began := time.Now()
					c.Must(producer.ProduceSync(ctx, &kgo.Record{Topic: "busy"}).FirstErr())
					c.Must(busy.PollFetches(ctx).Err())
					return time.Since(began)
				}
				// The first record may be late: franz-go can send its first Fetch before it has added all
				// partitions. And the broker may pause that consumer for two seconds, because it was idle.
				deliver()
				c.Sleep(2 * time.Second)
				before := counter.fetches.Load()
				for i := range 10 {
					if d := deliver(); d > 10*time.Millisecond {
						c.Errorf("record %d took %v of virtual time", i, d)
					}
					c.Sleep(time.Second)
				}
				polls := counter.fetches.Load() - before
				if polls > consumers*tc.mostPolls || polls < consumers*tc.mostPolls/5 || counter.errors.Load() > 0 {
					c.Errorf("the idle consumers had %d responses and %d errors", polls, counter.errors.Load())
				}
				c.Must(producer.ProduceSync(ctx, &kgo.Record{Topic: "idle", Partition: 299}).FirstErr())
				idle.Wait()
			})
		})
	}
}

// The many fetchers of a leader on a narrow link do not hold back the replicas of another leader.
func TestSlowLeaderDelaysNoOther(t *testing.T) {
	o := Options{Limits: budget.Limits{Memory: 128 << 20, Source: "the test"}, Set: []string{"num.replica.fetchers=16"}}
	Run(t, o, func(c *Cluster) {
		c.CreateTopic("slow", slices.Repeat([][]int32{{1, 3}}, 16)...)
		c.CreateTopic("healthy", []int32{2, 3})
		c.SetLinks([]int32{1}, []int32{3}, memnet.Link{Bandwidth: 50_000})
		value := make([]byte, 900_000)
		filler := c.Client(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		for p := range int32(16) {
			c.Must(filler.ProduceSync(c.Context(), &kgo.Record{Topic: "slow", Partition: p, Value: value}).FirstErr())
		}
		producer := c.Client(kgo.ProducerLinger(0))
		for i := range 12 {
			c.Sleep(time.Second)
			began := time.Now()
			c.Must(producer.ProduceSync(c.Context(), &kgo.Record{Topic: "healthy", Value: value}).FirstErr())
			if d := time.Since(began); d > 100*time.Millisecond {
				c.Fatalf("write %d took %v of virtual time", i, d)
			}
		}
		c.Heal()
	})
}
