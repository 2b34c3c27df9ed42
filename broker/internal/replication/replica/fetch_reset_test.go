package replica

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/broker/internal/replication/remotelog/remotelogtest"
	"weir/controller"
	"weir/protocol"
)

// gatedTier blocks each StateAt until the test sends its result.
type gatedTier struct {
	tiered
	results chan error
	reads   atomic.Int32 // in progress
	isDeaf  atomic.Bool  // a read that is canceled still waits for its result
}

func (g *gatedTier) StateAt(ctx context.Context, _ int64) ([]byte, error) {
	g.reads.Add(1)
	defer g.reads.Add(-1)
	select {
	case err := <-g.results:
		return nil, err
	case <-ctx.Done():
		if g.isDeaf.Load() {
			return nil, <-g.results
		}
		return nil, ctx.Err()
	}
}

// behindTier creates three tiered partitions with the local offsets 10 to 15, for which broker 3 waits
// for the producer state. Other topics are not tiered.
func behindTier(x *ring) (store *gatedTier, ids []partition.ID) {
	store = &gatedTier{tiered: tiered{&remotelogtest.Part{}}, results: make(chan error)}
	store.Add(olderBatch(0, 0, 10))
	for _, n := range x.nodes {
		n.m.cfg.Older = func(topic string, _ partition.ID) remotelog.Part {
			if topic == "local" {
				return nil
			}
			return store
		}
	}
	x.isolate(3)
	x.fence(3)
	for _, name := range []string{"a", "b", "c"} {
		id := x.topic(name, 1, 2, 3)
		_, code := x.produce(1, id, 5)
		wantCode(x.t, "produce", code, protocol.None)
		x.mu.Lock()
		x.commit([]controller.Record{&controller.ConfigRecord{
			ResourceType: controller.TopicConfig, ResourceName: name, Name: "remote.storage.enable", Value: new("true"),
		}})
		x.mu.Unlock()
		ids = append(ids, id)
	}
	x.heal(3)
	x.until("broker 3 reads a state", func() bool { return store.reads.Load() > 0 })
	return store, ids
}

func (x *ring) countInSync(ids []partition.ID) (n int) {
	for _, id := range ids {
		if len(x.state(id).ISR) == 3 {
			n++
		}
	}
	return n
}

// While a follower waits for tiered storage, it replicates the leader's other partitions, including
// those whose state it has just read.
func TestSlowTierDelaysOnlyItsPartition(t *testing.T) {
	inRing(t, func(x *ring) {
		store, ids := behindTier(x)
		local := x.topic("local", 1, 2, 3)
		began := time.Now() // virtual
		if _, code := x.produce(1, local, 1); code != protocol.None || time.Since(began) > time.Second {
			x.t.Fatalf("a record of a local topic got %v after %v", code, time.Since(began))
		}
		for want, result := range []error{errors.New("the store failed"), nil, nil, nil} {
			if n := store.reads.Load(); n != 1 {
				x.t.Fatalf("%d states are being read, want 1", n)
			}
			store.results <- result
			x.pass(200 * time.Millisecond)
			if got := x.countInSync(ids); got != want {
				x.t.Fatalf("%d partitions are in sync, want %d", got, want)
			}
		}
	})
}

// Partitions that wait for their state continue with a new leader.
func TestLeaderChangesDuringStateRead(t *testing.T) {
	inRing(t, func(x *ring) {
		store, ids := behindTier(x)
		x.isolate(1)
		x.fence(1)
		x.pass(time.Second)
		close(store.results)
		for _, id := range ids {
			x.until("broker 3 has all records", func() bool { _, end := x.end(3, id); return end == 15 })
		}
	})
}

// The same broker can lead again with another log, so a state from its earlier epoch is read again.
func TestStateOfEarlierEpochIsDiscarded(t *testing.T) {
	inRing(t, func(x *ring) {
		store, ids := behindTier(x)
		defer close(store.results)
		store.isDeaf.Store(true)
		x.mu.Lock()
		for _, id := range ids {
			x.commit([]controller.Record{&controller.PartitionChangeRecord{TopicID: id.Topic, Leader: 1, LeaderRecoveryState: -1}})
		}
		x.mu.Unlock()
		x.pass(time.Second)
		for want := range len(ids) + 1 {
			store.results <- nil
			x.pass(time.Second)
			if got := x.countInSync(ids); got != want {
				x.t.Fatalf("%d partitions are in sync after %d reads, want %d", got, want+1, want)
			}
		}
	})
}

func TestStopCancelsStateRead(t *testing.T) {
	inRing(t, func(x *ring) {
		behindTier(x)
		began := time.Now() // virtual
		if x.stop(3); time.Since(began) > time.Second {
			x.t.Errorf("the broker stopped after %v", time.Since(began))
		}
	})
}
