package api

import (
	"cmp"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/protocol"
	"weir/protocol/record"
)

var idleTopic = protocol.UUID{0: 7}

// tailer reads all partitions of idleTopic in a fetch session.
type tailer struct {
	bed     *fetchBed
	request kmsg.FetchRequest
	moved   map[int32]int64 // the offsets that the next request reports

	partitionBytes int32 // 1 MiB if 0
}

// newTailer returns a consumer, or a follower if replica is not -1, whose partitions are idle.
func newTailer(b *fetchBed, replica, partitions int32) *tailer {
	x := &tailer{bed: b, request: kmsg.NewFetchRequest(), moved: map[int32]int64{}}
	x.request.Version, x.request.ReplicaState.ID, x.request.MinBytes, x.request.MaxBytes = 16, replica, 1, 1<<20
	x.request.SessionEpoch = 0
	for n := range partitions {
		x.moved[n] = 0
	}
	x.receive(x.send(0))
	x.receive(x.send(0))
	return x
}

func (x *tailer) send(wait time.Duration) *sentFetch {
	q := x.request
	q.MaxWaitMillis = int32(wait.Milliseconds())
	for n, offset := range x.moved {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = n, offset, cmp.Or(x.partitionBytes, 1<<20)
		q.Topics = append(q.Topics, kmsg.FetchRequestTopic{TopicID: idleTopic, Partitions: []kmsg.FetchRequestTopicPartition{p}})
	}
	clear(x.moved)
	x.request.SessionEpoch++
	return x.bed.send(&Session{Principal: "User:a"}, &q, nil)
}

// receive waits for a response, and returns the number of its batches.
func (x *tailer) receive(f *sentFetch) (batches int) {
	r := f.response(x.bed.t, x.request.Version)
	x.request.SessionID = r.SessionID
	for _, topic := range r.Topics {
		for _, p := range topic.Partitions {
			for rest := p.RecordBatches; len(rest) > 0; batches++ {
				x.moved[p.Partition], rest = record.Batch(rest).NextOffset(), rest[record.Batch(rest).Size():]
			}
		}
	}
	return batches
}

func TestFetchVisitsOnlyChangedPartitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFetchBed(t)
		b.createTopic("t", idleTopic, 100, 1, 2)
		consumer, follower := newTailer(b, -1, 100), newTailer(b, 2, 100)
		b.visits.Store(0)
		consuming, following := consumer.send(time.Second), follower.send(time.Second)
		if synctest.Wait(); b.visits.Load() != 0 {
			t.Fatalf("idle sessions visited %d partitions", b.visits.Load())
		}
		b.produce(partition.ID{Topic: idleTopic, Partition: 42})
		if n := follower.receive(following); n != 1 {
			t.Fatalf("the follower got %d batches, want 1", n)
		}
		follower.receive(follower.send(0))
		if n := consumer.receive(consuming); n != 1 || b.visits.Load() > 5 {
			t.Fatalf("the consumer got %d batches after %d visits, want 1 after at most 5", n, b.visits.Load())
		}
	})
}

// The requests of a session count as fetches of its idle partitions, and only those requests.
// A partition that subscribes at the start of a long poll reports its offsets at the end, although the
// request has released its result in between.
func TestWaitingFetchReportsSubscribedPartitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFetchBed(t)
		b.createTopic("t", idleTopic, 1, 1)
		x := newTailer(b, -1, 1)
		b.produce(partition.ID{Topic: idleTopic})
		x.moved[0] = 1
		r := x.send(time.Second).response(t, x.request.Version)
		if len(r.Topics) != 1 || r.Topics[0].Partitions[0].HighWatermark != 1 {
			t.Errorf("the response has %+v, want a high watermark of 1", r.Topics)
		}
	})
}

func TestIdleFollowerStaysInSyncUntilItDies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFetchBed(t) // followers may lag for 30 s, which is checked every 3 s
		b.createTopic("t", idleTopic, 1, 1, 2)
		follower := newTailer(b, 2, 1)
		for range 20 { // the last request is at 95 s
			follower.receive(follower.send(5 * time.Second))
		}
		b.produce(partition.ID{Topic: idleTopic})
		time.Sleep(25 * time.Second) // synctest's clock
		if list := b.takeProposals(); len(list) > 0 {
			t.Fatalf("the follower was removed although it had fetched 28 s before the check: %+v", list)
		}
		time.Sleep(2 * time.Second) // synctest's clock
		if list := b.takeProposals(); len(list) != 1 || len(list[0].ISR) != 1 {
			t.Fatalf("the follower was not removed 32 s after its last request: %+v", list)
		}
	})
}

