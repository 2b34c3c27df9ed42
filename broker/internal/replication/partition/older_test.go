package partition

import (
	"bytes"
	"testing"

	"weir/broker/internal/replication/partition/memlog"
	"weir/internal/testkit/testseed"
	"weir/protocol"
	"weir/protocol/record"
)

// tier is tiered storage in memory, which all replicas use.
type tier struct {
	start, end int64
	epochs     []EpochStart
	batches    []record.Batch // also those below start
	unknown    bool           // the start is not known yet
}

func (t *tier) Start() int64 {
	if t.unknown {
		return -1
	}
	return t.start
}

func (t *tier) End() int64                  { return t.end }
func (t *tier) Epochs() []EpochStart        { return t.epochs }
func (t *tier) DeleteTo(offset int64) error { t.start = offset; return nil }

// add adds the next batch.
func (t *tier) add(b record.Batch) {
	if n := len(t.epochs); n == 0 || t.epochs[n-1].Epoch != b.LeaderEpoch() {
		t.epochs = append(t.epochs, EpochStart{b.LeaderEpoch(), b.BaseOffset()})
	}
	t.batches = append(t.batches, bytes.Clone(b))
	t.end = b.NextOffset()
}

// below returns the batches below an offset.
func (t *tier) below(offset int64) (found []record.Batch) {
	for _, b := range t.batches {
		if b.NextOffset() <= offset {
			found = append(found, b)
		}
	}
	return found
}

// TestRandomWalkWithTier is TestRandomWalk with tiered storage: leaders upload records, and all
// replicas delete uploaded records from their logs. It also checks that a consumer gets every
// committed record from the log start offset on, and that no epoch of such a record ends before it.
func TestRandomWalkWithTier(t *testing.T) {
	seed := int64(testseed.Get(t))
	older := 0
	for i := range 40 {
		w := newWalk(t, seed+int64(i), &tier{})
		for range 400 {
			w.step()
			w.stepTier()
			w.check()
			older += w.consume()
		}
		w.settle()
	}
	if older < 1000 {
		t.Errorf("consumers read %d batches from tiered storage, want at least 1000", older)
	}
}

// stepTier uploads records, or deletes some from a log or from tiered storage.
func (w *walk) stepTier() {
	id := int32(1 + w.r.Intn(3))
	n := w.nodes[id]
	if !w.up[id] {
		return
	}
	switch w.r.Intn(12) {
	case 0, 1:
		if !w.legitimate(id) {
			return
		}
		for _, b := range w.allBatches(n) {
			if b.BaseOffset() >= w.tier.end && b.NextOffset() <= n.p.LastStable() {
				w.tier.add(b)
			}
		}
	case 2:
		n.log.Retain(int64(w.r.Intn(1000)), -1, min(w.tier.end, n.p.HighWatermark()))
		var e Effects
		n.p.Retained(&e)
		w.do(id, &e)
	case 3:
		if w.r.Intn(10) == 0 && w.tier.start < w.tier.end {
			w.tier.start += w.r.Int63n(w.tier.end - w.tier.start)
		}
	}
}

// consume reads the partition from the start, as a consumer does, and returns the number of batches
// that came from tiered storage.
func (w *walk) consume() (older int) {
	leader := w.md.Leader
	if leader < 0 || !w.legitimate(leader) || w.r.Intn(10) > 0 {
		return 0
	}
	n := w.nodes[leader]
	next := n.p.LogStart()
	if next > n.log.Start() {
		w.t.Fatalf("log start offset %d is above the local one of %v", next, n.p)
	}
	var got []record.Batch
	for next < n.p.HighWatermark() {
		var e Effects
		var plan ReadPlan
		n.p.PlanRead(w.now, &ReadRequest{Offset: next, LeaderEpoch: -1, LastFetchedEpoch: -1, ReplicaID: -1}, &plan, &e)
		if plan.Code != protocol.None || plan.From >= plan.Limit {
			w.t.Fatalf("a consumer cannot read at %d: %+v of %v", next, plan, n.p)
		}
		from := len(got)
		for _, b := range w.allBatches(n) {
			if b.NextOffset() > plan.From && b.NextOffset() <= plan.Limit {
				got = append(got, b)
			}
		}
		if plan.Older {
			older += len(got) - from
		}
		next = got[len(got)-1].NextOffset()
	}
	want := w.committed
	for len(want) > 0 && record.Batch(want[0]).NextOffset() <= n.p.LogStart() {
		want = want[1:]
	}
	for i, b := range got {
		if i >= len(want) || !bytes.Equal(b, want[i]) {
			w.t.Fatalf("a consumer got a batch at %d that was not committed there", b.BaseOffset())
		}
		if end, _ := n.p.EpochEnd(-1, b.LeaderEpoch()); end.End < b.NextOffset() {
			w.t.Fatalf("epoch %d ends at %+v, but has a record at %d: %v", b.LeaderEpoch(), end, b.LastOffset(), n.p.allEpochs())
		}
	}
	return older
}

