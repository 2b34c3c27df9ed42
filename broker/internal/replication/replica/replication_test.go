package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/broker/internal/replication/remotelog/remotelogtest"
	"weir/controller"
	"weir/protocol"
)

func inRing(t *testing.T, fn func(x *ring), settings ...string) {
	synctest.Test(t, func(t *testing.T) {
		x := newRing(t, settings...)
		defer x.close()
		fn(x)
	})
}

// TestReplicates checks that acks=all acknowledges records when all replicas have them, and without
// delay. Neither a new partition nor the next record may wait for the end of a long poll.
func TestReplicates(t *testing.T) {
	inRing(t, func(x *ring) {
		other := x.topic("other", 1, 2, 3)
		if _, code := x.produce(1, other, 1); code != protocol.None {
			t.Fatal(code)
		}
		x.pass(time.Second)
		began := time.Now()
		id := x.topic("t", 1, 2, 3)
		for range 5 {
			if _, code := x.produce(1, id, 3); code != protocol.None {
				t.Fatal(code)
			}
		}
		if d := time.Since(began); d > 100*time.Millisecond {
			t.Errorf("five batches took %v, want at most 100ms", d)
		}
		for n := int32(2); n <= 3; n++ {
			if !bytes.Equal(x.log(n, id), x.log(1, id)) {
				t.Errorf("the log of broker %d differs from the leader's", n)
			}
		}
		x.pass(time.Second)
		if hw, _ := x.end(2, id); hw != 15 {
			t.Errorf("a follower's high watermark is %d, want 15", hw)
		}
	})
}

// TestLeaderHearsLast checks that followers soon retry a partition whose leader gets the metadata
// later than they do, even while other partitions wait for records.
func TestLeaderHearsLast(t *testing.T) {
	inRing(t, func(x *ring) {
		if _, code := x.produce(3, x.topic("other", 3, 1, 2), 1); code != protocol.None {
			t.Fatal(code)
		}
		x.pass(time.Second)
		x.nodes[3].late = 15 * time.Millisecond
		id := x.topic("t", 3, 1, 2)
		x.nodes[3].late = 0
		x.pass(16 * time.Millisecond)
		began := time.Now()
		if _, code := x.produce(3, id, 1); code != protocol.None {
			t.Fatal(code)
		}
		if d := time.Since(began); d > 50*time.Millisecond {
			t.Errorf("acknowledged after %v, want at most 50ms", d)
		}
	})
}

// TestLeaderDies checks that acknowledged records survive the loss of their leader, and that all
// replicas are equal in the end.
func TestLeaderDies(t *testing.T) {
	inRing(t, func(x *ring) {
		id := x.topic("t", 1, 2, 3)
		if _, code := x.produce(1, id, 10); code != protocol.None {
			t.Fatal(code)
		}
		acked := x.log(1, id)
		x.isolate(1)
		// An isolated leader accepts records, but they are not replicated and must not be
		// acknowledged.
		if _, code := x.produce(1, id, 5); code != protocol.RequestTimedOut {
			t.Fatalf("produce to an isolated leader returned %v", code)
		}
		x.fence(1)
		if p := x.state(id); p.Leader != 2 || !slices.Equal(p.ISR, []int32{2, 3}) {
			t.Fatalf("got partition %+v, want leader 2 and ISR 2, 3", p)
		}
		if _, code := x.produce(2, id, 7); code != protocol.None {
			t.Fatal(code)
		}
		x.heal(1)
		x.until("the old leader is in sync again", func() bool { return len(x.state(id).ISR) == 3 })
		if _, code := x.produce(2, id, 1); code != protocol.None {
			t.Fatal(code)
		}
		for n := int32(1); n <= 3; n++ {
			if got := x.log(n, id); !bytes.Equal(got, x.log(2, id)) || !bytes.HasPrefix(got, acked) {
				t.Errorf("the log of broker %d differs from the leader's", n)
			}
		}
		if _, code := x.produce(1, id, 1); code != protocol.NotLeaderOrFollower {
			t.Errorf("produce to the old leader returned %v", code)
		}
	})
}

