package partition

import (
	"math/rand/v2"
	"slices"
	"testing"

	"weir/broker/internal/replication/partition/memlog"
	"weir/internal/testkit/testheap"
	"weir/internal/testkit/testseed"
	"weir/protocol"
	"weir/protocol/record"
)

// limited is a partition that is alone under its ProducerLimit.
type limited struct {
	*Partition
	t                      *testing.T
	nowMs                  int64
	mostLive, mostReplayed int
	peakReplayed           int
}

func (l *limited) NowMs() int64 { return l.nowMs }

func (l *limited) Admits() bool {
	live, _ := l.CountProducers()
	return live < l.mostLive
}

func (l *limited) KeepReplayed(n int) int {
	l.peakReplayed = max(l.peakReplayed, n)
	return l.mostReplayed
}

// loadLimited returns a follower.
func loadLimited(t *testing.T, log Log, mostLive, mostReplayed int) *limited {
	cfg := testTopic()
	l := &limited{Partition: New(ID{}, 1, log, &cfg, &Settings{}, nil), t: t, nowMs: 1e12, mostLive: mostLive, mostReplayed: mostReplayed}
	l.LimitProducers(l)
	if err := l.Load(-1); err != nil {
		t.Fatal(err)
	}
	l.BecomeFollower(&Metadata{Leader: 2}, &Effects{})
	return l
}

func (l *limited) lead() *limited {
	l.BecomeLeader(l.nowMs, &Metadata{Leader: 1, LeaderEpoch: 1, PartitionEpoch: 1, Replicas: []int32{1}, ISR: []int32{1}}, &Effects{})
	return l
}

// idempotentAt returns a batch whose timestamp says nothing about the time of the test.
func idempotentAt(offset, id int64, seq int32) record.Batch {
	b := record.Builder{BaseOffset: offset, HasProducer: true, ProducerID: id, BaseSequence: seq}
	b.Add(id%2*2e12, nil, nil)
	return b.Bytes()
}

func (l *limited) append(b record.Batch, q AppendRequest) (r Appended) {
	set, err := record.Check(b)
	if err != nil {
		l.t.Fatal(err)
	}
	l.AppendAsLeader(l.nowMs, &Append{AppendRequest: &q, Records: b, Set: set}, &r, &Effects{})
	return r
}

func (l *limited) send(id int64, seq int32, want protocol.Code) {
	l.t.Helper()
	if got := l.append(idempotentAt(0, id, seq), AppendRequest{}).Code; got != want {
		l.t.Fatalf("producer %d, sequence number %d: got %v, want %v", id, seq, got, want)
	}
}

func (l *limited) sendInTxn(id int64, seq int32, want protocol.Code) {
	l.t.Helper()
	b := record.Builder{HasProducer: true, Transactional: true, ProducerID: id, BaseSequence: seq}
	b.Add(1, nil, nil)
	g, _ := l.StartVerification(l.nowMs, id, 0, seq, false)
	if got := l.append(b.Bytes(), AppendRequest{Guard: g}).Code; got != want {
		l.t.Fatalf("producer %d, sequence number %d: got %v, want %v", id, seq, got, want)
	}
}

func (l *limited) expireIdle(n int) {
	idle := IdleProducers{}
	l.CountIdleProducers(idle)
	if cutoff, ok := idle.Cutoff(n); ok {
		l.ExpireIdleProducers(cutoff)
	}
}

func (l *limited) wantIDs(when string, want ...int64) {
	l.t.Helper()
	if got := l.producers.sortedIDs(); !slices.Equal(got, want) {
		l.t.Fatalf("%s: the producers are %v, want %v", when, got, want)
	}
}

