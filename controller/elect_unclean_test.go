package controller

import (
	"slices"
	"strings"
	"testing"

	"weir/protocol"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// boot registers a broker after a power failure. Its first disk is 1.
func (w *world) boot(id int32, disk byte) {
	w.t.Helper()
	w.c.BrokerGone(w.input(nil), id, w.m.Broker(id).Epoch, false)
	q := registration(id, 0)
	q.IncarnationID, q.LogDirs[0][1] = newUUID(w.r), disk
	if r := w.handle(q).(*kmsg.BrokerRegistrationResponse); r.ErrorCode != 0 {
		w.t.Fatal(r.ErrorCode)
	}
}

// currentCluster returns three brokers. Broker 0 leads t-0.
func currentCluster(t *testing.T, unclean string) *world {
	w := newWorld(t, 3, true)
	for id := range int32(3) {
		w.mustRegister(id, 1)
		w.boot(id, 1)
		w.beat(id, nil)
	}
	topic := with(assigned("t", []int32{0, 1, 2}), "unclean.leader.election.enable", unclean)
	w.handle(&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{topic}})
	return w
}

// enter unfences a broker, which then reports its log.
func (w *world) enter(id int32, end int64) {
	w.beat(id, nil)
	w.reportLength(id, LogLength{End: end})
}

var startOrders = [][]int32{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}}

func TestOnlyLastLeadersDiskIsAwaited(t *testing.T) {
	for _, order := range startOrders {
		for lost, want := range []int32{-1, 2, 1} {
			w := currentCluster(t, "false")
			disks := []byte{1, 1, 1}
			disks[lost] = 2
			for _, id := range order {
				w.boot(id, disks[id])
			}
			if got := w.part(0).LastKnownELR(); !slices.Equal(got, order[2:]) {
				t.Errorf("order %v: clients see the last leader %v", order, got)
			}
			w.c = New(w.c.cfg)
			for _, id := range order {
				w.enter(id, int64(id))
			}
			if p := w.part(0); p.Leader != want {
				t.Errorf("order %v, disk %d lost: %+v, want leader %d", order, lost, p, want)
			} else if want >= 0 && !strings.Contains(w.changes[0].Reason, "may have had more records") {
				t.Errorf("the log says %q", w.changes[0].Reason)
			}
		}
	}
}

func TestDiskThatMayHaveRecordsIsAwaited(t *testing.T) {
	for _, served := range []bool{true, false} {
		w := currentCluster(t, "false")
		w.boot(0, 1)
		w.boot(1, 1)
		if served {
			w.beat(2, nil)
		}
		w.boot(2, 2)
		w.beat(2, func(q *kmsg.BrokerHeartbeatRequest) {
			if !served {
				q.OfflineLogDirs = [][16]byte{{2, 1}}
			}
		})
		w.enter(0, 4)
		w.enter(1, 9)
		w.want("t", -1, nil, nil)
	}
}

func TestUncleanElectionComparesLogs(t *testing.T) {
	for _, automatic := range []string{"true", "false"} {
		for event, want := range map[string]int32{"reports": 2, "starts": 2, "is silent": 1, "never starts": 1} {
			w := currentCluster(t, automatic)
			if code := w.alterISR(0, 0); code != protocol.None {
				t.Fatal(code)
			}
			if strings.HasSuffix(event, "starts") {
				w.boot(2, 1)
			}
			w.fenceBroker(0)
			try := func() {
				w.reportLength(1, LogLength{End: 4})
				if automatic == "false" && !w.c.Postpones(w.input(&kmsg.ElectLeadersRequest{ElectionType: uncleanElection})) {
					w.elect(uncleanElection)
				}
			}
			try()
			w.want("t", -1, nil, []int32{0})
			if want == 2 {
				w.enter(2, 9)
			} else {
				w.now += reportTimeoutMs
			}
			try()
			w.want("t", want, []int32{want}, nil)
		}
	}
}

// The last leader's log is an old copy, with a tail that it has since truncated.
func TestRestoredLastLeaderDisqualifiesNothing(t *testing.T) {
	newer := LogLength{LeaderEpoch: 6, LastEpoch: 5, End: 100}
	newer.AddEpoch(5, 7)
	if newer.divergesFrom(LogLength{LeaderEpoch: 6, End: 9}) {
		t.Error("the last leader's own records count as diverged")
	}
}

func TestRecoveredPartitionElectsLongest(t *testing.T) {
	lengths := []LogLength{{End: 9}, {LastEpoch: -1}, {LastEpoch: 1, End: 8}}
	lengths[2].AddEpoch(1, 5) // which the recovered metadata does not know
	for _, unclean := range []string{"true", "false"} {
		for _, order := range startOrders {
			w := currentCluster(t, unclean)
			img, _, err := Recover(w.m, order, w.m.Offset, w.m.Epoch, 7)
			if err != nil {
				t.Fatal(err)
			}
			w.m, w.c = img, New(w.c.cfg)
			for _, id := range order {
				w.now += loadTimeoutMs
				w.boot(id, byte(1+id%2))
				w.beat(id, nil)
				w.reportLength(id, lengths[id])
			}
			w.want("t", 2, []int32{2}, nil)
		}
	}
}
