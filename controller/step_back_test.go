package controller

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/testkit/testseed"
	"weir/protocol"
)

// sicknessAt returns the report of a broker whose replica of t-0 has a severity.
func (w *world) sicknessAt(id int32, s severity) Sickness {
	switch dirs := [][16]byte{{byte(id), 1}}; s {
	case damaged:
		return Sickness{Damaged: []PartitionID{w.firstOfT()}}
	case full:
		return Sickness{Full: dirs}
	case hung:
		return Sickness{Hung: dirs, Slow: true}
	}
	return Sickness{}
}

func (w *world) report(id int32, s Sickness) {
	w.t.Helper()
	w.beat(id, s.AddTo)
}

func TestSickBrokerStepsBackAndReturns(t *testing.T) {
	for _, s := range []severity{damaged, full, hung} {
		w := elrCluster(t)
		w.report(0, w.sicknessAt(0, s))
		w.want("t", 1, []int32{1, 2}, nil)
		if want := "broker 0 " + s.String() + ", so healthy replicas take over"; w.changes[0].Reason != want {
			t.Errorf("reason %q, want %q", w.changes[0].Reason, want)
		}
		if stays := slices.Contains(w.part(1).ISR, 0); stays != (s == damaged) {
			t.Errorf("broker 0 %s: in the ISR of another partition: %v", s, stays)
		}
		if code := w.alterISR(0, 1, 2, 0); code != protocol.IneligibleReplica {
			t.Errorf("broker 0 %s and joins the ISR: %v", s, code)
		}
		w.report(0, Sickness{})
		if code := w.alterISR(0, 1, 2, 0); code != protocol.None {
			t.Errorf("a recovered broker joins the ISR: %v", code)
		}
		w.elect(preferredElection, 0)
		w.want("t", 0, []int32{1, 2, 0}, nil)
	}
}

func TestSteppingBackKeepsMinISR(t *testing.T) {
	w := elrCluster(t)
	w.fenceBroker(2)
	w.report(0, w.sicknessAt(0, damaged))
	w.want("t", 1, []int32{0, 1}, nil)
	if got := w.elect(preferredElection, 0)[0]; got != protocol.PreferredLeaderNotAvailable {
		t.Errorf("election of a damaged preferred leader: %v", got)
	}
	w.fenceBroker(1)
	w.report(0, w.sicknessAt(0, hung))
	w.want("t", 0, []int32{0}, []int32{1})
}

func TestOnlyBlockedReplicaLosesEligibility(t *testing.T) {
	for _, test := range []struct {
		isBlocked bool
		leader    severity
		elr       []int32
	}{
		{true, healthy, nil},
		{true, damaged, nil},
		{true, full, []int32{1}},
		{true, hung, []int32{1}},
		{false, healthy, []int32{1}},
	} {
		w := elrCluster(t)
		w.fenceBroker(2)
		w.fenceBroker(1)
		w.report(0, w.sicknessAt(0, test.leader))
		s := w.sicknessAt(1, damaged)
		if test.isBlocked {
			s.Blocked = s.Damaged
		}
		for range 2 { // the first heartbeat unfences the broker
			w.report(1, s)
		}
		w.want("t", 0, []int32{0}, test.elr)
	}
}

// A damaged replica can take writes, so it returns to let a hung one leave.
func TestLessSickReplicaTakesOver(t *testing.T) {
	w := elrCluster(t)
	w.report(0, w.sicknessAt(0, damaged))
	w.report(1, w.sicknessAt(1, hung))
	w.want("t", 2, []int32{1, 2}, nil)
	if code := w.alterISR(0, 1, 2, 0); code != protocol.None {
		t.Fatalf("the damaged replica joins: %v", code)
	}
	w.report(0, w.sicknessAt(0, damaged))
	w.report(1, w.sicknessAt(1, hung))
	w.want("t", 2, []int32{2, 0}, nil)
}

// A hung disk that is recovering stays in the ISR, but does not inherit a leadership.
func TestFailoverAvoidsSickReplica(t *testing.T) {
	w := elrCluster(t)
	w.report(1, Sickness{Hung: w.sicknessAt(1, hung).Hung})
	w.fenceBroker(0)
	w.want("t", 2, []int32{1, 2}, nil)
}

func TestNoElectionWhenAllDisksAreSlow(t *testing.T) {
	w := elrCluster(t)
	before := w.m
	for _, id := range []int32{0, 1, 2} {
		w.report(id, Sickness{Slow: true})
	}
	for _, id := range []int32{0, 1, 2} {
		w.report(id, w.sicknessAt(id, hung))
	}
	for _, id := range []int32{0, 1, 2} { // the disk responds again
		w.report(id, Sickness{Hung: w.sicknessAt(id, hung).Hung})
	}
	w.report(1, Sickness{})
	w.report(0, Sickness{Hung: w.sicknessAt(0, hung).Hung})
	if w.m != before {
		t.Errorf("the partition has changed: %+v", w.part(0))
	}
}

