package replica

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/internal/sys/budget"
	"weir/protocol"
	"weir/protocol/record"
)

const (
	mostProducers = 400
	producerIdle  = partition.MinProducerIdleMs * time.Millisecond
)

func producerBudget() *budget.Budget {
	return budget.New(budget.Limits{Memory: mostProducers * memoryPerProducer})
}

// floodBed is a broker with a topic of four partitions.
type floodBed struct {
	*bed
	id     protocol.UUID
	logged *logCounter
}

func newFloodBed(t *testing.T, shared *budget.Budget) *floodBed {
	b := &floodBed{bed: newBed(t, 1), logged: &logCounter{lines: map[string]int{}}}
	b.cfg.Log = slog.New(b.logged)
	b.restart(shared)
	t.Cleanup(b.close)
	b.id = b.topic("t", []int32{1}, 0, 0, 0, 0)
	return b
}

func (b *floodBed) restart(shared *budget.Budget) {
	b.close()
	b.cfg.Budget = shared
	b.open()
}

func producerBatch(producer int64, seq int32) []byte {
	x := record.Builder{LeaderEpoch: -1, HasProducer: true, ProducerID: producer, BaseSequence: seq}
	x.Add(time.Now().UnixMilli(), nil, nil)
	return x.Bytes()
}

// send writes to the producer's partition.
func (b *floodBed) send(producer int64, seq int32) partition.AppendResult {
	return b.append(partition.ID{Topic: b.id, Partition: int32(producer % 4)}, 1, producerBatch(producer, seq))
}

// flood returns how many of n new producers are accepted.
func (b *floodBed) flood(first, n int64) (accepted int) {
	for i := range n {
		if res := b.send(first+i, 0); res.Code == protocol.None {
			accepted++
		} else if res.Code != protocol.NotEnoughReplicas || res.Message == "" {
			b.t.Fatalf("a new producer got %+v", res)
		}
		synctest.Wait()
	}
	return accepted
}

func (b *floodBed) wantAccepted(when string, first, n int64, want int) {
	b.t.Helper()
	if got := b.flood(first, n); got != want {
		b.t.Fatalf("%s: %d of %d new producers are accepted, want %d", when, got, n, want)
	}
}

// known returns the number of producers in all partitions.
func (b *floodBed) known() (n int) {
	for i := range int32(4) {
		useReplica(b.t, b.m, partition.ID{Topic: b.id, Partition: i}, func(r *replica) { n += r.p.Producers() })
	}
	return n
}

func TestFloodOfProducers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFloodBed(t, producerBudget())
		b.wantAccepted("at first", 0, 1000, mostProducers)
		<-time.After(producerIdle - time.Second)
		wantCode(t, "a known producer", b.send(1, 1).Code, protocol.None)
		if n := b.logged.count(producersRejected); n != 1 || b.known() != mostProducers {
			t.Fatalf("%d warnings, and %d producers are known", n, b.known())
		}
		<-time.After(2 * producerCheckEvery)
		if n := b.logged.count(producersExpired); n != 1 || b.known() != 1 {
			t.Fatalf("%d warnings, and %d producers are known", n, b.known())
		}
		b.restart(b.cfg.Budget)
		if n := b.known(); n != 1 {
			t.Errorf("%d producers are known after a restart, want 1", n)
		}
		b.wantAccepted("after the expiry", 1000, 1000, mostProducers)
	})
}

// Idle producers stay while memory suffices, and expire before a new one has to wait.
func TestIdleProducersMakeSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFloodBed(t, producerBudget())
		b.flood(0, mostProducers/4*3)
		<-time.After(time.Hour)
		if n := b.known(); n != mostProducers/4*3 {
			t.Fatalf("only %d producers are known", n)
		}
		b.wantAccepted("after an hour", 1000, mostProducers, mostProducers)
	})
}

func TestBrokersShareProducerLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared := producerBudget()
		a, b := newFloodBed(t, shared), newFloodBed(t, shared)
		a.flood(0, mostProducers)
		b.wantAccepted("beside a full broker", 0, 1, 0)
		<-time.After(producerIdle + 2*producerCheckEvery)
		b.wantAccepted("beside an idle broker", 0, 1000, mostProducers)
		b.change(&controller.RemoveTopicRecord{TopicID: b.id})
		a.wantAccepted("after the topic is deleted", 1000, 1000, mostProducers)
		a.close()
		if live, replayed := shared.Producers.Live.Load(), shared.Producers.Replayed.Load(); live != 0 || replayed != 0 {
			t.Errorf("%d and %d producers are still counted", live, replayed)
		}
	})
}

func TestRestartWithProducers(t *testing.T) {
	for name, x := range map[string]struct {
		before      *budget.Budget
		least, most int
	}{
		"the same limit": {producerBudget(), mostProducers, mostProducers},
		"no limit":       {budget.New(budget.Limits{}), mostProducers, mostProducers * 7 / 4},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFloodBed(t, x.before)
				written := b.flood(0, 10*mostProducers)
				b.restart(producerBudget())
				if n := b.known(); n < x.least || n > x.most || (n < written) != (b.logged.count(producersTrimmed) == 1) {
					t.Errorf("%d of %d producers are known, with %d warnings", n, written, b.logged.count(producersTrimmed))
				}
				for id := written - 40; id < written; id++ {
					if res := b.send(int64(id), 0); res.Code != protocol.None || res.BaseOffset != int64(id/4) {
						t.Fatalf("the retry of producer %d got %+v", id, res)
					}
				}
				b.wantAccepted("after the restart", 10_000, 1000, mostProducers)
			})
		})
	}
}

// A follower that has caught up with a long history, and then leads, recognizes recent retries.
func TestProducersAfterFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newRing(t)
		defer x.close()
		x.stop(2)
		x.fence(2)
		id := x.topic("t", 1, 2, 3)
		send := func(node int32, producer int64) (res partition.AppendResult) {
			x.nodes[node].m.Append(id, &partition.AppendRequest{Version: 11, Acks: -1, Records: producerBatch(producer, 0)}, &res)
			if wantCode(t, "produce", res.Code, protocol.None); res.Ack != nil {
				<-res.Ack.Done()
			}
			return res
		}
		const old, recent = 3 * mostProducers, 2 * mostProducers
		for producer := range int64(old) {
			send(1, producer)
		}
		x.nodes[2].budget = producerBudget()
		x.start(2)
		x.until("broker 2 is in sync", func() bool { return len(x.state(id).ISR) == 3 })
		if known, _ := x.nodes[2].m.Producers(id); len(known) > mostProducers*5/4 {
			t.Errorf("broker 2 has kept %d producers", len(known))
		}
		for producer := range int64(recent) {
			send(1, old+producer)
		}
		x.pass(producerIdle - time.Minute)
		x.isolate(1)
		x.fence(1)
		for producer := int64(old - 10); producer < old+recent; producer++ {
			if got := send(2, producer).BaseOffset; got != producer {
				t.Fatalf("the retry of producer %d got offset %d", producer, got)
			}
		}
	})
}

func TestCopyKeepsAsManyProducersAsItsLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFloodBed(t, budget.New(budget.Limits{}))
		const written = 3000
		for producer := range int64(written) {
			b.send(4*producer, 0)
		}
		b.restart(producerBudget())
		useReplica(t, b.m, partition.ID{Topic: b.id}, func(r *replica) {
			copied, err := r.loadCopyState(r.log, r.topic)
			if err != nil {
				t.Fatal(err)
			}
			if n := copied.Producers(); n < r.p.Producers() || n >= written {
				t.Errorf("the copy has %d producers, and the log %d", n, r.p.Producers())
			}
		})
	})
}
