//go:build synctests

package virtual

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/testkit/testseed"
	"weir/internal/testkit/workload"
)

// Without flushes, each power failure may tear the end of each log. Recovery removes the torn bytes,
// whether the next append continues the segment or starts a new one.
func TestPowerFailuresInTurn(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		c.StartWorkload(workload.Config{Partitions: 6, Roll: 2 * time.Second})
		for i := range int32(9) {
			c.Burst()
			c.Crash(PowerFailure, 1+i%3)
			c.Sleep(time.Duration(i) * time.Second)
			c.Start(1 + i%3)
			c.AwaitInSync()
		}
		c.Check()
		// Retries and repairs from other replicas would hide a faulty recovery.
		for _, message := range []string{"segment is damaged", "append failed", "append to replica failed"} {
			if c.Logged(message) > 0 {
				c.Errorf("a node with an intact disk has logged %q", message)
			}
		}
	})
}

// The controller does not fence a follower that it hears from, so the leader must shrink the ISR.
func TestFollowerCutOffFromLeader(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		controller := c.Controller()
		others := c.Nodes(controller)
		c.CreateTopic("t", []int32{others[0], others[1], controller})
		c.Write("t", 3)
		c.Cut(others[0], others[1])
		c.Write("t", 3)
		c.Heal()
		c.Check()
	})
}

// A former controller replaces the entries that it could not commit.
func TestUncommittedMetadataIsDiscarded(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		old := c.Controller()
		c.Isolate(old)
		if createVia(c, old, "uncommitted", 100*time.Millisecond) == nil {
			c.Fatal("a controller has created a topic without a quorum")
		}
		c.Crash(Kill, old) // or it would forward the request later
		c.Sleep(15 * time.Second)
		c.Must(createVia(c, c.Controller(), "committed", time.Minute))
		c.Heal()
		c.Start(old)
		c.Check()
		if topics := c.Topics(old); !slices.Equal(topics, []string{"committed"}) {
			c.Errorf("the former controller has the topics %v, want only committed", topics)
		}
	})
}

// A running broker that catches up from a snapshot acts on the changes that it has missed.
func TestCatchUpFromMetadataSnapshot(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		controller := c.Controller()
		others := c.Nodes(controller)
		behind := others[0]
		c.CreateTopic("t", []int32{behind, controller, others[1]})
		c.Write("t", 3)
		c.Cut(behind, append(c.Nodes(behind), Clients)...)
		c.Sleep(15 * time.Second)
		c.GrowMetadata(controller, "t")
		c.Write("t", 3)
		segments, err := os.ReadDir(filepath.Join(c.logDirs(controller)[0], "__cluster_metadata", "log"))
		if c.Must(err); segments[0].Name() == "00000000000000000001" {
			c.Error("the controller still has all entries, so it will send no snapshot")
		}
		c.Heal()
		c.Check()

		c.Crash(PowerFailure, behind)
		c.Start(behind)
		c.Check()
	})
}

// An aborted transaction stays hidden from a consumer that begins in the middle of it.
func TestReadCommittedFromEachOffset(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		c.CreateTopic("t", []int32{1, 2, 3})
		producer := c.Client(kgo.TransactionalID("producer"))
		var last *kgo.Record
		for _, commit := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit, kgo.TryAbort, kgo.TryCommit} {
			c.Must(producer.BeginTransaction())
			for range 3 {
				last = &kgo.Record{Topic: "t", Value: fmt.Append(nil, commit)}
				c.Must(producer.ProduceSync(c.Context(), last).FirstErr())
			}
			c.Must(producer.EndTransaction(c.Context(), commit))
		}
		c.Roll() // the leader has to load or rebuild its index
		for from := range last.Offset {
			consumer := c.Client(kgo.FetchIsolationLevel(kgo.ReadCommitted()),
				kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().At(from)}}))
			c.Await(time.Minute, "the consumer gets records", func(ctx context.Context) error {
				fetches := consumer.PollFetches(ctx)
				for _, r := range fetches.Records() {
					if string(r.Value) != "true" {
						c.Fatalf("a consumer that began at offset %d has read the aborted offset %d", from, r.Offset)
					}
				}
				return fetches.Err()
			})
		}
	})
}

// Fetchers begin and end with the only topic. Repetition makes a small leak exceed the allowance
// for pools.
func TestShortLivedTopicsLeakNothing(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		c.Sleep(10 * time.Second)
		baseline, controller := c.usage(), c.Controller()
		admin := kadm.NewClient(c.Client())
		for i := range 40 {
			topic := fmt.Sprint("t", i)
			c.CreateTopic(topic, append([]int32{controller}, c.Nodes(controller)...))
			_, err := admin.DeleteTopic(c.Context(), topic)
			c.Must(err)
			c.Sleep(time.Second)
		}
		c.Check()
		c.awaitBaseline(baseline)
	})
}

// createVia asks a node to create a topic with one replica, and waits no longer than limit.
func createVia(c *Cluster, id int32, topic string, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(c.Context(), limit)
	defer cancel()
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: 1, ReplicationFactor: 1}}
	response, err := request.RequestWith(ctx, c.Client(kgo.SeedBrokers(c.addresses(id)...)).SeedBrokers()[0])
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].ErrorCode)
}

// Once retention has deleted a producer's batches, only a snapshot can recognize its retry.
func TestProducersOutliveRetentionAndPowerFailure(t *testing.T) {
	for seed := range testseed.Range(t, 5) {
		Run(t, Options{Nodes: 1, Seed: seed, Set: []string{"log.retention.ms=60000"}}, func(c *Cluster) {
			c.CreateTopic("t", []int32{1})
			c.Write("t", 3) // each by a new producer
			c.Sleep(6 * time.Minute)
			c.Crash(PowerFailure, 1)
			c.Start(1)
			c.AwaitInSync()
			described, err := kadm.NewClient(c.Client()).DescribeProducers(c.Context(), kadm.TopicsSet{"t": {0: {}}})
			c.Must(err)
			if records, producers := len(c.Read("t")), len(described.SortedProducers()); records != 0 || producers != 3 {
				c.Errorf("the partition has %d records and %d producers, want 0 and 3", records, producers)
			}
		})
	}
}
