package partition

import (
	"testing"

	"weir/broker/internal/replication/partition/memlog"
	"weir/protocol"
	"weir/protocol/record"
)

// damagedLeader returns the leader of a log whose batch at offset 3 is unreadable. That batch is
// the only one of epoch 1, and aborts the transaction at offset 1.
func damagedLeader(t *testing.T) (*Partition, *memlog.Log) {
	log := &memlog.Log{}
	txn := func(seq int32) record.Batch {
		b := record.Builder{HasProducer: true, Transactional: true, ProducerID: 7, BaseSequence: seq}
		b.Add(1, nil, nil)
		return b.Bytes()
	}
	epochs := []int32{0, 0, 0, 1, 2, 2}
	for i, b := range []record.Batch{
		plainBatch(0, 0, "a"), txn(0), plainBatch(0, 0, "b"), record.Marker(record.ControlAbort, 7, 0, 0, 1),
		txn(1), record.Marker(record.ControlCommit, 7, 0, 0, 1),
	} {
		b.SetBaseOffset(int64(i))
		b.SetLeaderEpoch(epochs[i])
		if err := log.Append(b, record.Set{Base: int64(i), Next: int64(i) + 1}); err != nil {
			t.Fatal(err)
		}
	}
	log.Corrupt(3, 4)
	return leaderOfLog(t, log), log
}

func leaderOfLog(t *testing.T, log Log) *Partition {
	cfg := testTopic()
	cfg.MinInsyncReplicas = 1
	p := New(ID{}, 1, log, &cfg, &Settings{}, nil)
	if err := p.Load(-1); err != nil {
		t.Fatal(err)
	}
	p.BecomeLeader(1, &Metadata{Leader: 1, LeaderEpoch: 3, Replicas: []int32{1, 2}, ISR: []int32{1}}, &Effects{})
	return p
}

// The commit marker after the damage must not make the aborted record before it visible.
func TestTransactionAcrossDamage(t *testing.T) {
	p, log := damagedLeader(t)
	for _, what := range []string{"from the log", "from a snapshot"} {
		for _, test := range []struct {
			isolation     Isolation
			offset, limit int64
			code          protocol.Code
		}{
			{ReadCommitted, 0, 1, protocol.None},
			{ReadCommitted, 1, 0, protocol.CorruptMessage},
			{ReadCommitted, 2, 0, protocol.CorruptMessage},
			{ReadCommitted, 4, 6, protocol.None},
			{ReadUncommitted, 1, 6, protocol.None},
		} {
			var plan ReadPlan
			p.PlanRead(1, &ReadRequest{Offset: test.offset, Isolation: test.isolation, LeaderEpoch: -1,
				LastFetchedEpoch: -1, ReplicaID: -1}, &plan, &Effects{})
			if plan.Code != test.code || plan.Limit != test.limit {
				t.Errorf("%s: %+v: got %v up to %d", what, test, plan.Code, plan.Limit)
			}
		}
		if p.Decided() != 1 {
			t.Errorf("%s: decided up to %d, want 1", what, p.Decided())
		}
		if err := p.SaveSnapshot(); err != nil {
			t.Fatal(err)
		}
		p = leaderOfLog(t, log)
	}
	if err := log.SetStart(3); err != nil || p.Decided() != 6 {
		t.Errorf("without the undecided records: decided up to %d, error %v", p.Decided(), err)
	}
}

func TestEpochLostInDamage(t *testing.T) {
	p, _ := damagedLeader(t)
	var plan ReadPlan
	p.PlanRead(1, &ReadRequest{Offset: 4, Isolation: ReadToEnd, LeaderEpoch: 3, LastFetchedEpoch: 1, ReplicaID: 2,
		ReplicaEpoch: -1}, &plan, &Effects{})
	if plan.Code != protocol.CorruptMessage || plan.Diverging.Epoch >= 0 {
		t.Errorf("the follower with the only copy of epoch 1 gets %v, diverging at %+v", plan.Code, plan.Diverging)
	}
}

