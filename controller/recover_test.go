package controller

import (
	"slices"
	"testing"
)

// recoverVoters recovers all three brokers without a loss. Broker 0 is known to have a complete replica of t-0.
func (w *world) recoverVoters(term int32) {
	w.t.Helper()
	r := Recovery{
		Survivors: []int32{0, 1, 2}, Offset: w.m.Offset, Term: Term{term, 7, w.m.Offset, w.m.Epoch},
		Kept: map[PartitionID]int32{w.firstOfT(): 0}, OnlyVoters: true,
	}
	var err error
	if w.m, _, err = r.Apply(w.m); err != nil {
		w.t.Fatal(err)
	}
}

// Without an end in the metadata, the election itself must notice a loss.
func TestElectionAfterReplacedVoters(t *testing.T) {
	for name, test := range map[string]struct {
		policy string
		ends   [3]int64
		leader int32
		kind   ChangeKind
	}{
		"all return":          {"wait", [3]int64{9, 5, 5}, 0, LeaderChanged},
		"another is longer":   {"wait", [3]int64{5, 9, 5}, 1, LeaderChanged},
		"the keeper is empty": {"wait", [3]int64{gone, 5, 5}, noLeader, ""},
		"it is given up":      {"continue", [3]int64{gone, 5, 4}, 1, StartedShorter},
	} {
		t.Run(name, func(t *testing.T) {
			w := currentCluster(t, "false")
			w.c.cfg.Static = staticOf(t, "lost.data.policy="+test.policy)
			w.recoverVoters(w.m.Epoch)
			w.recreate(startOrders[0], test.ends)
			if p := w.part(0); p.Leader != test.leader || p.Leader >= 0 && w.changes[0].Kind != test.kind {
				t.Errorf("%+v, logged as %+v", p, w.changes)
			}
			if ends := w.m.Recovered(w.firstOfT()).Ends; (len(ends) > 0) != (test.kind == StartedShorter) {
				t.Errorf("the ends are %+v", ends)
			}
		})
	}
}

func TestReplacedVotersAreNoRecoveryForTheRegistry(t *testing.T) {
	w := currentCluster(t, "false")
	for range 2 {
		before := w.m.LastRecovery()
		w.recoverVoters(w.m.Epoch + RecoveryTerms)
		w.recoverVoters(w.m.Epoch + RecoveryTerms)
		if got := w.m.LastRecovery(); got != before {
			t.Errorf("got %+v, want %+v", got, before)
		}
		var err error
		if w.m, _, err = Recover(w.m, []int32{0, 1, 2}, w.m.Offset+1, w.m.Epoch+RecoveryTerms, 9); err != nil {
			t.Fatal(err)
		}
		if got := w.m.LastRecovery(); got.Number != before.Number+1 || got.ID != 9 {
			t.Errorf("after a restore: got %+v, which follows %+v", got, before)
		}
	}
}

func TestRecover(t *testing.T) {
	w := elrCluster(t)
	w.stopAll()
	for id := range int32(3) {
		w.restart(id, true)
		w.beat(id, nil)
	}
	old := w.m
	for _, survivors := range [][]int32{{2}, nil, {1, 2}} {
		img, loss, err := Recover(old, survivors, old.Offset, old.Epoch, 7)
		if err == nil {
			err = CheckInvariants(old, img)
		}
		if err != nil {
			t.Fatal(err)
		}
		p, was := img.Topic("t").Partitions[0], old.Topic("t").Partitions[0]
		if p.LeaderEpoch < was.LeaderEpoch+recoveryEpochs || p.PartitionEpoch < was.PartitionEpoch+recoveryEpochs ||
			img.NextProducerID() < old.NextProducerID()+producerIDHalf || len(img.Brokers()) != len(survivors) {
			t.Errorf("survivors %v: %+v, producer id %d", survivors, p, img.NextProducerID())
		}
		// Broker 0 is in sync, and broker 1 eligible.
		if slices.Contains(loss.AtRisk, "t-0") != (len(survivors) == 1) || slices.Contains(loss.Offline, "t-0") != (survivors == nil) {
			t.Errorf("survivors %v: %+v", survivors, loss)
		}
		if len(survivors) < 2 {
			continue
		}
		w.m = img
		w.beat(1, nil)
		w.beat(2, nil)
		w.reportLength(1, LogLength{End: 5})
		w.want("t", -1, nil, nil)
		w.reportLength(2, LogLength{End: 9})
		w.want("t", 2, []int32{2}, nil)
	}
}

func TestKeptEnds(t *testing.T) {
	for name, test := range map[string]struct {
		isKept, isAtRisk, hasOlderNodes bool
		wantKept, wantLost              bool
	}{
		"complete":             {isKept: true, wantKept: true},
		"lost":                 {isAtRisk: true, wantLost: true},
		"perhaps outdated":     {isKept: true, isAtRisk: true, wantKept: true, wantLost: true},
		"beside an older node": {isKept: true, hasOlderNodes: true, wantLost: true},
	} {
		w := elrCluster(t)
		id := w.firstOfT() // it stands in for the coordinator's partition as well
		r := Recovery{
			Survivors: []int32{0, 1, 2}, Offset: w.m.Offset + 1, Term: Term{w.m.Epoch + RecoveryTerms, 7, w.m.Offset, w.m.Epoch},
			Kept: map[PartitionID]int32{}, AtRisk: map[PartitionID]bool{id: test.isAtRisk}, HasOlderNodes: test.hasOlderNodes,
		}
		if test.isKept {
			r.Kept[id] = 0
		}
		m, _, err := r.Apply(w.m)
		if err != nil {
			t.Fatal(err)
		}
		own := m.Recovered(id)
		if own.Last().Kept != test.wantKept || m.HasLost(own, 0, id) != test.wantLost || m.HasLost(own, own.Last().Epoch, id) {
			t.Errorf("%s: got %+v", name, own)
		}
	}
}
