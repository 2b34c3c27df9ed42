package partition

import (
	"testing"

	"weir/protocol"
	"weir/protocol/record"
)

// withOpenTxn returns an older part with one record at each offset below 6. Producer 7 has a transaction open at 2.
func withOpenTxn() *ownTier {
	o := &ownTier{}
	for offset := range int64(6) {
		b := record.Builder{BaseOffset: offset}
		if offset == 2 {
			b.HasProducer, b.ProducerID, b.Transactional = true, 7, true
		}
		b.Add(1, nil, []byte("a"))
		o.add(b.Bytes())
	}
	return o
}

func TestLastStableInOlderPart(t *testing.T) {
	for _, c := range []struct {
		name             string
		start, end, want int64
		unknown          bool
	}{
		{"whole", 0, 6, 2, false},
		{"unknown start", 0, 6, 2, true},
		{"deleted within the transaction", 4, 6, 4, false},
		{"deleted", 6, 6, 6, false},
		{"in the gap before the log", 0, 2, 6, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			o := withOpenTxn()
			p, _ := replicaOf(t, 1, o)
			var e Effects
			p.BecomeLeader(1, &Metadata{Leader: 1, LeaderEpoch: 7, Replicas: []int32{1}, ISR: []int32{1}}, &e)
			o.start, o.end, o.unknown = c.start, c.end, c.unknown
			var plan ReadPlan
			p.PlanRead(1, &ReadRequest{Offset: c.start, Isolation: ReadCommitted, LeaderEpoch: -1, LastFetchedEpoch: -1, ReplicaID: -1}, &plan, &e)
			if plan.Code != protocol.None || plan.LastStable != c.want || plan.Limit > c.want {
				t.Errorf("a consumer gets %+v, want the last stable offset %d", plan, c.want)
			}
			if got := p.ListBound(ReadCommitted, -1, true).Latest().Offset; got != c.want || p.Decided() != c.want {
				t.Errorf("ListOffsets returns %d, and %d is decided, want %d", got, p.Decided(), c.want)
			}
		})
	}
}

// A follower that has copied an open transaction from the leader's older part has missed no marker.
func TestFollowerKeepsTxnOfOlderPart(t *testing.T) {
	o := withOpenTxn()
	leader, log := replicaOf(t, 1, o)
	follower, _ := replicaOf(t, 2, nil)
	follower.topic.CleanupCompact = true
	md := Metadata{Leader: 1, LeaderEpoch: 7, Replicas: []int32{1, 2}, ISR: []int32{1}}
	var e Effects
	leader.BecomeLeader(1, &md, &e)
	follower.BecomeFollower(&md, &e)
	for range o.batches {
		fetchOnce(t, leader, log, o, follower)
	}
	if follower.log.End() != 6 || follower.LastStable() != 2 {
		t.Errorf("the follower has the last stable offset %d, want 2, and all 6 records: %v", follower.LastStable(), follower)
	}
}

// A follower that starts after tiered storage can lead before anything is appended.
func TestAdoptedTxnsThatHaveEndedAreStable(t *testing.T) {
	o := withOpenTxn()
	marker := record.Batch(record.Marker(record.ControlCommit, 7, 0, 0, 1))
	marker.SetBaseOffset(6)
	o.add(marker)
	state, _ := o.EndState()
	p, _ := replicaOf(t, 2, nil)
	p.SetOlder(&o.tier)
	var e Effects
	if err := p.TruncateFullyAt(7, &e); err != nil {
		t.Fatal(err)
	}
	if err := p.AdoptProducers(state); err != nil || p.LastStable() != 7 {
		t.Errorf("the last stable offset is %d, want 7; error %v", p.LastStable(), err)
	}
}
