package api

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/internal/testkit/testseed"
)

// Each response has room for one batch. However the client mixes its requests, a partition with
// records waits for at most one response of each other partition.
func TestFetchBoundsEachPartitionsWait(t *testing.T) {
	const partitions = 6
	synctest.Test(t, func(t *testing.T) {
		random := rand.New(rand.NewPCG(testseed.Get(t), 0))
		b := newFetchBed(t)
		b.createTopic("t", idleTopic, partitions, 1)
		x, other := newTailer(b, -1, partitions), newTailer(b, -1, partitions)
		x.request.MaxBytes = 1
		var read, end, waited [partitions]int64
		for range 600 {
			n := random.Int32N(1 + random.Int32N(partitions)) // the last partitions are often idle
			switch random.IntN(7) {
			case 0, 1, 2:
				b.produce(partition.ID{Topic: idleTopic, Partition: n})
				end[n]++
			case 3:
				x.moved[n] = read[n]
			case 4:
				other.receive(other.send(0))
			default:
				x.receive(x.send(time.Duration(random.IntN(2)) * time.Second))
				for n := range int32(partitions) {
					if offset, ok := x.moved[n]; ok {
						read[n], waited[n] = offset, 0
					} else if read[n] < end[n] {
						if waited[n]++; waited[n] >= partitions {
							t.Fatalf("partition %d has waited for %d responses", n, waited[n])
						}
					}
				}
			}
		}
	})
}

// Only the first remote partition of a request is sure to get a batch, so each must become the first.
func TestRemoteFetchBoundsEachPartitionsWait(t *testing.T) {
	const partitions = 4
	random := rand.New(rand.NewPCG(testseed.Get(t), 0))
	replicas := &split{local: partitions, slow: partitions}
	w, id := newSplitWorld(t, replicas, partitions)
	clients := [...]*Session{w.who, {Principal: w.who.Principal}}
	var waited [len(clients)][partitions]int
	for range 100 {
		c := random.IntN(len(clients))
		w.who = clients[c]
		fetchSizes(w, id, partitions, 0)
		waited[c][replicas.asked[0]] = 0
		for n := range partitions {
			if waited[c][n]++; waited[c][n] > partitions {
				t.Fatalf("partition %d was not the first in %d requests of client %d", n, partitions, c)
			}
		}
	}
}

func TestLaggingReaderDoesNotWaitForMinBytes(t *testing.T) {
	for _, replica := range []int32{-1, 2} {
		synctest.Test(t, func(t *testing.T) {
			b := newFetchBed(t)
			b.createTopic("t", idleTopic, 1, []int32{1, 2}[:max(replica, 1)]...)
			x := newTailer(b, replica, 1)
			x.request.MinBytes, x.partitionBytes, x.moved[0] = 10_000, 400, 0 // five batches
			for range 12 {
				b.produce(partition.ID{Topic: idleTopic})
			}
			for i, want := range []time.Duration{0, 0, time.Second} {
				begin := time.Now()
				if n := x.receive(x.send(time.Second)); n == 0 || time.Since(begin) != want {
					t.Errorf("replica %d, request %d: %d batches after %v, want some after %v", replica, i, n, time.Since(begin), want)
				}
			}
		})
	}
}

// The high watermark moves during the wait of one follower, by the request of another, and between the
// requests of the first. Afterwards, they are as idle as without a selector.
func TestFollowersLearnTheWatermarkSoon(t *testing.T) {
	for _, minBytes := range []int32{1, 1000} {
		synctest.Test(t, func(t *testing.T) {
			b := newFetchBed(t, "replica.selector.class="+rackAware)
			b.createTopic("t", idleTopic, 1, 1, 2, 3)
			fast, slow := newTailer(b, 2, 1), newTailer(b, 3, 1)
			fast.request.MinBytes, slow.request.MinBytes = minBytes, minBytes
			for i, isWaiting := range []bool{true, false} {
				b.produce(partition.ID{Topic: idleTopic})
				slow.receive(slow.send(0))
				fast.receive(fast.send(0))
				fast.receive(fast.send(0))
				var requests []*sentFetch
				if isWaiting {
					requests = append(requests, fast.send(5*time.Second))
					time.Sleep(100 * time.Millisecond) // synctest's clock
				}
				begin := time.Now()
				if requests = append(requests, slow.send(5*time.Second)); !isWaiting {
					requests = append(requests, fast.send(5*time.Second))
				}
				for _, f := range requests {
					r := f.response(t, 16)
					if time.Since(begin) != watermarkLinger || r.Topics[0].Partitions[0].HighWatermark != int64(i+1) {
						t.Fatalf("got %s after %v, want the high watermark %d", summary(r), time.Since(begin), i+1)
					}
				}
			}
			b.visits.Store(0)
			begin := time.Now()
			if fast.receive(fast.send(5 * time.Second)); time.Since(begin) != 5*time.Second || b.visits.Load() > 0 {
				t.Errorf("an idle follower waited for %v, and visited %d partitions", time.Since(begin), b.visits.Load())
			}
		})
	}
}