// The replica led without writing, and then fetched a batch of an earlier epoch. If its state put
// that batch into the empty epoch, a repair would reject it.
func TestEmptyEpochBeforeDamage(t *testing.T) {
	log := &memlog.Log{}
	appendBatch := func() {
		b := plainBatch(0, 0, "a")
		b.SetBaseOffset(log.End())
		b.SetLeaderEpoch(0)
		if err := log.Append(b, record.Set{Base: log.End(), Next: log.End() + 1}); err != nil {
			t.Fatal(err)
		}
	}
	appendBatch()
	if err := leaderOfLog(t, log).ReplaceSnapshot(); err != nil {
		t.Fatal(err)
	}
	appendBatch()
	log.Corrupt(1, 2)
	cfg := testTopic()
	p := New(ID{}, 1, log, &cfg, &Settings{}, nil)
	if err := p.Load(-1); err != nil || EpochAt(p.Epochs(), 1) != 0 {
		t.Errorf("got the epochs %v, error %v, want only epoch 0", p.Epochs(), err)
	}
}

// The follower has a record of epoch 0 where the leader has lost one of epoch 1. In the ISR, it would
// become the leader and the source of the repair.
func TestFollowerDivergesWithinHole(t *testing.T) {
	p, _ := damagedLeader(t)
	var plan ReadPlan
	p.PlanRead(1, &ReadRequest{Offset: 4, Isolation: ReadToEnd, LeaderEpoch: 3, LastFetchedEpoch: 0, ReplicaID: 2,
		ReplicaEpoch: -1}, &plan, &Effects{})
	if plan.Code != protocol.CorruptMessage {
		t.Errorf("the follower gets %v", plan.Code)
	}
}

// A new leader may not know yet how much is committed. The follower's knowledge may be the only proof
// that its batches can repair another replica.
func TestFollowerKeepsHighWatermark(t *testing.T) {
	p, _ := damagedLeader(t)
	p.BecomeFollower(&Metadata{Leader: 2, LeaderEpoch: 4, Replicas: []int32{1, 2}, ISR: []int32{1, 2}}, &Effects{})
	code, err := p.AppendAsFollower(&Fetched{Offset: 6, LeaderEpoch: 4, HighWatermark: 2}, record.Set{}, &Effects{})
	if o := p.NewOffer(&RepairRequest{}); code != protocol.None || err != nil || o.HighWatermark != 6 {
		t.Errorf("got %v, %v and the high watermark %d, want 6", code, err, o.HighWatermark)
	}
}

func TestCompactionKeepsLastCommittedBatch(t *testing.T) {
	p, _ := damagedLeader(t)
	p.producers.byID[7].addBatch(seqBatch{lastSeq: 2, lastOffset: p.highWatermark})
	kept := map[int64]int64{}
	p.EachProducer(func(id int64, _ int16, last int64) { kept[id] = last })
	if kept[7] != 4 {
		t.Errorf("compaction keeps the offsets %v, want 4 for producer 7", kept)
	}
}

func TestTruncationWaitsForRepairOfCompactedPart(t *testing.T) {
	p, _ := damagedLeader(t)
	diverging, damage := EpochEnd{Epoch: 0, End: 3}, []Range{{3, 4}}
	for compacted, want := range map[int64]bool{3: false, 5: true} {
		if p.SetCompacted(compacted); p.CutsCompacted(diverging, damage) != want {
			t.Errorf("compacted up to %d: the truncation waits is %v, want %v", compacted, !want, want)
		}
	}
}

func TestIntactEnd(t *testing.T) {
	p, _ := damagedLeader(t)
	for _, test := range []struct {
		damage []Range
		want   EpochEnd
	}{
		{[]Range{{3, 4}}, EpochEnd{2, 6}},
		{[]Range{{0, 1}, {3, 4}, {4, 6}}, EpochEnd{0, 3}},
		{[]Range{{0, 6}}, EpochEnd{-1, 0}},
	} {
		if got := p.IntactEnd(test.damage); got != test.want {
			t.Errorf("damage %v: %+v, want %+v", test.damage, got, test.want)
		}
	}
}