func TestLongestIdleProducersExpireFirst(t *testing.T) {
	l := loadLimited(t, &memlog.Log{}, 10, 10).lead()
	l.sendInTxn(9, 0, protocol.None)
	for _, id := range []int64{1, 4, 3, 2} {
		l.send(id, 0, protocol.None)
		l.nowMs += 1000
	}
	l.nowMs += 500
	l.send(1, 1, protocol.None)
	l.nowMs += MinProducerIdleMs - 1
	l.expireIdle(2)
	l.wantIDs("after two have expired", 1, 2, 9)
	l.expireIdle(10)
	l.wantIDs("just within five minutes", 1, 9)
	l.nowMs += 1000
	l.expireIdle(10)
	l.wantIDs("after five minutes", 9)
	l.send(4, 1, protocol.None) // as after producer.id.expiration.ms
}

func TestLimitRejectsOnlyNewProducers(t *testing.T) {
	l := loadLimited(t, &memlog.Log{}, 1, 10).lead()
	l.send(7, 0, protocol.None)
	l.nowMs += MinProducerIdleMs
	l.expireIdle(1)
	l.send(1, 0, protocol.None)
	for id := range int64(100) {
		if r := l.append(idempotentAt(0, 2+id, int32(id%2)), AppendRequest{}); r.Code != protocol.NotEnoughReplicas || !r.TooManyProducers {
			t.Fatalf("a new producer got %+v", r)
		}
	}
	if live, _ := l.CountProducers(); live != 1 {
		t.Errorf("%d producers take memory, want 1", live)
	}
	l.send(1, 1, protocol.None)
	for name, r := range map[string]Appended{
		"no producer": l.append(plainAt(0), AppendRequest{}),
		"marker":      l.append(markerAt(0, 7, 0), AppendRequest{Coordinator: true}),
		"coordinator": l.append(txnBatch(0, 8, 0), AppendRequest{Coordinator: true}),
	} {
		if r.Code != protocol.None {
			t.Errorf("%s: %v", name, r.Code)
		}
	}
	// The producer has expired before its marker.
	l.sendInTxn(7, 5, protocol.NotLeaderOrFollower)
	l.sendInTxn(7, 5, protocol.None)
}

// Capacity can appear between two requests that a producer has in flight.
func TestBatchDoesNotOvertakeRejectedOne(t *testing.T) {
	const full, retry = protocol.NotEnoughReplicas, protocol.NotLeaderOrFollower
	type step struct {
		seq  int32
		want protocol.Code
	}
	for name, x := range map[string]struct {
		send  func(*limited, int64, int32, protocol.Code)
		steps []step
	}{
		"new":           {(*limited).send, []step{{0, full}, {1, retry}, {0, 0}, {1, 0}}},
		"expired":       {(*limited).send, []step{{5, full}, {6, retry}, {5, full}, {6, retry}, {5, 0}, {6, 0}}},
		"transactional": {(*limited).sendInTxn, []step{{0, full}, {1, retry}, {0, 0}, {1, 0}}},
	} {
		t.Run(name, func(t *testing.T) {
			l := loadLimited(t, &memlog.Log{}, 10, 10).lead()
			l.send(1, 0, protocol.None)
			for _, s := range x.steps {
				if l.mostLive = 10; s.want == full {
					l.mostLive = 0
				}
				x.send(l, 2, s.seq, s.want)
			}
		})
	}
}

func TestReplayKeepsTheLatestProducers(t *testing.T) {
	batches := []record.Batch{txnBatch(0, 200, 0)}
	for offset := range int64(100) {
		batches = append(batches, idempotentAt(1+offset, 100-offset, 0))
	}
	log := &memlog.Log{}
	unlimited := followerOfLog(t, log)
	replicate(t, unlimited, 0, 0, batches...)
	all := map[string]*limited{"log": loadLimited(t, log.Clone(), 2, 3)}
	if err := unlimited.SaveSnapshot(); err != nil {
		t.Fatal(err)
	}
	all["snapshot"] = loadLimited(t, log.Clone(), 2, 3)
	all["leader"] = loadLimited(t, &memlog.Log{}, 2, 3)
	replicate(t, all["leader"].Partition, 101, 0, batches...)
	all["remote log"] = loadLimited(t, log.Clone(), 2, 3)
	if err := all["remote log"].AdoptProducers(encodeState(nil, &unlimited.epochs, &unlimited.producers)); err != nil {
		t.Fatal(err)
	}
	for from, l := range all {
		l.wantIDs("from the "+from, 1, 2, 3, 200)
		if l.peakReplayed > 4 {
			t.Errorf("from the %s: %d producers were in memory", from, l.peakReplayed)
		}
		l.expireIdle(10)
		l.wantIDs("after a replay of unknown age", 1, 2, 3, 200)
		l.lead().send(300, 0, protocol.None)
	}
}