func TestSickBrokerGetsNoNewReplicas(t *testing.T) {
	w := elrCluster(t)
	w.report(0, w.sicknessAt(0, full))
	w.handle(create(topic("two", 9, 2), topic("three", 9, 3)))
	for _, p := range w.m.Topic("two").Partitions {
		if slices.Contains(p.Replicas, 0) {
			t.Errorf("replicas %v include the full broker", p.Replicas)
		}
	}
	for _, p := range w.m.Topic("three").Partitions {
		if p.Leader == 0 || len(p.Replicas) != 3 {
			t.Errorf("leader %d and replicas %v, want three replicas and a healthy leader", p.Leader, p.Replicas)
		}
	}
}

func TestMalformedSickness(t *testing.T) {
	w := three(t)
	r := w.beat(0, func(q *kmsg.BrokerHeartbeatRequest) { q.UnknownTags.Set(protocol.SicknessTag, []byte("{")) })
	if code := protocol.Code(r.ErrorCode); code != protocol.InvalidRequest {
		t.Errorf("got %v", code)
	}
}

// Whatever the brokers report, the partition keeps a clean leader and enough in-sync replicas, and
// comes to rest with the healthiest leader while replicas keep trying to join and to lead.
func TestSteppingBackSettles(t *testing.T) {
	for seed := range testseed.Range(t, 100) {
		r := rand.New(rand.NewPCG(seed, 0))
		w := elrCluster(t)
		for range 5 {
			states := [3]severity{severity(r.IntN(4)), severity(r.IntN(4)), severity(r.IntN(4))}
			round := func() {
				for _, id := range r.Perm(3) {
					w.report(int32(id), w.sicknessAt(int32(id), states[id]))
					if p := w.part(0); !slices.Contains(p.ISR, int32(id)) {
						_ = w.alterISR(0, append(slices.Clone(p.ISR), int32(id))...) // a sick replica is rejected
					}
					w.elect(preferredElection, 0)
					if p := w.part(0); len(p.ISR) < 2 || len(p.ELR) > 0 || p.Recovering || p.Leader < 0 {
						t.Fatalf("seed %d, states %d: %+v", seed, states, p)
					}
				}
			}
			for range 4 {
				round()
			}
			settled := w.part(0)
			if round(); w.part(0) != settled || states[settled.Leader] != slices.Min(states[:]) {
				t.Fatalf("seed %d, states %d: %+v, then %+v", seed, states, settled, w.part(0))
			}
		}
	}
}

// failOver replaces the controller. Only some brokers have reported to the new one, all as healthy.
func (w *world) failOver(reported ...int32) {
	w.t.Helper()
	w.c = New(w.c.cfg)
	for _, id := range reported {
		w.beat(id, nil)
	}
}

func TestUnknownBrokerRanksBelowHealthyOnes(t *testing.T) {
	for _, test := range []struct {
		reported []int32
		leader   int32
	}{{[]int32{2}, 2}, {[]int32{1, 2}, 1}, {nil, 1}} {
		w := elrCluster(t)
		w.failOver(test.reported...)
		w.fenceBroker(0)
		w.want("t", test.leader, []int32{1, 2}, nil)
	}
}

func TestUnknownBrokerBlocksNoElection(t *testing.T) {
	w := elrCluster(t)
	w.failOver()
	w.report(0, w.sicknessAt(0, hung))
	w.want("t", 1, []int32{0, 1, 2}, nil) // the unknown replicas do not make broker 0 dispensable yet
	w.report(0, Sickness{})
	w.failOver(1, 2)
	w.elect(preferredElection, 0)
	w.want("t", 0, []int32{0, 1, 2}, nil)
}

func TestUnknownLeaderLosesNothing(t *testing.T) {
	w := elrCluster(t)
	w.failOver(1)
	w.report(2, w.sicknessAt(2, hung))
	w.want("t", 0, []int32{0, 1, 2}, nil)
	w.beat(0, nil)
	w.report(2, w.sicknessAt(2, hung))
	w.want("t", 0, []int32{0, 1}, nil)

	w = elrCluster(t)
	w.mustRegister(3, 1)
	w.beat(3, nil)
	w.wantAccepted(w.reassign(0, 0, 1, 2, 3))
	w.wantAccepted(w.alterISR(0, 0, 1, 2, 3))
	w.failOver(1, 3)
	w.report(2, w.sicknessAt(2, hung))
	w.want("t", 0, []int32{0, 1, 3}, nil)
}

func TestUnknownLeaderEndsNoEligibility(t *testing.T) {
	w := elrCluster(t)
	w.fenceBroker(2)
	w.fenceBroker(1)
	w.failOver()
	s := w.sicknessAt(1, damaged)
	s.Blocked = s.Damaged
	for range 2 { // the first heartbeat unfences the broker
		w.report(1, s)
	}
	w.want("t", 0, []int32{0}, []int32{1})
	w.beat(0, nil)
	w.report(1, s)
	w.want("t", 0, []int32{0}, nil)
}
