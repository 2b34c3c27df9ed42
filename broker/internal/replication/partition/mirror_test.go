package partition

import (
	"slices"
	"testing"

	"weir/broker/internal/replication/partition/memlog"
	"weir/config"
	"weir/protocol"
	"weir/protocol/record"
)

const ownEpoch = 1 << 20 // the first leader epoch of a partition that follows a source

// mirrorBed has two replicas of a partition whose topic follows a source.
type mirrorBed struct {
	t        *testing.T
	topic    config.Topic
	replicas [2]*Partition
	version  int32 // partition epoch
}

func newMirrorBed(t *testing.T) *mirrorBed {
	b := &mirrorBed{t: t, topic: testTopic()}
	b.topic.Follows = true
	for i := range b.replicas {
		b.replicas[i] = New(ID{}, int32(i), &memlog.Log{}, &b.topic, &Settings{ReplicaLagMs: 1000}, nil)
		if err := b.replicas[i].Load(-1); err != nil {
			t.Fatal(err)
		}
	}
	return b
}

// lead makes a replica the leader, and the other one its follower.
func (b *mirrorBed) lead(id int, epoch int32) (leader, follower *Partition) {
	b.t.Helper()
	b.version++
	m := Metadata{Leader: int32(id), LeaderEpoch: epoch, PartitionEpoch: b.version, Replicas: []int32{0, 1}, ISR: []int32{0, 1}}
	leader, follower = b.replicas[id], b.replicas[1-id]
	var e Effects
	follower.BecomeFollower(&m, &e)
	leader.BecomeLeader(0, &m, &e)
	b.endTxns(leader, &e)
	return leader, follower
}

func (b *mirrorBed) endTxns(p *Partition, e *Effects) {
	b.t.Helper()
	if e.EndMirrored {
		if err := p.EndMirroredTxns(0, e); err != nil {
			b.t.Fatal(err)
		}
	}
}

// mirror appends a batch of the source to the leader.
func (b *mirrorBed) mirror(p *Partition, batch record.Batch) protocol.Code {
	b.t.Helper()
	set, err := record.Check(batch)
	if err != nil {
		b.t.Fatal(err)
	}
	var e Effects
	code, err := p.AppendMirrored(0, &Mirrored{Records: batch, End: p.log.End()}, set, &e)
	if err != nil {
		b.t.Fatal(err)
	}
	return code
}

// replicate lets the follower fetch until it has everything, as broker/internal/replication/replica does.
func (b *mirrorBed) replicate(leader, follower *Partition) {
	b.t.Helper()
	for range 10 {
		var e Effects
		offset, last := follower.FetchFrom(&e)
		_, epoch := follower.Leader()
		q := ReadRequest{
			Offset: offset, LastFetchedEpoch: last, LeaderEpoch: epoch, ReplicaID: follower.self, ReplicaEpoch: -1,
			Isolation: ReadToEnd, ReplicaLogStart: follower.log.Start(),
		}
		var plan ReadPlan
		leader.PlanRead(0, &q, &plan, &e)
		switch {
		case plan.Code == protocol.OffsetOutOfRange && offset > leader.log.End():
			if err := follower.TruncateTo(leader.log.End(), &e); err != nil {
				b.t.Fatal(err)
			}
			continue
		case plan.Code == protocol.OffsetOutOfRange && offset < leader.log.Start():
			if err := follower.TruncateFullyAt(leader.log.Start(), &e); err != nil {
				b.t.Fatal(err)
			}
			continue
		case plan.Code != protocol.None:
			b.t.Fatalf("the follower's fetch at %d after epoch %d fails: %v", offset, last, plan.Code)
		case plan.Diverging.Epoch >= 0:
			if err := follower.Diverged(plan.Diverging, &e); err != nil {
				b.t.Fatal(err)
			}
			continue
		}
		f := Fetched{Offset: offset, LeaderEpoch: epoch, HighWatermark: plan.HighWatermark, LogStart: plan.LogStart}
		f.Records = batchesOf(b.t, leader, offset)
		set, err := record.Check(f.Records)
		if err != nil {
			b.t.Fatal(err)
		}
		if code, err := follower.AppendAsFollower(&f, set, &e); code != protocol.None || err != nil {
			b.t.Fatal(code, err)
		}
		if len(f.Records) == 0 && follower.HighWatermark() == leader.HighWatermark() {
			return
		}
	}
	b.t.Fatalf("the follower never gets all records:\n%v\n%v", leader, follower)
}

