package controller

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/reach"
	"weir/internal/report/tagged"
	"weir/protocol"
)

func (w *world) reportReach(id int32, r reach.Report) {
	w.t.Helper()
	w.beat(id, func(q *kmsg.BrokerHeartbeatRequest) { tagged.SetJSON(&q.UnknownTags, protocol.ReachTag, r) })
}

// reportCut reports that a broker cannot reach one broker, but has reached others.
func (w *world) reportCut(from, to int32, confirmed ...int32) {
	w.t.Helper()
	w.reportReach(from, reach.Report{Failures: []reach.Failure{{From: from, To: to}}, Confirmed: confirmed})
}

func TestHandoverNeedsAllFollowersAndAThirdBroker(t *testing.T) {
	w := elrCluster(t)
	w.reportReach(0, reach.Report{Confirmed: []int32{1, 2}})
	w.reportReach(2, reach.Report{Confirmed: []int32{1}})
	w.reportCut(1, 0)
	w.want("t", 0, []int32{0, 1, 2}, nil)
	w.reportCut(2, 0)
	w.reportCut(1, 0)
	w.want("t", 0, []int32{0, 1, 2}, nil)
	w.reportCut(2, 0, 1)
	w.reportCut(1, 0)
	w.want("t", 1, []int32{1, 2}, nil)

	if code := w.alterISR(0, 1, 2, 0); code != protocol.None {
		t.Fatal(code)
	}
	if got := w.elect(preferredElection, 0)[0]; got != protocol.PreferredLeaderNotAvailable {
		t.Errorf("election of an unreachable preferred leader: %v", got)
	}
	w.beat(1, nil)
	w.beat(2, nil)
	w.elect(preferredElection, 0)
	w.reportCut(2, 0, 1)
	w.reportCut(1, 0)
	w.want("t", 0, []int32{1, 2, 0}, nil) // the back-off has not ended
}

func TestHandoverIsNeverUnclean(t *testing.T) {
	w := three(t)
	w.commit([]Record{&ConfigRecord{ResourceType: TopicConfig, ResourceName: "t", Name: "unclean.leader.election.enable", Value: ptr("true")}})
	w.c.cfg.NodeID = 0
	if w.c.IsIndispensable(w.m) {
		t.Error("broker 0 is indispensable although all replicas are in sync")
	}
	if code := w.alterISR(0, 0); code != protocol.None {
		t.Fatal(code)
	}
	w.reportCut(2, 0, 1)
	w.reportCut(1, 0, 2)
	w.want("t", 0, []int32{0}, nil)
	if !w.c.IsIndispensable(w.m) {
		t.Error("broker 0 may resign although that causes an unclean election")
	}
}

func TestFailoverPrefersReachableReplica(t *testing.T) {
	w := elrCluster(t)
	w.reportCut(2, 1)
	w.fenceBroker(0)
	w.want("t", 2, []int32{1, 2}, nil)
	w.fenceBroker(2)
	w.want("t", 1, []int32{1}, []int32{2})
}

func TestPreferredElectionWaitsForFirstProbe(t *testing.T) {
	w := three(t)
	wantPostponed := func(want bool, when string) {
		t.Helper()
		if got := w.c.Postpones(w.input(&ClientRequest{Request: kmsg.NewPtrElectLeadersRequest()})); got != want {
			t.Errorf("%s: postponed = %v, want %v", when, got, want)
		}
	}
	w.mustRegister(3, 1)
	w.reportReach(3, reach.Report{Unverified: []int32{0}})
	for id := range int32(3) {
		w.beat(id, nil)
	}
	wantPostponed(true, "before the probe")
	w.beat(3, nil)
	wantPostponed(false, "after the probe")
}
