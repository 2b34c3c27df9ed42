package partition

import (
	"slices"
	"testing"

	"weir/broker/internal/replication/partition/memlog"
	"weir/protocol"
	"weir/protocol/record"
)

func TestCompactedByAll(t *testing.T) {
	log := &memlog.Log{}
	for i := range int64(10) {
		b := plainBatch(0, 0, "v")
		b.SetBaseOffset(i)
		if err := log.Append(b, record.Set{Base: i, Next: i + 1}); err != nil {
			t.Fatal(err)
		}
	}
	p := leaderOfLog(t, log)
	assign := func(epoch int32, replicas ...int32) {
		p.BecomeLeader(1, &Metadata{Leader: 1, LeaderEpoch: 3, PartitionEpoch: epoch, Replicas: replicas, ISR: []int32{1}}, &Effects{})
	}
	report := func(replica int32, compacted int64) int64 {
		var plan ReadPlan
		p.PlanRead(1, &ReadRequest{Offset: 10, LeaderEpoch: 3, LastFetchedEpoch: -1, ReplicaID: replica, ReplicaCompacted: compacted}, &plan, &Effects{})
		return plan.CompactedByAll
	}
	check := func(when string, got, want int64) {
		t.Helper()
		if got != want {
			t.Errorf("%s: compacted by all up to %d, want %d", when, got, want)
		}
	}
	assign(1, 1, 2, 3)
	p.SetCompacted(8)
	check("while broker 3 is absent", report(2, 9), 0)
	check("when broker 3 has all records, but has not compacted them", max(report(3, 0), p.CompactedByAll()), 0)
	check("when all have reported", report(3, 4), 4)
	assign(2, 1, 2, 3, 4)
	check("with a new replica", report(3, 7), 4)
	assign(3, 1, 2)
	check("without the slow replicas", p.CompactedByAll(), 8)
	p.BecomeFollower(&Metadata{Leader: 2, LeaderEpoch: 4, PartitionEpoch: 4}, &Effects{})
	p.SetCompacted(10)
	check("on a follower", p.CompactedByAll(), 8)
	if err := p.TruncateTo(3, &Effects{}); err != nil {
		t.Fatal(err)
	}
	p.BecomeLeader(1, &Metadata{Leader: 1, LeaderEpoch: 5, PartitionEpoch: 5, Replicas: []int32{1, 2}, ISR: []int32{1}}, &Effects{})
	check("after an unclean election", max(p.CompactedByAll(), p.Compacted()), 3)
}

// txnBatch returns a transactional batch of one record at an offset.
func txnBatch(offset, producer int64, epoch int16) record.Batch {
	b := record.Builder{BaseOffset: offset, HasProducer: true, Transactional: true, ProducerID: producer, ProducerEpoch: epoch}
	b.Add(1, nil, nil)
	return b.Bytes()
}

func markerAt(offset, producer int64, epoch int16) record.Batch {
	b := record.Marker(record.ControlAbort, producer, epoch, 0, 1)
	b.SetBaseOffset(offset)
	b.SetLeaderEpoch(0)
	return b
}

func plainAt(offset int64) record.Batch {
	b := plainBatch(0, 0, "v")
	b.SetBaseOffset(offset)
	b.SetLeaderEpoch(0)
	return b
}

// replicate lets a follower of epoch 0 receive batches.
func replicate(t *testing.T, p *Partition, hw, stable int64, batches ...record.Batch) {
	t.Helper()
	recs := slices.Concat(batches...)
	set, err := record.Check(recs)
	if err != nil {
		t.Fatal(err)
	}
	f := Fetched{Records: recs, Offset: p.log.End(), HighWatermark: hw, LastStable: stable}
	if code, err := p.AppendAsFollower(&f, set, &Effects{}); code != protocol.None || err != nil {
		t.Fatal(code, err)
	}
}

func followerOfLog(t *testing.T, log Log) *Partition {
	cfg := testTopic()
	cfg.CleanupCompact = true
	p := New(ID{}, 1, log, &cfg, &Settings{}, nil)
	if err := p.Load(-1); err != nil {
		t.Fatal(err)
	}
	p.BecomeFollower(&Metadata{Leader: 2}, &Effects{})
	return p
}