// batchesOf returns a copy of the log from offset on.
func batchesOf(t *testing.T, p *Partition, offset int64) []byte {
	t.Helper()
	if offset >= p.log.End() {
		return nil
	}
	var data record.Data
	if err := p.log.(*memlog.Log).Read(&data, offset, p.log.End(), 1<<30, true); err != nil {
		t.Fatal(err)
	}
	var recs []byte
	for _, piece := range data.Pieces {
		recs = append(recs, piece.Bytes...)
	}
	return recs
}

func plainBatch(offset int64, epoch int32, values ...string) record.Batch {
	b := record.Builder{BaseOffset: offset, LeaderEpoch: epoch}
	for _, v := range values {
		b.Add(1, nil, []byte(v))
	}
	return b.Bytes()
}

// Batches keep the leader epochs of the source, so consumers that know these epochs are not reset:
// neither while the topic follows, nor after a change of the leader here, nor after the topic was
// detached.
func TestMirroredEpochs(t *testing.T) {
	b := newMirrorBed(t)
	leader, follower := b.lead(0, ownEpoch)
	check := func(when string, epoch int32, want EpochEnd) {
		t.Helper()
		if got, code := leader.EpochEnd(-1, epoch); got != want || code != protocol.None {
			t.Errorf("%s, epoch %d ends at %+v (%v), want %+v", when, epoch, got, code, want)
		}
	}
	for _, batch := range []record.Batch{plainBatch(0, 5, "a", "b"), plainBatch(2, 5, "c"), plainBatch(10, 7, "d")} {
		if code := b.mirror(leader, batch); code != protocol.None {
			t.Fatal(code)
		}
	}
	b.replicate(leader, follower)
	check("at first", 5, EpochEnd{5, 10})
	check("at first", 7, EpochEnd{7, 11})
	check("at first", 9, EpochEnd{9, 11}) // a group can have committed an epoch without records

	// The new leader has not got the last batch yet, which the old one has read.
	if code := b.mirror(leader, plainBatch(11, 8, "e")); code != protocol.None {
		t.Fatal(code)
	}
	leader, follower = b.lead(1, ownEpoch+1)
	if leader.log.End() != 11 || follower.log.End() != 12 {
		t.Fatalf("logs end at %d and %d", leader.log.End(), follower.log.End())
	}
	b.replicate(leader, follower)
	if follower.log.End() != 11 {
		t.Errorf("the old leader ends at %d, want 11", follower.log.End())
	}
	check("after a change of the leader", 5, EpochEnd{5, 10})
	if code := b.mirror(leader, plainBatch(11, 8, "e")); code != protocol.None {
		t.Fatal(code)
	}
	b.replicate(leader, follower)
	check("after a change of the leader", 7, EpochEnd{7, 11})
	if got := leader.ListBound(ReadUncommitted, -1, true).Latest(); got.Offset != 12 || got.LeaderEpoch != 8 {
		t.Errorf("the end is %+v, want offset 12 after epoch 8", got)
	}

	// Detached.
	topic := b.topic
	topic.Follows = false
	var e Effects
	leader.Configure(0, &topic, leader.settings, &e)
	follower.Configure(0, &topic, follower.settings, &e)
	check("after the topic was detached", 7, EpochEnd{7, 11})
	check("after the topic was detached", 9, EpochEnd{8, 12})
	own := plainBatch(0, -1, "own")
	set, _ := record.Check(own)
	var r Appended
	leader.AppendAsLeader(0, &Append{AppendRequest: &AppendRequest{Acks: 1}, Records: own, Set: set}, &r, &e)
	if r.Code != protocol.None || r.Base != 12 {
		t.Fatalf("the first record of a producer gets %+v, want offset 12", r)
	}
	check("after a producer has written", 8, EpochEnd{8, 12})
	check("after a producer has written", ownEpoch+1, EpochEnd{ownEpoch + 1, 13})
	b.replicate(leader, follower)
	if got, want := follower.epochs.entries, leader.epochs.entries; !slices.Equal(got, want) {
		t.Errorf("the follower has the epochs %v, the leader %v", got, want)
	}
	checkReload(t, 0, leader, leader.log.(*memlog.Log))
}

// Only the leader reads the source, and nobody else writes.
func TestMirroredAppends(t *testing.T) {
	b := newMirrorBed(t)
	leader, follower := b.lead(0, ownEpoch)
	if code := b.mirror(follower, plainBatch(0, 5, "a")); code != protocol.NotLeaderOrFollower {
		t.Errorf("a follower gets %v", code)
	}
	if code, isFollowed := leader.CheckAppend(1); code != protocol.PolicyViolation || !isFollowed {
		t.Errorf("a producer gets %v, and isFollowed is %t", code, isFollowed)
	}
	if code := b.mirror(leader, plainBatch(0, ownEpoch, "a")); code != protocol.FencedLeaderEpoch {
		t.Errorf("a batch with an epoch of this cluster gets %v", code)
	}
	if code := b.mirror(leader, plainBatch(0, 5, "a")); code != protocol.None {
		t.Fatal(code)
	}
	var e Effects
	late := plainBatch(1, 5, "b")
	set, _ := record.Check(late)
	if code, err := leader.AppendMirrored(0, &Mirrored{Records: late, End: 0}, set, &e); code != protocol.OffsetOutOfRange || err != nil {
		t.Errorf("the response to an old request gets %v, %v", code, err)
	}
}