// TestISRShrinks checks that unreachable replicas leave the ISR and join it again, and that
// min.insync.replicas is enforced.
func TestISRShrinks(t *testing.T) {
	inRing(t, func(x *ring) {
		id := x.topic("t", 1, 2, 3)
		x.produce(1, id, 1)
		x.isolate(3)
		began := time.Now()
		if _, code := x.produce(1, id, 1); code != protocol.RequestTimedOut {
			t.Fatalf("produce with the ISR %v returned %v", x.state(id).ISR, code)
		}
		x.until("broker 3 has left the ISR", func() bool { return slices.Equal(x.state(id).ISR, []int32{1, 2}) })
		if d := time.Since(began); d < 30*time.Second || d > 50*time.Second {
			t.Errorf("broker 3 left the ISR after %v, want about 30s", d)
		}
		if _, code := x.produce(1, id, 1); code != protocol.None {
			t.Fatal(code)
		}
		x.isolate(2)
		if _, code := x.produce(1, id, 1); code != protocol.RequestTimedOut {
			t.Fatal(code)
		}
		x.until("the leader is the only replica in the ISR", func() bool { return slices.Equal(x.state(id).ISR, []int32{1}) })
		if _, code := x.produce(1, id, 1); code != protocol.NotEnoughReplicas {
			t.Fatal(code)
		}
		x.heal(2)
		x.heal(3)
		x.until("all are in sync", func() bool { return len(x.state(id).ISR) == 3 })
		if _, code := x.produce(1, id, 1); code != protocol.None {
			t.Fatal(code)
		}
		for n := int32(2); n <= 3; n++ {
			if !bytes.Equal(x.log(n, id), x.log(1, id)) {
				t.Errorf("the log of broker %d differs from the leader's", n)
			}
		}
	})
}

// TestRestarts restarts one broker after another while records are produced.
func TestRestarts(t *testing.T) {
	inRing(t, func(x *ring) {
		id := x.topic("t", 1, 2, 3)
		for round := range 2 {
			for n := int32(1); n <= 3; n++ {
				leader := x.state(id).Leader
				if _, code := x.produce(leader, id, 3); code != protocol.None {
					t.Fatalf("round %d, broker %d: %v", round, n, code)
				}
				x.stop(n)
				x.fence(n)
				leader = x.state(id).Leader
				if _, code := x.produce(leader, id, 2); code != protocol.None {
					t.Fatalf("round %d, without broker %d: %v", round, n, code)
				}
				x.start(n)
				x.until("in sync", func() bool { return len(x.state(id).ISR) == 3 })
			}
		}
		want := x.log(1, id)
		for n := int32(2); n <= 3; n++ {
			if !bytes.Equal(x.log(n, id), want) {
				t.Errorf("the log of broker %d differs from broker 1's", n)
			}
		}
		if _, end := x.end(1, id); end != 30 {
			t.Errorf("the log ends at %d, want 30", end)
		}
	})
}

// TestTruncationsAreLogged checks that a truncation that removes records is logged. Removing only
// the entry of an epoch without records must not be logged.
func TestTruncationsAreLogged(t *testing.T) {
	const message = "replica truncated because its log diverges from the leader's"
	inRing(t, func(x *ring) {
		id := x.topic("t", 1, 2, 3)
		x.produce(1, id, 3)
		for range 4 {
			leader := x.state(id).Leader
			x.isolate(leader)
			x.fence(leader)
			x.heal(leader)
			x.until("in sync", func() bool { return len(x.state(id).ISR) == 3 })
		}
		if n := x.logged.count(message); n > 0 {
			t.Errorf("%d truncations logged, want none", n)
		}
		leader := x.state(id).Leader
		x.isolate(leader)
		x.produce(leader, id, 5)
		x.fence(leader)
		x.heal(leader)
		x.until("in sync", func() bool { return len(x.state(id).ISR) == 3 })
		if n := x.logged.count(message); n != 1 {
			t.Errorf("%d truncations logged, want 1", n)
		}
	})
}

