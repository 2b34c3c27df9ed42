package compat

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// fetches counts the Fetch responses of each broker.
type fetches struct {
	sync.Mutex
	from map[int32]int
}

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (f *fetches) OnBrokerE2E(meta kgo.BrokerMetadata, key int16, e2e kgo.BrokerE2E) {
	if key == 1 && e2e.Err() == nil {
		f.Lock()
		f.from[meta.NodeID]++
		f.Unlock()
	}
}

// A consumer with a rack reads all records from the replica in its rack, after the leader has
// redirected it there (KIP-392).
func TestConsumerReadsInItsRack(t *testing.T) {
	long(t)
	c := StartCluster(t, ClusterConfig{Brokers: 3, Settings: []string{"replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector"},
		Each: func(i int) []string { return []string{fmt.Sprint("broker.rack=r", i+1)} }})
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	seen := &fetches{from: map[int32]int{}}
	consumer, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(c.Seeds(), ",")...), kgo.Rack("r3"), kgo.WithHooks(seen), kgo.FetchMaxWait(100*time.Millisecond),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().AtStart()}}))
	if err != nil {
		t.Fatal(err)
	}
	defer consumer.Close()
	producer, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(c.Seeds(), ",")...), kgo.DefaultProduceTopic("t"), kgo.MetadataMinAge(50*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	if _, err := kadm.NewClient(producer).CreateTopic(ctx, 1, 3, nil, "t"); err != nil {
		t.Fatal(err)
	}
	AwaitTopics(t, producer, "t")
	const n = 500
	for i := range n {
		if err := producer.ProduceSync(ctx, kgo.StringRecord(fmt.Sprint(i))).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	for next := 0; next < n; {
		all := consumer.PollFetches(ctx)
		if err := all.Err(); err != nil {
			t.Fatal(err)
		}
		all.EachRecord(func(r *kgo.Record) {
			if string(r.Value) != fmt.Sprint(next) {
				t.Errorf("read %q, want %d", r.Value, next)
			}
			next++
		})
	}
	for { // the consumer sends its first Fetch to the leader
		seen.Lock()
		near, others := seen.from[3], seen.from[1]+seen.from[2]
		seen.Unlock()
		if near > 5 && others <= 3 {
			return
		}
		if others > 3 {
			t.Fatalf("%d fetches went to the replica in the consumer's rack, %d to others", near, others)
		}
		poll, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
		consumer.PollFetches(poll)
		cancel()
		if ctx.Err() != nil {
			t.Fatalf("%d fetches went to the replica in the consumer's rack, %d to others", near, others)
		}
	}
}
