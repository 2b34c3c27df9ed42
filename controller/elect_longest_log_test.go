package controller

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// restart registers a new incarnation of a broker. It stays fenced.
func (w *world) restart(id int32, clean bool) {
	w.t.Helper()
	old := w.m.Broker(id)
	w.fenceBroker(id)
	q := registration(id, 0)
	q.IncarnationID = newUUID(w.input(nil).Rand)
	q.PreviousBrokerEpoch = -1
	if clean {
		q.PreviousBrokerEpoch = old.Epoch
	}
	if r := w.handle(q).(*kmsg.BrokerRegistrationResponse); r.ErrorCode != 0 {
		w.t.Fatal(protocol.Code(r.ErrorCode))
	}
}

func (w *world) firstOfT() PartitionID { return PartitionID{w.m.Topic("t").ID, 0} }

// returnIncomplete restarts a broker after a clean stop, with a damaged log of t-0.
func (w *world) returnIncomplete(id int32) {
	w.t.Helper()
	w.restart(id, true)
	report := LogReport{Incomplete: []PartitionID{w.firstOfT(), w.firstOfT(), {Partition: 7}}}
	isFenced := w.beat(id, report.AddTo).IsFenced // while its replicas are withdrawn
	if isFenced && w.beat(id, report.AddTo).IsFenced {
		w.t.Fatalf("broker %d stays fenced", id)
	}
}

func (w *world) reportLength(id int32, l LogLength) {
	l.PartitionID = w.firstOfT()
	l.LeaderEpoch += w.part(0).LeaderEpoch
	w.beat(id, LogReport{Lengths: []LogLength{l, l}}.AddTo)
}

// stopAll fences the brokers of a cluster of three, the leader of t-0 last.
func (w *world) stopAll() {
	for _, id := range []int32{2, 1, 0} {
		w.fenceBroker(id)
	}
}

func TestIncompleteReplicaDoesNotLead(t *testing.T) {
	w := elrCluster(t)
	w.stopAll()
	w.returnIncomplete(0)
	w.want("t", -1, nil, []int32{1})
	w.want("own", 0, []int32{0}, []int32{1}) // its other logs are complete
	w.restart(1, true)
	w.beat(1, nil)
	w.want("t", 1, []int32{1}, nil)
}

func TestLongestReplicaLeads(t *testing.T) {
	for _, test := range []struct {
		name    string
		lengths [3]LogLength
		want    int32
	}{
		{"offset", [3]LogLength{{End: 5}, {End: 9}, {End: 7}}, 1},
		{"epoch before offset", [3]LogLength{{End: 5}, {End: 9}, {LastEpoch: 1, End: 7}}, 2},
		{"less damage", [3]LogLength{{End: 9, Damaged: 1}, {End: 9}, {End: 9}}, 1},
		{"emptied by retention", [3]LogLength{{End: 5}, {End: 7}, {LastEpoch: -1, End: 9}}, 2},
		{"empty", [3]LogLength{{LastEpoch: -1}, {End: 1}, {LastEpoch: -1}}, 1},
	} {
		for _, elr := range []bool{true, false} {
			t.Run(test.name, func(t *testing.T) {
				w := three(t)
				if elr {
					w = elrCluster(t)
				}
				w.stopAll()
				w.restart(1, false)
				w.restart(2, false)
				w.returnIncomplete(0)
				w.reportLength(0, test.lengths[0])
				w.reportLength(1, test.lengths[1])
				w.want("t", -1, nil, nil) // broker 2 is not back
				stale := test.lengths[2]
				stale.LeaderEpoch = -1
				w.reportLength(2, stale)
				w.reportLength(2, stale)
				w.want("t", -1, nil, nil)
				if n, _ := w.m.Stranded(); n > 0 {
					t.Errorf("%d partitions ask for a command", n)
				}
				w.reportLength(2, test.lengths[2])
				w.want("t", test.want, []int32{test.want}, nil)
			})
		}
	}
}

func TestLastLeaderLeadsAmongEqualReplicas(t *testing.T) {
	w := elrCluster(t)
	for id := range int32(3) {
		w.fenceBroker(id)
	}
	for id := range int32(3) {
		w.restart(id, false)
	}
	for id := range int32(3) {
		w.beat(id, nil)
	}
	for id := range int32(3) {
		w.reportLength(id, LogLength{End: 9})
	}
	w.want("t", 2, []int32{2}, nil)
}

// The last leader may have committed records of epoch 0 without writing any in its own epoch. The
// former leader of epoch 1 never had them, unless the last leader's log is merely shorter.
func TestDivergedReplicaIsNotLongest(t *testing.T) {
	for start, want := range map[int64]int32{5: 0, 9: 1} {
		w := elrCluster(t)
		w.stopAll()
		for id := range int32(3) {
			w.restart(id, false)
		}
		for id := range int32(3) {
			w.beat(id, nil)
		}
		former := LogLength{LastEpoch: 2, End: 12}
		former.AddEpoch(0, 0)
		former.AddEpoch(1, start)
		former.AddEpoch(2, 11)
		w.reportLength(0, LogLength{End: 9})
		w.reportLength(1, former)
		w.reportLength(2, LogLength{End: 3})
		w.want("t", want, []int32{want}, nil)
	}
}

// A partition does not wait for a report that cannot come.
func TestReplicaThatCannotReport(t *testing.T) {
	lostPower := func() *world {
		w := elrCluster(t)
		w.stopAll()
		for id := range int32(3) {
			w.restart(id, false)
		}
		w.beat(1, nil)
		w.beat(0, nil)
		return w
	}
	w := lostPower()
	w.handle(&kmsg.UnregisterBrokerRequest{BrokerID: 2})
	w.reportLength(0, LogLength{End: 1})
	w.reportLength(1, LogLength{End: 2})
	w.want("t", 1, []int32{1}, nil)

	// Giving up the records of the last leader takes an unclean election.
	w = lostPower()
	w.beat(2, nil)
	w.handle(&kmsg.UnregisterBrokerRequest{BrokerID: 0})
	w.reportLength(1, LogLength{End: 1})
	w.reportLength(2, LogLength{End: 2})
	w.want("t", -1, nil, nil)
	w.elect(uncleanElection, 0)
	w.want("t", 2, []int32{2}, nil)
}

func TestMalformedLogReport(t *testing.T) {
	w := three(t)
	for _, b := range [][]byte{{1}, {255, 255, 255, 255, 0, 0, 0, 0}, make([]byte, 9)} {
		r := w.beat(0, func(q *kmsg.BrokerHeartbeatRequest) { q.UnknownTags.Set(protocol.LogReportTag, b) })
		if code := protocol.Code(r.ErrorCode); code != protocol.InvalidRequest {
			t.Errorf("% x: %v", b, code)
		}
	}
}