// TestFarBehind checks that a replica starts anew at the leader's log start if its own log ends
// before. It also checks that DeleteRecords waits for followers.
func TestFarBehind(t *testing.T) {
	inRing(t, func(x *ring) {
		id := x.topic("t", 1, 2, 3)
		for range 4 {
			x.produce(1, id, 5)
		}
		x.pass(time.Second) // followers learn the high watermark
		r := x.nodes[1].m.DeleteRecords(id, 5)
		wantCode(t, "delete", r.Code, protocol.None)
		if r.Ack != nil {
			<-r.Ack.Done()
			wantCode(t, "delete", r.Ack.Code(), protocol.None)
		}
		for n := int32(1); n <= 3; n++ {
			if start := x.logOf(n, id).Start(); start != 5 {
				t.Errorf("the log of broker %d starts at %d, want 5", n, start)
			}
		}
		x.stop(3)
		x.fence(3)
		x.produce(1, id, 5)
		x.pass(time.Second)
		r = x.nodes[1].m.DeleteRecords(id, 23)
		wantCode(t, "delete", r.Code, protocol.None)
		x.start(3)
		x.until("in sync", func() bool { return len(x.state(id).ISR) == 3 })
		log := x.logOf(3, id)
		if start, end := log.Start(), log.End(); start != 23 || end != 25 {
			t.Errorf("log is %d..%d, want 23..25", start, end)
		}
	})
}

// TestFetchersAreDynamic checks that a change of num.replica.fetchers distributes the partitions
// again, and that they are still replicated.
func TestFetchersAreDynamic(t *testing.T) {
	inRing(t, func(x *ring) {
		var ids []partition.ID
		for i := range 8 {
			ids = append(ids, x.topic(fmt.Sprint("t", i), 1, 2, 3))
		}
		fetchers := func() (n, followed int) {
			f := &x.nodes[2].m.fetchers
			f.mu.Lock()
			defer f.mu.Unlock()
			for _, one := range f.byKey {
				one.mu.Lock()
				followed += len(one.wanted)
				one.mu.Unlock()
			}
			return len(f.byKey), followed
		}
		if n, followed := fetchers(); n != 1 || followed != 8 {
			t.Errorf("%d fetchers for %d partitions, want 1 for 8", n, followed)
		}
		for _, want := range []string{"3", "1"} {
			x.mu.Lock()
			x.commit([]controller.Record{&controller.ConfigRecord{ResourceType: controller.BrokerConfig, Name: "num.replica.fetchers", Value: &want}})
			x.mu.Unlock()
			x.pass(time.Second)
			if n, followed := fetchers(); fmt.Sprint(n) != want || followed != 8 {
				t.Errorf("%d fetchers for %d partitions, want %s for 8", n, followed, want)
			}
			for _, id := range ids {
				if _, code := x.produce(1, id, 1); code != protocol.None {
					t.Errorf("%v: %v", id, code)
				}
			}
		}
	})
}

