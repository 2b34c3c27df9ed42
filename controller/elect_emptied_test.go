package controller

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// What a broker reports instead of the end of its log.
const (
	gone    = -1 - iota // it has a new directory
	renamed             // it has the log in a directory with a new id
	failed              // it has a new directory, and an offline one
	down
)

// comeBack restarts a broker with the log of t-0 that end describes.
func (w *world) comeBack(id int32, end int64) {
	if end == down {
		return
	}
	disk := w.m.Broker(id).LogDirs[0][1]
	if end < 0 {
		disk++
	}
	w.boot(id, disk)
	w.beat(id, nil)
}

func (w *world) reportLog(id int32, end int64) {
	switch end {
	case down, renamed:
	case gone, failed:
		w.beat(id, func(q *kmsg.BrokerHeartbeatRequest) {
			LogReport{Lengths: []LogLength{MissingLog(w.firstOfT(), w.part(0).LeaderEpoch)}}.AddTo(q)
			if end == failed {
				q.OfflineLogDirs = [][16]byte{{9}}
			}
		})
	default:
		w.reportLength(id, LogLength{End: end})
	}
}

func (w *world) recreate(order []int32, ends [3]int64) {
	for _, id := range order {
		w.comeBack(id, ends[id])
	}
	for _, id := range order {
		w.reportLog(id, ends[id])
	}
}

func continuingCluster(t *testing.T) *world {
	w := currentCluster(t, "false")
	w.c.cfg.Static = staticOf(t, "lost.data.policy=continue")
	return w
}

func TestElectionAfterLoss(t *testing.T) {
	for name, test := range map[string]struct {
		ends   [3]int64
		leader int32
		partly []bool
	}{
		"all empty":             {[3]int64{gone, gone, gone}, 0, []bool{false}},
		"one never had records": {[3]int64{gone, 0, gone}, 0, []bool{false}},
		"one has records":       {[3]int64{gone, gone, 4}, 2, []bool{true}},
		"the longest":           {[3]int64{gone, 7, 4}, 1, []bool{true}},
		"the leader has all":    {[3]int64{9, gone, gone}, 0, nil},
		"one is down":           {[3]int64{gone, gone, down}, -1, nil},
		"a longer may be down":  {[3]int64{gone, down, 4}, -1, nil},
		"offline directory":     {[3]int64{gone, failed, gone}, -1, nil},
		"lost meta.properties":  {[3]int64{gone, gone, renamed}, -1, nil},
	} {
		for _, minISR := range []string{"no ELR", "1", "2"} {
			for _, order := range startOrders {
				t.Run(fmt.Sprint(name, ",", minISR, order), func(t *testing.T) {
					w := continuingCluster(t)
					if minISR == "no ELR" {
						w.setFeature(ELRVersion, 0)
					} else {
						w.mustAlter(kmsg.ConfigResourceTypeBroker, "", &minISR)
					}
					w.stopAll()
					w.recreate(order, test.ends)
					var partly []bool
					for p := range w.m.Emptied() {
						partly = append(partly, p.Partly)
					}
					p := w.part(0)
					if p.Leader != test.leader || !slices.Equal(partly, test.partly) {
						t.Fatalf("%+v, partly emptied: %v", p, partly)
					}
					if partly != nil && (len(w.m.liveReplicas(p)) != 3 || len(p.ISR) != 1 || len(p.ELR) != 0) {
						t.Errorf("%+v", p)
					}
				})
			}
		}
	}
}

func TestDisplacedLogYieldsOnlyIfCovered(t *testing.T) {
	for other, leader := range map[LogLength]int32{
		{LastEpoch: 5, End: 7}:                                1,
		{LastEpoch: 6, End: 9}:                                1,
		{LastEpoch: 5, End: 6}:                                0,
		{LastEpoch: 6, End: 6}:                                -1,
		{LastEpoch: 4, End: 9}:                                -1,
		{LastEpoch: 5, End: 9, Damaged: 1}:                    -1,
		{LastEpoch: 6, End: 9, Epochs: [4]epochStart{{6, 3}}}: -1,
	} {
		w := continuingCluster(t)
		w.stopAll()
		w.recreate(startOrders[0], [3]int64{renamed, 0, gone})
		w.reportLength(1, other)
		w.reportLength(0, LogLength{LastEpoch: 5, End: 7})
		if got := w.part(0).Leader; got != leader {
			t.Errorf("%+v: the leader is %d, want %d", other, got, leader)
		}
	}
}