func TestFollowerMissesMarker(t *testing.T) {
	var filter record.Filter
	emptied, _, err := filter.Append(nil, markerAt(8, 7, 1), &record.Rewrite{Empty: true, Keep: func(*record.Record) bool { return false }})
	if err != nil {
		t.Fatal(err)
	}
	single := []record.Batch{plainAt(0), plainAt(1), txnBatch(2, 7, 0), plainAt(3)}
	overlapping := []record.Batch{plainAt(0), txnBatch(1, 6, 0), txnBatch(2, 7, 0), markerAt(3, 6, 1)}
	for _, test := range []struct {
		name       string
		has        []record.Batch
		gets       record.Batch
		hw, stable int64
		wantEnd    int64
	}{
		{"emptied marker", single, emptied, 20, 20, 2},
		{"emptied marker of overlapping transactions", overlapping, emptied, 20, 20, 0},
		{"later transaction", single, txnBatch(8, 7, 1), 20, 20, 2},
		{"marker of a later transaction", single, markerAt(8, 7, 2), 20, 20, 2},
		{"no marker up to the end", single, plainAt(8), 9, 9, 2},
		{"intact marker", single, markerAt(8, 7, 1), 9, 9, 9},
		{"marker may still come", single, plainAt(8), 20, 20, 9},
		{"open on the leader too", single, plainAt(8), 9, 2, 9},
		{"follower may be in the ISR", single, emptied, 4, 2, 9},
	} {
		t.Run(test.name, func(t *testing.T) {
			p := followerOfLog(t, &memlog.Log{})
			replicate(t, p, 0, 0, test.has...)
			replicate(t, p, test.hw, test.stable, test.gets)
			if end := p.log.End(); end != test.wantEnd {
				t.Fatalf("the log ends at %d, want %d", end, test.wantEnd)
			}
			if test.wantEnd == 9 {
				return
			}
			// If the leader itself has these batches, the follower must not fetch them without end.
			replicate(t, p, test.hw, test.stable, test.has[test.wantEnd:]...)
			replicate(t, p, test.hw, test.stable, test.gets)
			if end := p.log.End(); end != 9 {
				t.Errorf("after the second attempt, the log ends at %d, want 9", end)
			}
		})
	}
}

// Another leader's log need not have the defects for which a range was fetched again.
func TestFollowerMissesMarkerOfNextLeader(t *testing.T) {
	p := followerOfLog(t, &memlog.Log{})
	replicate(t, p, 100, 100, plainAt(0), txnBatch(1, 7, 0))
	replicate(t, p, 100, 100, txnBatch(8, 7, 1))
	replicate(t, p, 100, 100, txnBatch(50, 9, 0))
	p.BecomeFollower(&Metadata{Leader: 3}, &Effects{})
	replicate(t, p, 100, 100, plainAt(99))
	if end := p.log.End(); end != 1 {
		t.Errorf("the log ends at %d, want 1, before the transaction without a marker", end)
	}
}

func TestFollowerWasLeftOut(t *testing.T) {
	for _, test := range []struct {
		name                      string
		knew, compactedByAll, end int64
	}{
		{"was not assigned", 1, 5, 0},
		{"is a new replica", 5, 5, 10},
		{"was counted", 1, 2, 10},
	} {
		p := followerOfLog(t, &memlog.Log{})
		replicate(t, p, 2, 2, plainAt(0), plainAt(1))
		p.RestoreCompactedByAll(test.knew)
		f := Fetched{Records: plainAt(9), Offset: 2, CompactedByAll: test.compactedByAll}
		if code, err := p.AppendAsFollower(&f, record.Set{Base: 9, Next: 10}, &Effects{}); code != protocol.None || err != nil {
			t.Fatal(code, err)
		}
		if end := p.log.End(); end != test.end {
			t.Errorf("the log of a replica that %s ends at %d, want %d", test.name, end, test.end)
		}
	}
}