// TestThrottled checks that a replica catches up at the throttled rate if its leader or the replica
// itself is throttled, and quickly otherwise.
func TestThrottled(t *testing.T) {
	const rate = 2000
	for _, side := range []string{"", "leader", "follower"} {
		inRing(t, func(x *ring) {
			id := x.topic("t", 1, 2, 3)
			x.stop(3)
			x.fence(3)
			for range 60 {
				if _, code := x.produce(1, id, 20); code != protocol.None {
					t.Fatal(code)
				}
			}
			size := len(x.log(1, id))
			if side != "" {
				x.mu.Lock()
				all, n := "*", fmt.Sprint(rate)
				x.commit([]controller.Record{
					&controller.ConfigRecord{ResourceType: controller.TopicConfig, ResourceName: "t", Name: side + ".replication.throttled.replicas", Value: &all},
					&controller.ConfigRecord{ResourceType: controller.BrokerConfig, Name: side + ".replication.throttled.rate", Value: &n},
				})
				x.mu.Unlock()
			}
			began := time.Now()
			x.start(3, "replica.fetch.max.bytes=1000")
			x.until("in sync", func() bool { return len(x.state(id).ISR) == 3 })
			got, want := time.Since(began), time.Duration(0)
			if side != "" {
				want = time.Duration(size) * time.Second / rate
			}
			if got < want*8/10 || got > want*12/10+time.Second {
				t.Errorf("throttled side %q: %d bytes took %v, want about %v", side, size, got, want)
			}
			// An in-sync replica is not throttled.
			if _, code := x.produce(1, id, 20); code != protocol.None {
				t.Error(code)
			}
		})
	}
}

func TestThrottledReplicas(t *testing.T) {
	for value, want := range map[string]string{"": "", "*": "0 1 2 ", "0:1,2:1,1:2": "0 2 ", " 1:1 , 7:x, :1, 2:": "1 "} {
		on := throttledOn(value, 1)
		got := ""
		for p := range int32(3) {
			if on.contains(p) {
				got += fmt.Sprint(p, " ")
			}
		}
		if got != want {
			t.Errorf("%q: %q, want %q", value, got, want)
		}
	}
}

// syncEach makes every replica sync each record of the topic t before acknowledging it.
func (x *ring) syncEach() {
	x.mu.Lock()
	one := "1"
	x.commit([]controller.Record{&controller.ConfigRecord{ResourceType: controller.TopicConfig, ResourceName: "t", Name: "flush.messages", Value: &one}})
	x.mu.Unlock()
	x.pass(time.Second)
}

// TestFollowerSyncsFirst checks that with flush.messages=1 a follower only acknowledges records
// that are on its disk.
func TestFollowerSyncsFirst(t *testing.T) {
	inRing(t, func(x *ring) {
		id := x.topic("t", 1, 2, 3)
		x.syncEach()
		gate := make(chan error)
		x.nodes[2].store.syncGate = gate
		if _, code := x.produce(1, id, 1); code != protocol.RequestTimedOut {
			t.Errorf("acknowledged before it was synced: %v", code)
		}
		if hw, _ := x.end(1, id); hw != 0 {
			t.Errorf("high watermark is %d, want 0", hw)
		}
		close(gate)
		x.until("it is acknowledged", func() bool { hw, _ := x.end(1, id); return hw == 1 })
	})
}

// TestFollowerSyncsFirstForNewLeader checks the same for a new leader that is elected while the
// follower is still syncing.
func TestFollowerSyncsFirstForNewLeader(t *testing.T) {
	inRing(t, func(x *ring) {
		id := x.topic("t", 1, 3, 2)
		x.syncEach()
		gate := make(chan error)
		x.nodes[2].store.syncGate = gate
		x.produce(1, id, 1)
		x.fence(1)
		x.until("another leads", func() bool { return x.state(id).Leader == 3 })
		x.pass(3 * time.Second)
		if hw, end := x.end(3, id); hw != 0 || end != 1 {
			t.Errorf("high watermark is %d of %d, although the other replica has nothing on its disk", hw, end)
		}
		close(gate)
		x.until("it is acknowledged", func() bool { hw, _ := x.end(3, id); return hw == 1 })
	})
}