func TestLossWaits(t *testing.T) {
	const byDefault = "internal.lost.data.policy.default=continue"
	tier := func(w *world) {
		w.commit([]Record{&ConfigRecord{TopicConfig, "t", "remote.storage.enable", new("true")}})
	}
	for name, test := range map[string]struct {
		set     string
		prepare func(*world)
		leader  int32
	}{
		"default":            {byDefault, func(*world) {}, 0},
		"wait":               {"lost.data.policy=wait", func(*world) {}, -1},
		"a volume":           {byDefault, func(w *world) { w.recordDirs(false, 1) }, -1},
		"a volume, explicit": {"lost.data.policy=continue", func(w *world) { w.recordDirs(false, 1) }, 0},
		"tiered, default":    {byDefault, tier, -1},
		"tiered, explicit":   {"lost.data.policy=continue", tier, 0},
		"a registration from before an upgrade": {byDefault, func(w *world) {
			w.commit([]Record{&RegisterBrokerRecord{BrokerID: 3, Fenced: true, Features: []FeatureRange{{RecoveryVersion, 0, 1}}}})
		}, 0},
		"added replica is down": {byDefault, func(w *world) {
			w.mustRegister(3, 1)
			w.beat(3, nil)
			w.wantAccepted(w.reassign(0, 1, 2, 3))
			w.fenceBroker(3)
		}, -1},
	} {
		t.Run(name, func(t *testing.T) {
			w := currentCluster(t, "false")
			w.commit(Origin{1, 1}.Records(Config{Static: staticOf(t, byDefault)}))
			w.recordDirs(true, 0, 1, 2)
			test.prepare(w)
			w.stopAll()
			w.recreate(startOrders[0], [3]int64{gone, gone, gone})
			w.recordDirs(true, 0, 1, 2)
			w.c.cfg.Static = staticOf(t, test.set)
			d := w.m.WithPolicy(w.m.DiagnoseOffline(), w.c.cfg.Static)
			if resumes := d.Continues && len(d.Down) == 0; resumes != (test.leader >= 0) {
				t.Errorf("the diagnosis is %+v", d)
			}
			w.failOver()
			for id := range int32(3) {
				w.want("t", -1, nil, nil)
				w.reportLog(id, gone)
			}
			if p := w.part(0); p.Leader != test.leader || p.Leader >= 0 && w.changes[0].Kind != StartedEmpty {
				t.Errorf("%+v, logged as %+v", p, w.changes)
			}
		})
	}
}

func TestLostSchemasCountAsRecovery(t *testing.T) {
	w := continuingCluster(t)
	w.handle(create(assigned("_schemas", []int32{0})))
	for want, topic := range []string{"t", "_schemas", "_schemas"} {
		w.commit(w.m.lossRecords([]EmptiedPartition{{ID: PartitionID{Topic: w.m.Topic(topic).ID}, AtMs: 7}}))
		if r := w.m.LastRecovery(); int(r.Number) != want || (r.ID != 0) != (want > 0) {
			t.Errorf("after a loss in %s: %+v", topic, r)
		}
	}
}

func TestLossesLimitEarlierPositions(t *testing.T) {
	w := continuingCluster(t)
	w.mustRegister(3, 1)
	w.beat(3, nil)
	w.handle(create(assigned("__consumer_offsets", []int32{3}), assigned("other", []int32{3})))
	own, id := PartitionID{Topic: w.m.Topic("__consumer_offsets").ID}, w.firstOfT()
	wantLimit := func(epoch int32, id PartitionID, want int64) {
		t.Helper()
		if end, known := w.m.Limit(w.m.Recovered(own), epoch, id); end != want || known != (want >= 0) {
			t.Fatalf("the limit for epoch %d is %d, want %d", epoch, end, want)
		}
	}
	stored := func() (keys int) {
		for r, set := range w.m.Configs() {
			if r.Type == RecoveryConfig {
				keys += len(set)
			}
		}
		return keys
	}
	for round := range int32(3 * keptLosses) {
		ends, end := [3]int64{gone, gone, gone}, int64(5+round)
		ends[(w.part(0).Leader+1)%3] = end
		w.stopAll()
		w.recreate(startOrders[0], ends)
		wantLimit(round, id, -1)
		r := EndReport{RecoveredPartition: w.m.Recovered(id), LeaderEpoch: w.part(0).LeaderEpoch}
		r.Ends[len(r.Ends)-1].End, r.Unsettled = end, false
		w.handle(ReportEnds([]EndReport{r}))
		wantLimit(0, id, 5)
		wantLimit(round, id, end)
		wantLimit(w.m.Partition(own.Topic, 0).LeaderEpoch, id, math.MaxInt64)
		wantLimit(0, PartitionID{Topic: w.m.Topic("other").ID}, math.MaxInt64)
	}
	if n := stored(); n > 2*keptLosses+1 {
		t.Errorf("the metadata has %d keys", n)
	}
	if w.commit([]Record{&RemoveTopicRecord{id.Topic}}); stored() != keptLosses || len(w.m.Losses(id)) != keptLosses {
		t.Errorf("%d keys outlive their topic, want exactly its losses", stored())
	}
}

// A recovery leaves the replicas of emptied brokers unassigned. If they stayed so, a later election would take an
// empty directory for the log of the last leader.
func TestUnassignedReplicaGetsItsDirectory(t *testing.T) {
	w := currentCluster(t, "false")
	w.stopAll()
	id, want := w.firstOfT(), w.part(0).Directories
	w.commit([]Record{&PartitionChangeRecord{
		TopicID: id.Topic, Leader: NoLeaderChange, LeaderRecoveryState: -1, Directories: slices.Repeat([]protocol.UUID{DirUnassigned}, 3),
	}})
	w.recreate(startOrders[0], [3]int64{5, 5, 5})
	p := w.part(0)
	if p.Leader < 0 {
		t.Fatalf("no leader: %+v", p)
	}
	for i, r := range p.Replicas {
		if isAssigned := p.Directories[i] == want[i]; isAssigned != slices.Contains(p.ISR, r) {
			t.Errorf("broker %d has the directory %v, and the ISR is %v", r, p.Directories[i], p.ISR)
		}
	}
}