func TestFollowerInSyncKeepsRecentProducers(t *testing.T) {
	l := loadLimited(t, &memlog.Log{}, 1, 1)
	for offset := range int64(5) {
		replicate(t, l.Partition, offset, offset, idempotentAt(offset, offset, 0))
		l.nowMs += 1000
	}
	if err := l.TruncateTo(4, &Effects{}); err != nil {
		t.Fatal(err)
	}
	l.nowMs += MinProducerIdleMs - 5000
	l.expireIdle(10)
	l.wantIDs("after a truncation", 1, 2, 3)
	if r := l.lead().append(idempotentAt(0, 1, 0), AppendRequest{}); !r.Duplicate {
		t.Errorf("a retry got %+v", r)
	}
}

func TestExpiredProducersDoNotReturnWithLoad(t *testing.T) {
	log := &memlog.Log{}
	l := loadLimited(t, log, 10, 10).lead()
	l.send(1, 0, protocol.None)
	l.nowMs += MinProducerIdleMs
	l.send(2, 0, protocol.None)
	if err := l.SaveSnapshot(); err != nil {
		t.Fatal(err)
	}
	l.expireIdle(10)
	if err := l.SaveExpiry(); err != nil {
		t.Fatal(err)
	}
	loadLimited(t, log.Clone(), 10, 10).wantIDs("after a restart", 2)
}

// A gap in the sequence numbers is accepted only if the producer may have expired, and compaction may
// then have removed its batches with the sequence numbers 1 to 4.
func TestExpiredProducerReturnsToCompactedLog(t *testing.T) {
	for name, x := range map[string]struct {
		own, other           int64 // the offsets of the producer's batch and of another's
		isCompacted, isOlder bool
		isLenient            bool
	}{
		"compacted after its batch":  {own: 0, other: 5, isCompacted: true, isLenient: true},
		"compacted before its batch": {own: 5, other: 0, isCompacted: true},
		"nothing was removed":        {own: 0, other: 1, isCompacted: true},
		"an earlier version's state": {own: 0, other: 1, isCompacted: true, isOlder: true, isLenient: true},
		"not a compacted topic":      {own: 0, other: 5},
	} {
		for _, how := range []string{"copied", "replayed", "from a snapshot", "from a second snapshot"} {
			t.Run(name+"/"+how, func(t *testing.T) {
				log := &memlog.Log{}
				l := loadLimited(t, log, 10, 10)
				batches := []record.Batch{idempotentAt(x.own, 7, 0), idempotentAt(x.other, 8, 0)}
				if x.other < x.own {
					slices.Reverse(batches)
				}
				replicate(t, l.Partition, 6, 6, batches...)
				l.producers.byID[7].isUnproven = x.isOlder
				if how == "replayed" && !x.isOlder {
					l = loadLimited(t, log.Clone(), 10, 10)
				}
				for range map[string]int{"from a snapshot": 1, "from a second snapshot": 2}[how] {
					if err := l.ReplaceSnapshot(); err != nil {
						t.Fatal(err)
					}
					log = log.Clone()
					l = loadLimited(t, log, 10, 10)
				}
				l.topic.CleanupCompact = x.isCompacted
				if l.lead(); x.isLenient {
					l.send(7, 5, protocol.NotLeaderOrFollower)
					l.send(7, 5, protocol.None)
				} else {
					l.send(7, 5, protocol.OutOfOrderSequenceNumber)
					l.send(7, 5, protocol.OutOfOrderSequenceNumber)
					l.send(7, 1, protocol.None)
				}
				l.send(7, 9, protocol.OutOfOrderSequenceNumber)
			})
		}
	}
}

