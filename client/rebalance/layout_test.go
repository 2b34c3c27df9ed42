package rebalance

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"weir/client"
	"weir/internal/report/balance"
)

const offsets = "__consumer_offsets"

// layoutOf returns n open brokers, and topics with one partition whose replicas are in sync.
func layoutOf(n int32, topics map[string][]int32) *Layout {
	l := &Layout{up: map[int32]bool{}, Metadata: kadm.Metadata{Topics: kadm.TopicDetails{}},
		Status: &balance.Status{Shrinks: []string{offsets}, Replicas: map[int32]int{}}}
	for id := int32(1); id <= n; id++ {
		l.Brokers, l.up[id] = append(l.Brokers, balance.Broker{ID: id}), true
	}
	for name, replicas := range topics {
		l.Metadata.Topics[name] = kadm.TopicDetail{Topic: name,
			Partitions: kadm.PartitionDetails{0: {Topic: name, Leader: replicas[0], Replicas: replicas, ISR: replicas}}}
		for _, id := range replicas {
			l.Status.Replicas[id]++
		}
	}
	return l
}

func TestAdviceNeverLowersReplicas(t *testing.T) {
	topics := map[string][]int32{"orders": {1, 2, 3}}
	for n := range maxNamed + 1 {
		topics[fmt.Sprint("t", n)] = []int32{1}
	}
	l := layoutOf(3, topics)
	for _, want := range []string{"set-replicas 3 --all", "set-replicas 2 t0 t1 t2 t3 t4"} {
		if notes := strings.Join(l.Imbalance().Notes(""), "\n"); !strings.HasSuffix(notes, want) {
			t.Errorf("want %q in:\n%s", want, notes)
		}
		l.Brokers[2].State = balance.Down
	}
}

func TestInternalTopics(t *testing.T) {
	l := layoutOf(5, map[string][]int32{offsets: {1, 2, 3, 4, 5}})
	for replicas, moves := range map[int]int{3: 1, 2: 0} {
		if plan := l.Plan(Goal{Replicas: replicas}); len(plan.Moves) != moves {
			t.Errorf("to %d replicas: %+v, want %d moves", replicas, plan, moves)
		}
	}
	l.Brokers[4].State = balance.Leaving
	if plan := l.Plan(Goal{}); len(plan.Stuck) > 0 {
		t.Errorf("a topic that the drain shrinks is stuck: %+v", plan.Stuck)
	}
}

func TestDown(t *testing.T) {
	l := layoutOf(4, map[string][]int32{"t": {1, 2, 3}})
	l.up = map[int32]bool{1: true}
	l.Brokers[1].State, l.Brokers[2].State, l.Brokers[3].State = balance.Down, balance.Lost, balance.Down
	if got := l.Down(); !slices.Equal(got, []int32{2}) {
		t.Errorf("got %v, want only the broker whose replicas stay", got)
	}
}

func TestMoveToOfflineDirectoryIsStuck(t *testing.T) {
	l, p := layoutOf(2, map[string][]int32{"t": {1}}), keyOf("t", 0)
	l.Running = map[client.TopicPartition]client.Reassignment{p: {Replicas: []int32{1, 2}, Adding: []int32{2}}}
	l.Metadata.Topics["t"].Partitions[0] = kadm.PartitionDetail{Leader: 1, ISR: []int32{1}, OfflineReplicas: []int32{2}}
	if why := l.whyStuck(p); why != "" {
		t.Errorf("the cause for a broker that has just stopped is %q", why)
	}
	l.Metadata.Brokers = kadm.BrokerDetails{{NodeID: 1}, {NodeID: 2}}
	if why := l.whyStuck(p); !strings.Contains(why, "on broker 2 is offline") {
		t.Errorf("the cause is %q", why)
	}
}

func TestMoveWithAnotherTargetCounts(t *testing.T) {
	r := run{layout: layoutOf(3, map[string][]int32{"t": {3}}), active: map[client.TopicPartition]*activeMove{
		keyOf("t", 0): {Move: balance.Move{From: []int32{1}, To: []int32{2}}, isOurs: true}}}
	if err := r.noteEnded(); err != nil || len(r.Moved) != 1 || r.Moved[0].To[0] != 3 {
		t.Errorf("moved: %+v, %v", r.Moved, err)
	}
}