// TestFollowerWithoutSync checks that a follower never acknowledges records that its disk failed to
// sync, even if the replica is loaded again.
func TestFollowerWithoutSync(t *testing.T) {
	inRing(t, func(x *ring) {
		id := x.topic("t", 1, 2, 3)
		x.syncEach()
		gate, repaired := make(chan error), make(chan struct{})
		x.nodes[2].store.syncGate = gate
		go func() {
			defer close(gate)
			for {
				select {
				case gate <- errors.New("the disk failed"):
				case <-repaired:
					return
				}
			}
		}()
		if _, code := x.produce(1, id, 1); code != protocol.RequestTimedOut {
			t.Errorf("acknowledged although the sync failed: %v", code)
		}
		if hw, _ := x.end(1, id); hw != 0 {
			t.Errorf("high watermark is %d, want 0", hw)
		}
		close(repaired)
		x.until("it is acknowledged", func() bool { hw, _ := x.end(1, id); return hw == 1 })
	})
}

// tiered is an older part to which records of the log are uploaded.
type tiered struct{ *remotelogtest.Part }

func (t *tiered) Load(context.Context) error { return nil }
func (t *tiered) Highest() int64             { return t.End() - 1 }
func (t *tiered) NewestMs() int64            { return -1 }
func (t *tiered) Expect(_, _, _ int64)       {}

// TestFollowerBeginsBehindUploadedRecords checks that a new follower copies the log of its leader,
// or only what is not in tiered storage, as the setting says.
func TestFollowerBeginsBehindUploadedRecords(t *testing.T) {
	for setting, want := range map[string]int64{"false": 10, "true": 20} {
		inRing(t, func(x *ring) {
			part := &tiered{&remotelogtest.Part{}}
			part.Add(olderBatch(0, 0, 10))
			for _, n := range x.nodes {
				n.m.cfg.Older = func(string, partition.ID) remotelog.Part { return part }
			}
			x.isolate(3)
			x.fence(3)
			id := x.topic("t", 1, 2, 3)
			on := "true"
			x.mu.Lock()
			x.commit([]controller.Record{
				&controller.ConfigRecord{ResourceType: controller.TopicConfig, ResourceName: "t", Name: "remote.storage.enable", Value: &on},
				&controller.ConfigRecord{ResourceType: controller.BrokerConfig, Name: "follower.fetch.last.tiered.offset.enable", Value: &setting},
			})
			x.mu.Unlock()
			for range 2 {
				if _, code := x.produce(1, id, 10); code != protocol.None {
					t.Fatal(code)
				}
			}
			part.Add(olderBatch(10, 0, 10))
			x.heal(3)
			x.until("broker 3 has all records", func() bool { _, end := x.end(3, id); return end == 30 })
			if start := x.logOf(3, id).Start(); start != want {
				t.Errorf("with %s, the log of the new follower begins at %d, want %d", setting, start, want)
			}
		})
	}
}

// TestFollowerBeginsBehindOlderRecords checks that a follower copies only the log of its leader,
// and that it then leads with its own older part, and with the epochs of both.
func TestFollowerBeginsBehindOlderRecords(t *testing.T) {
	inRing(t, func(x *ring) {
		part := &remotelogtest.Part{}
		part.Add(olderBatch(0, 0, 20))
		for _, n := range x.nodes {
			n.m.cfg.Older = func(string, partition.ID) remotelog.Part { return part }
		}
		id := x.topic("t", 1, 2, 3)
		if base, code := x.produce(1, id, 5); code != protocol.None || base != 20 {
			t.Fatalf("the first record is at %d (%v)", base, code)
		}
		x.isolate(1)
		x.fence(1)
		if _, code := x.produce(2, id, 5); code != protocol.None {
			t.Fatal(code)
		}
		b := &bed{t: t, m: x.nodes[2].m}
		if got := b.consume(id, 0); !slices.Equal(got, offsetRange(0, 30)) {
			t.Errorf("the new leader returns the records %v", got)
		}
		if r := b.m.ListOffset(id, earliestLocal, partition.ReadUncommitted, -1, true); r.Offset != 20 {
			t.Errorf("the log of the new leader begins at %d", r.Offset)
		}
		if end, code := b.m.EpochEnd(id, -1, 0); code != protocol.None || end.Epoch != 0 || end.End != 25 {
			t.Errorf("epoch 0 ends at %+v (%v)", end, code)
		}
	})
}