// A producer that is known only from a marker begins at 0, unless its state can have been removed.
func TestMarkerOfExpiredProducer(t *testing.T) {
	for hasExpired, want := range map[bool]protocol.Code{true: protocol.None, false: protocol.OutOfOrderSequenceNumber} {
		l := loadLimited(t, &memlog.Log{}, 10, 10)
		replicate(t, l.Partition, 1, 1, idempotentAt(0, 8, 0))
		if l.nowMs += MinProducerIdleMs; hasExpired {
			l.expireIdle(10)
		}
		marker := record.Marker(record.ControlCommit, 7, 0, 0, 1)
		record.Assign(marker, 1, 0)
		replicate(t, l.Partition, 2, 2, marker)
		l.lead().send(7, 5, want)
	}
}

func TestExpiryFreesMemory(t *testing.T) {
	const n = 20_000
	l := loadLimited(t, &memlog.Log{}, n, n)
	before := testheap.Live()
	for id := range int64(n) {
		l.producers.replayBatch(idempotentAt(id, id, 0))
	}
	if each := (testheap.Live() - before) / n; each > 256 {
		t.Errorf("a producer takes %d bytes", each)
	}
	l.nowMs += MinProducerIdleMs
	l.expireIdle(n)
	if each := (testheap.Live() - before) / n; each > 4 {
		t.Errorf("an expired producer takes %d bytes", each)
	}
	l.wantIDs("after the expiry")
}

// Producers with two requests in flight come, pause and return, while the broker restarts.
func TestLimitKeepsOrderAndIdempotence(t *testing.T) {
	const most = 8
	for seed := range testseed.Range(t, 20) {
		rng, log := rand.New(rand.NewPCG(seed, 0)), &memlog.Log{}
		l := loadLimited(t, log, most, 1000).lead()
		next, wroteMs := map[int64]int32{}, map[int64]int64{}
		meanwhile := func() {
			l.nowMs += rng.Int64N(20_000)
			l.expireIdle(rng.IntN(3))
		}
		for range 500 {
			if nowMs := l.nowMs; rng.IntN(100) == 0 {
				l = loadLimited(t, log, most, 1000).lead()
				l.nowMs = nowMs
				clear(wroteMs) // the clock of the load was earlier
			}
			id := rng.Int64N(30)
			if at, ok := wroteMs[id]; ok && l.nowMs-at < MinProducerIdleMs {
				if r := l.append(idempotentAt(0, id, next[id]-1), AppendRequest{}); !r.Duplicate {
					t.Fatalf("seed %d: the retry of producer %d got %+v", seed, id, r)
				}
			}
			for _, seq := range []int32{next[id], next[id] + 1} {
				switch code := l.append(idempotentAt(0, id, seq), AppendRequest{}).Code; {
				case code == protocol.None && seq == next[id]:
					next[id], wroteMs[id] = seq+1, l.nowMs
				case code != protocol.NotEnoughReplicas && code != protocol.NotLeaderOrFollower:
					t.Fatalf("seed %d: producer %d got %v for %d, and %d is next", seed, id, code, seq, next[id])
				}
				meanwhile()
			}
			replayed := 0
			for _, p := range l.producers.byID {
				if p.isReplayed {
					replayed++
				}
			}
			if _, counted := l.CountProducers(); counted != replayed {
				t.Fatalf("seed %d: %d replayed producers are counted as %d", seed, replayed, counted)
			}
		}
	}
}