// A follower that the controller has rejected is proposed again, although its partition is idle.
func TestIdleFollowerJoinsTheISR(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFetchBed(t)
		b.createTopic("t", idleTopic, 1, 1, 2)
		b.apply(&controller.PartitionChangeRecord{
			TopicID: idleTopic, Leader: controller.NoLeaderChange, ISR: []int32{1}, LeaderRecoveryState: -1,
		})
		follower := newTailer(b, 2, 1)
		for range 2 {
			for range 3 {
				follower.receive(follower.send(500 * time.Millisecond))
			}
			if list := b.takeProposals(); len(list) != 1 {
				t.Fatalf("got the proposals %+v, want one", list)
			}
			b.answer(&partition.Answer{Code: protocol.IneligibleReplica})
		}
	})
}

// A follower's long wait must not delay a new high watermark.
func TestIdleFollowerWaitsOnlyWhileNothingChanges(t *testing.T) {
	for _, change := range []time.Duration{100 * time.Millisecond, 2 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			b := newFetchBed(t)
			b.createTopic("t", idleTopic, 1, 1, 2, 3)
			fast, slow := newTailer(b, 2, 1), newTailer(b, 3, 1)
			b.produce(partition.ID{Topic: idleTopic})
			slow.receive(slow.send(0))
			fast.receive(fast.send(0))
			fast.receive(fast.send(0))
			begin := time.Now()
			waiting := fast.send(5 * time.Second)
			time.Sleep(change) // synctest's clock
			slow.receive(slow.send(0))
			r := waiting.response(t, 16)
			if want := max(change, 500*time.Millisecond); time.Since(begin) != want || r.Topics[0].Partitions[0].HighWatermark != 1 {
				t.Errorf("got %s after %v, want the high watermark 1 after %v", summary(r), time.Since(begin), want)
			}
		})
	}
}

// A delayed request of an old connection lowers the follower's offset at the leader. The session must
// report the offset again, or the high watermark would stay behind.
func TestIdleFollowerCorrectsADelayedFetch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFetchBed(t)
		b.createTopic("t", idleTopic, 1, 1, 2, 3)
		fast, slow := newTailer(b, 2, 1), newTailer(b, 3, 1)
		id := partition.ID{Topic: idleTopic}
		b.produce(id)
		fast.receive(fast.send(0))
		fast.receive(fast.send(0))
		delayed := &tailer{bed: b, request: fast.request, moved: map[int32]int64{0: 0}}
		delayed.request.SessionID, delayed.request.SessionEpoch = 0, -1
		delayed.receive(delayed.send(0))
		fast.receive(fast.send(0))
		slow.receive(slow.send(0))
		slow.receive(slow.send(0))
		if got := b.ListOffset(id, -1, partition.ReadUncommitted, -1, true).Offset; got != 1 {
			t.Errorf("the high watermark is %d, want 1", got)
		}
	})
}

// Idle partitions no longer wake a request whose session is closed or has a later request.
func TestFetchStopsWaitingWithoutItsSession(t *testing.T) {
	for _, epoch := range []int32{-1, 3} {
		synctest.Test(t, func(t *testing.T) {
			b := newFetchBed(t)
			b.createTopic("t", idleTopic, 1, 1)
			x := newTailer(b, -1, 1)
			waiting := x.send(time.Hour)
			x.request.SessionEpoch = epoch
			x.receive(x.send(0))
			if synctest.Wait(); !waiting.isDone() {
				t.Errorf("the request still waits after one with epoch %d", epoch)
			}
		})
	}
}

// Appends race with reads and subscriptions. Time advances only if all goroutines wait, which means
// that a wake-up was lost.
func TestFetchLosesNoWakeUp(t *testing.T) {
	const partitions, rounds = 4, 300
	synctest.Test(t, func(t *testing.T) {
		b := newFetchBed(t)
		b.createTopic("t", idleTopic, partitions, 1, 2)
		follower, consumer := newTailer(b, 2, partitions), newTailer(b, -1, partitions)
		checked := newTailer(b, -1, partitions)
		checked.request.MinBytes = 2
		begin := time.Now()
		for range rounds {
			var all sync.WaitGroup
			for n := range int32(partitions) {
				all.Go(func() { b.produce(partition.ID{Topic: idleTopic, Partition: n}) })
			}
			for _, x := range []*tailer{follower, consumer, checked} {
				all.Go(func() {
					for got := 0; got < partitions && time.Since(begin) == 0; {
						got += x.receive(x.send(time.Minute))
					}
					x.receive(x.send(0)) // the follower confirms the records
				})
			}
			if all.Wait(); time.Since(begin) > 0 {
				t.Fatal("a request waited although there were records")
			}
		}
	})
}
