package partition

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"weir/broker/internal/replication/partition/memlog"
	"weir/internal/testkit/testseed"
	"weir/protocol"
	"weir/protocol/record"
)

// ownTier is an older part that only one replica has.
type ownTier struct{ tier }

func (t *ownTier) CutTo(offset int64) error {
	t.end = offset
	t.batches = slices.DeleteFunc(t.batches, func(b record.Batch) bool { return b.NextOffset() > offset })
	t.epochs = slices.DeleteFunc(t.epochs, func(e EpochStart) bool { return e.Start >= offset })
	return nil
}

func (t *ownTier) EndState() ([]byte, error) {
	h := PastStateOf(nil)
	for _, b := range t.batches {
		h.AddBatch(b)
	}
	return h.Encode(), nil
}

func (t *ownTier) AddAborted(record.AbortedTxn) {}

// write adds n batches of a leader epoch. Their records name the epoch.
func (t *ownTier) write(r *rand.Rand, epoch int32, n int) {
	for range n {
		b := record.Builder{BaseOffset: t.end, LeaderEpoch: epoch, HasProducer: true, ProducerID: int64(epoch),
			BaseSequence: int32(t.end)}
		for range 1 + r.IntN(3) {
			b.Add(1, nil, []byte{byte(epoch), byte(t.end)})
		}
		t.add(b.Bytes())
	}
}

// replicaOf returns a partition that continues an older part, or one without records.
func replicaOf(t *testing.T, id int32, o *ownTier) (*Partition, *memlog.Log) {
	topic := testTopic()
	log := &memlog.Log{}
	p := New(ID{}, id, log, &topic, &Settings{ReplicaLagMs: 1000}, nil)
	if o != nil {
		state, _ := o.EndState()
		if err := log.Reset(o.end); err != nil {
			t.Fatal(err)
		}
		if err := log.SaveSnapshot(o.end, state); err != nil {
			t.Fatal(err)
		}
		p.SetOlder(o)
	}
	if err := p.Load(-1); err != nil {
		t.Fatal(err)
	}
	return p, log
}

// clientBatches returns what clients can read.
func clientBatches(t *testing.T, p *Partition, log *memlog.Log, o *ownTier) (all []record.Batch) {
	if o != nil {
		all = slices.Clone(o.below(log.Start()))
	}
	var d record.Data
	if err := log.Read(&d, log.Start(), log.End(), 1<<20, true); err != nil {
		t.Fatal(err)
	}
	for _, piece := range d.Pieces {
		for rest := piece.Bytes; len(rest) > 0; rest = rest[record.Batch(rest).Size():] {
			all = append(all, bytes.Clone(record.Batch(rest)[:record.Batch(rest).Size()]))
		}
	}
	return all
}

// Followers with older parts of their own, which end earlier than the leader's or differ from it,
// and followers without one get the same records as the leader.
func TestOwnOlderParts(t *testing.T) {
	cuts := 0
	for seed := range testseed.Range(t, 500) {
		r := rand.New(rand.NewPCG(seed, 1))
		var ahead, behind ownTier
		for epoch := range int32(1 + r.IntN(4)) {
			ahead.write(r, epoch, r.IntN(4))
		}
		for _, b := range ahead.batches[:r.IntN(len(ahead.batches)+1)] {
			behind.add(b)
		}
		if r.IntN(2) == 0 { // the follower was the leader once, and alone has some records
			behind.write(r, 5, r.IntN(4))
		}
		ahead.write(r, 6, 1+r.IntN(3))
		own := &behind
		if r.IntN(4) == 0 {
			own = nil
		}
		leader, leaderLog := replicaOf(t, 1, &ahead)
		follower, followerLog := replicaOf(t, 2, own)
		md := Metadata{Leader: 1, LeaderEpoch: 7, Replicas: []int32{1, 2}, ISR: []int32{1}}
		var e Effects
		leader.BecomeLeader(1, &md, &e)
		follower.BecomeFollower(&md, &e)
		var more ownTier
		more.end = ahead.end
		more.write(r, 7, r.IntN(3))
		for _, b := range more.batches {
			set, err := record.Check(b)
			if err != nil {
				t.Fatal(err)
			}
			if err := leader.appendBatches(b, set, 0, &e); err != nil {
				t.Fatal(err)
			}
		}
		was := behind.end
		for range 100 {
			if !fetchOnce(t, leader, leaderLog, &ahead, follower) {
				break
			}
		}
		if own != nil && behind.end < was {
			cuts++
		}
		want := clientBatches(t, leader, leaderLog, &ahead)
		got := clientBatches(t, follower, followerLog, own)
		if !slices.EqualFunc(got, want, func(a, b record.Batch) bool { return bytes.Equal(a, b) }) {
			t.Fatalf("seed %d: the follower has %d batches, and the leader %d: %v, %v", seed, len(got), len(want),
				follower, leader)
		}
		if a, b := follower.DescribeProducers(), leader.DescribeProducers(); !slices.Equal(a, b) {
			t.Fatalf("seed %d: the follower has the producers %v, and the leader %v", seed, a, b)
		}
	}
	if cuts < 50 {
		t.Errorf("%d older parts were cut, want at least 50", cuts)
	}
}

// fetchOnce does what a follower's fetcher does. It returns false if the follower has all records.
func fetchOnce(t *testing.T, leader *Partition, log *memlog.Log, o *ownTier, follower *Partition) bool {
	var e Effects
	offset, epoch := follower.FetchFrom(&e)
	var plan ReadPlan
	leader.PlanRead(1, &ReadRequest{Offset: offset, LeaderEpoch: 7, LastFetchedEpoch: epoch, ReplicaID: 2,
		ReplicaEpoch: -1, Isolation: ReadToEnd}, &plan, &e)
	var err error
	switch {
	case plan.Code == protocol.OffsetOutOfRange:
		b := leader.ListBound(ReadToEnd, 7, true)
		if end := b.Latest().Offset; end < offset {
			err = follower.TruncateTo(end, &e)
		} else {
			err = follower.TruncateFullyAt(b.EarliestLocal().Offset, &e)
		}
	case plan.Code != protocol.None:
		t.Fatalf("a follower gets %v", plan.Code)
	case plan.Diverging.Epoch >= 0:
		err = follower.Diverged(plan.Diverging, &e)
	case plan.From >= plan.Limit:
		return false
	default:
		recs := []byte(nil)
		if plan.Older {
			i := slices.IndexFunc(o.batches, func(b record.Batch) bool { return b.NextOffset() > plan.From })
			recs = o.batches[i]
		} else {
			var d record.Data
			if err = log.Read(&d, plan.From, plan.Limit, 1, true); err == nil {
				recs = d.Pieces[0].Bytes[:d.Pieces[0].N]
			}
		}
		set, bad := record.Check(recs)
		if bad != nil || err != nil {
			t.Fatal(bad, err)
		}
		var code protocol.Code
		code, err = follower.AppendAsFollower(&Fetched{Records: recs, Offset: offset, LeaderEpoch: 7,
			HighWatermark: plan.HighWatermark, LastStable: plan.LastStable, LogStart: plan.LogStart}, set, &e)
		if code != protocol.None {
			t.Fatalf("the follower refuses the records: %v", code)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return true
}