// The two disks of broker 2 may be one, and then the replicas do not fit.
func TestRemovalWarnsAndContinues(t *testing.T) {
	l := layoutOf(2, map[string][]int32{"a": {1}, "b": {1}})
	l.Sizes = map[client.Replica]int64{{TopicPartition: keyOf("a", 0), Broker: 1}: 85, {TopicPartition: keyOf("b", 0), Broker: 1}: 85}
	l.addDisks(&l.Brokers[1], kadm.DescribedLogDirs{
		"/x": {Dir: "/x", TotalBytes: 100, UsableBytes: 100}, "/y": {Dir: "/y", TotalBytes: 100, UsableBytes: 100}})
	plan, err := l.PlanRemoval(1)
	if err != nil || len(plan.Moves) != 2 || !strings.Contains(fmt.Sprint(l.SpaceWarnings(plan)), "/x on broker 2 to 85%") {
		t.Errorf("%+v, %v", plan, err)
	}
}

func TestOfflineDirectoryHidesSizes(t *testing.T) {
	l := layoutOf(2, map[string][]int32{"t": {1}})
	l.badDirs = map[int32][]badDir{1: {{offline: true}}}
	if plan := l.Plan(Goal{}); len(plan.Moves) > 0 || !strings.Contains(fmt.Sprint(plan.Stuck), string(balance.NoSize)) {
		t.Errorf("%+v", plan)
	}
}

// withFullDirs has one partition on two brokers, of which only broker 2 is in sync.
func withFullDirs(full ...int32) *Layout {
	l := layoutOf(2, map[string][]int32{"t": {1, 2}})
	l.Metadata.Topics["t"].Partitions[0] = kadm.PartitionDetail{Topic: "t", Leader: 2, Replicas: []int32{1, 2}, ISR: []int32{2}}
	l.Sizes, l.dirs, l.badDirs = map[client.Replica]int64{}, map[client.Replica]int16{}, map[int32][]badDir{}
	for _, id := range full {
		l.addDisks(&l.Brokers[id-1], kadm.DescribedLogDirs{"/x": {Dir: "/x", TotalBytes: 1 << 30,
			Topics: kadm.DescribedLogDirTopics{"t": {0: {Topic: "t", Size: 1}}}}})
	}
	return l
}

func TestLoweringKeepsCompleteReplicaOnFullDisk(t *testing.T) {
	down := withFullDirs(2)
	down.up[1], down.Brokers[0].State = false, balance.Down
	for other, l := range map[string]*Layout{"lagging": withFullDirs(2), "full": withFullDirs(1, 2), "down": down} {
		if moves := l.Plan(Goal{Replicas: 1}).Moves; len(moves) != 1 || fmt.Sprint(moves[0].To) != "[2]" {
			t.Errorf("the other replica is %s: %+v", other, moves)
		}
	}
}

func TestAdviceKeepsTheLastCompleteCopy(t *testing.T) {
	l := withFullDirs(2)
	l.Status = &balance.Status{Mode: balance.Auto, DiskPercent: 80}
	notes := strings.Join(l.Imbalance().Notes(""), "\n")
	if !strings.Contains(notes, "only complete copy") || strings.Contains(notes, "raise cluster.balance") {
		t.Error(notes)
	}
}

func TestStatusNamesDisksThatPreventBalancing(t *testing.T) {
	for free, want := range map[int64]string{
		2:  "cannot be balanced: 2 moves lack free disk space in /x on broker 2 (98%), /x on broker 3 (98%)",
		8:  "Partitions to move: 2 because",
		50: "Partitions to move: 2 because",
	} {
		l := layoutOf(3, map[string][]int32{"a": {1}, "b": {1}, "c": {1}})
		for i := range l.Brokers {
			l.addDisks(&l.Brokers[i], kadm.DescribedLogDirs{"/x": {Dir: "/x", TotalBytes: 1e9, UsableBytes: free * 1e7}})
		}
		im := l.Imbalance()
		if notes := strings.Join(im.Notes(""), "\n"); !strings.Contains(notes, want) || (im.NoSpace > 0) != (free == 2) {
			t.Errorf("with %d%% free, want %q in:\n%s", free, want, notes)
		}
	}
}

func TestFullDiskPreventsBalancing(t *testing.T) {
	l := layoutOf(2, map[string][]int32{"a": {1}, "b": {1}})
	l.badDirs = map[int32][]badDir{}
	for i, free := range []int64{5e8, 1e6} {
		l.addDisks(&l.Brokers[i], kadm.DescribedLogDirs{"/x": {Dir: "/x", TotalBytes: 1e9, UsableBytes: free}})
	}
	if plan := l.Plan(Goal{}); len(plan.Moves) > 0 || plan.NoSpace == nil || len(plan.NoSpace.Moves) != 1 {
		t.Errorf("the plan is %+v, want one move that lacks space", plan)
	}
}