// Records get the offsets of the source, even if the source has deleted those before.
func TestMirroredGaps(t *testing.T) {
	b := newMirrorBed(t)
	leader, follower := b.lead(0, ownEpoch)
	var e Effects
	skip := func(to int64) {
		t.Helper()
		if code, err := leader.SkipMirrored(0, leader.log.End(), to, &e); code != protocol.None || err != nil {
			t.Fatal(code, err)
		}
	}
	skip(100)
	if leader.log.Start() != 100 || leader.log.End() != 100 {
		t.Fatalf("the empty log goes from %d to %d, want 100", leader.log.Start(), leader.log.End())
	}
	b.replicate(leader, follower)
	if code := b.mirror(leader, plainBatch(100, 5, "a")); code != protocol.None {
		t.Fatal(code)
	}
	skip(200)
	if leader.log.Start() != 100 || leader.log.End() != 200 {
		t.Errorf("the log goes from %d to %d, want 100 to 200", leader.log.Start(), leader.log.End())
	}
	b.replicate(leader, follower)
	if leader.HighWatermark() != 200 {
		t.Errorf("the high watermark is %d, want 200", leader.HighWatermark())
	}
	// DeleteRecords at the source ended within this batch.
	b = newMirrorBed(t)
	leader, follower = b.lead(0, ownEpoch)
	skip(51)
	if code := b.mirror(leader, plainBatch(50, 5, "a", "b", "c")); code != protocol.None {
		t.Fatal(code)
	}
	b.replicate(leader, follower)
	for _, p := range b.replicas {
		if p.log.Start() != 51 || p.log.End() != 53 {
			t.Errorf("a log goes from %d to %d, want 51 to 53", p.log.Start(), p.log.End())
		}
	}
}

// A transaction that never ended at the source does not block consumers after the topic was
// detached. It is aborted by the leader, or by the next one.
func TestMirroredTransactions(t *testing.T) {
	for _, changes := range []bool{false, true} {
		b := newMirrorBed(t)
		leader, follower := b.lead(0, ownEpoch)
		open := record.Builder{BaseOffset: 0, LeaderEpoch: 5, HasProducer: true, ProducerID: 9, ProducerEpoch: 1, Transactional: true}
		open.Add(1, nil, []byte("a"))
		if code := b.mirror(leader, open.Bytes()); code != protocol.None {
			t.Fatal(code)
		}
		b.replicate(leader, follower)
		if got := leader.LastStable(); got != 0 {
			t.Fatalf("the last stable offset is %d while the topic follows, want 0", got)
		}
		topic := b.topic
		topic.Follows = false
		var e Effects
		if changes {
			// This broker hears of the detached topic when it already leads.
			b.topic = topic
			for _, p := range b.replicas {
				p.topic = &topic
			}
			leader, follower = b.lead(1, ownEpoch+1)
		} else {
			leader.Configure(0, &topic, leader.settings, &e)
			follower.Configure(0, &topic, follower.settings, &e)
			b.endTxns(leader, &e)
		}
		b.replicate(leader, follower)
		if got := leader.LastStable(); got != 2 {
			t.Errorf("the last stable offset is %d after the topic was detached (new leader: %t), want 2", got, changes)
		}
		all, err := leader.log.(*memlog.Log).Aborted(nil, 0, 2, 1<<20)
		if err != nil || len(all) != 1 || all[0].ProducerID != 9 {
			t.Errorf("aborted transactions: %v, %v", all, err)
		}
	}
}

// The next marker of the producer would otherwise commit an aborted record.
func TestMirrorMissesMarker(t *testing.T) {
	b := newMirrorBed(t)
	leader, _ := b.lead(0, ownEpoch)
	leader.topic.CleanupCompact = true
	if code := b.mirror(leader, txnBatch(0, 9, 0)); code != protocol.None {
		t.Fatal(code)
	}
	f := Mirrored{Records: txnBatch(8, 9, 1), End: 1, HighWatermark: 10, LastStable: 10}
	if code, err := leader.AppendMirrored(0, &f, record.Set{Base: 8, Next: 9}, &Effects{}); code != protocol.InvalidTxnState || err != nil {
		t.Errorf("got %v and %v, want INVALID_TXN_STATE", code, err)
	}
}