// listedTier is a broker's view of tiered storage, whose list of objects ends before the log starts.
type listedTier struct {
	tier
	highest int64
}

func (t *listedTier) Highest() int64 { return t.highest }

// A replica that has skipped the records of tiered storage can lead before it has listed their
// objects. It must not deny the leader epochs that it has missed: a consumer would adopt the earlier
// epoch, and rewind to its end at the next leader. A follower would keep records that diverge.
func TestEpochsThatAreNotListed(t *testing.T) {
	// Epoch 1 has the offsets 0 to 9, epoch 2 has 10 to 19, and epoch 3 has 20 to 29.
	all := []EpochStart{{1, 0}, {2, 10}, {3, 20}}
	for _, c := range []struct {
		name string
		view listedTier
		ends map[int32]EpochEnd
		// The result of a Fetch at offset 35 by a follower whose last epoch is 2.
		code      protocol.Code
		diverging int64
	}{
		{"no list", listedTier{tier{unknown: true}, -1},
			map[int32]EpochEnd{1: {1, 30}, 2: {2, 30}, 4: {4, 30}}, protocol.OffsetNotAvailable, 0},
		{"old list", listedTier{tier{end: 30, epochs: all[:1]}, 9},
			map[int32]EpochEnd{0: {0, 0}, 2: {2, 30}, 3: {3, 30}, 5: {5, 30}}, protocol.OffsetNotAvailable, 0},
		{"list with the next epoch", listedTier{tier{end: 30, epochs: all}, 24},
			map[int32]EpochEnd{1: {1, 10}, 2: {2, 20}, 4: {4, 30}}, protocol.None, 20},
		{"complete list", listedTier{tier{end: 30, epochs: all}, 29},
			map[int32]EpochEnd{2: {2, 20}, 4: {3, 30}}, protocol.None, 20},
	} {
		t.Run(c.name, func(t *testing.T) {
			log, topic := &memlog.Log{}, testTopic()
			if err := log.Reset(30); err != nil {
				t.Fatal(err)
			}
			p := New(ID{}, 1, log, &topic, &Settings{}, nil)
			p.SetOlder(&c.view)
			if err := p.Load(-1); err != nil {
				t.Fatal(err)
			}
			var e Effects
			p.BecomeLeader(1, &Metadata{Leader: 1, LeaderEpoch: 5, Replicas: []int32{1, 2}, ISR: []int32{1}}, &e)
			for epoch, want := range c.ends {
				if got, code := p.EpochEnd(5, epoch); got != want || code != protocol.None {
					t.Errorf("epoch %d ends at %+v (%v), want %+v", epoch, got, code, want)
				}
			}
			var plan ReadPlan
			p.PlanRead(1, &ReadRequest{Offset: 35, LeaderEpoch: 5, LastFetchedEpoch: 2, ReplicaID: 2}, &plan, &e)
			if plan.Code != c.code || c.code == protocol.None && plan.Diverging.End != c.diverging {
				t.Errorf("a follower gets %v and %+v, want %v and the end %d", plan.Code, plan.Diverging, c.code, c.diverging)
			}
		})
	}
}

// Epoch 2 ended at 20. A follower that has epoch 2 up to exactly the leader's local start diverges.
func TestFollowerDivergedAtLocalStart(t *testing.T) {
	log, topic := &memlog.Log{}, testTopic()
	if err := log.Reset(30); err != nil {
		t.Fatal(err)
	}
	p := New(ID{}, 1, log, &topic, &Settings{}, nil)
	p.SetOlder(&listedTier{tier{end: 30, epochs: []EpochStart{{1, 0}}}, 9})
	if err := p.Load(-1); err != nil {
		t.Fatal(err)
	}
	var e Effects
	p.BecomeLeader(1, &Metadata{Leader: 1, LeaderEpoch: 5, Replicas: []int32{1, 2}, ISR: []int32{1}}, &e)
	var plan ReadPlan
	p.PlanRead(1, &ReadRequest{Offset: 30, LeaderEpoch: 5, LastFetchedEpoch: 2, ReplicaID: 2, ReplicaEpoch: -1}, &plan, &e)
	if plan.Code == protocol.None && plan.Diverging.Epoch < 0 {
		t.Errorf("the follower is accepted unchecked; proposed for the ISR: %v", e.Alter != nil)
	}
}
