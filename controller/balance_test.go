package controller

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/config"
	"weir/internal/report/balance"
	"weir/internal/report/reach"
	"weir/internal/report/tagged"
	"weir/protocol"
)

// balancing is a cluster whose brokers send heartbeats and copy replicas as time passes.
type balancing struct {
	*world
	down     map[int32]bool
	racks    map[int32]string
	usage    map[int32]*DiskUsage // what the brokers report; empty disks by default
	sickness map[int32]*Sickness
	stalled  bool     // no replica catches up
	started  []Change // all reassignments that have started
}

func staticOf(t *testing.T, set ...string) *config.Static {
	t.Helper()
	source, err := config.FromSets(set)
	if err != nil {
		t.Fatal(err)
	}
	s, _, err := config.Resolve(source)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func newBalancing(t *testing.T, mode string, brokers int32) *balancing {
	b := &balancing{world: newWorld(t, 11, true), down: map[int32]bool{}, racks: map[int32]string{}}
	b.c.cfg.Static = staticOf(t, "cluster.balance="+mode)
	for id := range brokers {
		b.start(id + 1)
	}
	return b
}

func (b *balancing) start(id int32) {
	q := registration(id, byte(b.offset))
	q.Rack = new(b.racks[id])
	b.handle(q)
	b.beat(id, nil)
	delete(b.down, id)
}

func (b *balancing) create(topics ...kmsg.CreateTopicsRequestTopic) {
	b.handle(&kmsg.CreateTopicsRequest{Topics: topics})
}

// beat sends the heartbeat of a broker that has probed all others.
func (b *balancing) beat(id int32, change func(*kmsg.BrokerHeartbeatRequest)) *kmsg.BrokerHeartbeatResponse {
	b.t.Helper()
	var probed reach.Report
	for _, other := range b.m.Brokers() {
		probed.Confirmed = append(probed.Confirmed, other.ID)
	}
	return b.world.beat(id, func(q *kmsg.BrokerHeartbeatRequest) {
		if tagged.SetJSON(&q.UnknownTags, protocol.ReachTag, probed); change != nil {
			change(q)
		}
	})
}

// run lets time pass, in steps that keep the sessions alive.
func (b *balancing) run(d time.Duration) {
	b.t.Helper()
	for end := b.now + d.Milliseconds(); b.now < end; {
		b.now += 5000
		for _, broker := range b.m.Brokers() {
			if !b.down[broker.ID] {
				b.beat(broker.ID, func(q *kmsg.BrokerHeartbeatRequest) {
					cmp.Or(b.usage[broker.ID], &DiskUsage{Capacity: 1 << 40}).AddTo(q)
					cmp.Or(b.sickness[broker.ID], new(Sickness)).AddTo(q)
				})
			}
		}
		for i := 0; i < 20 && b.c.NextDeadlineMs(b.m) <= b.now; i++ {
			records := b.c.Tick(b.input(nil))
			for _, change := range b.c.Explain(b.input(nil), records) {
				if change.Kind == MoveStarted {
					b.started = append(b.started, change)
				}
			}
			b.commit(records)
			b.now += balanceStepMs
		}
		b.copyReplicas()
	}
}

func (b *balancing) copyReplicas() {
	for t := range b.m.Topics() {
		for n, p := range t.Partitions {
			isr := b.m.activeOf(p.Replicas)
			if b.stalled || p.Leader == noLeader || containsAll(p.ISR, isr) {
				continue
			}
			change := kmsg.AlterPartitionRequestTopicPartition{Partition: int32(n), LeaderEpoch: p.LeaderEpoch,
				PartitionEpoch: p.PartitionEpoch}
			for _, id := range isr {
				change.NewEpochISR = append(change.NewEpochISR,
					kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: id, BrokerEpoch: -1})
			}
			b.handle(&kmsg.AlterPartitionRequest{BrokerID: p.Leader, BrokerEpoch: b.m.Broker(p.Leader).Epoch,
				Topics: []kmsg.AlterPartitionRequestTopic{{TopicID: t.ID,
					Partitions: []kmsg.AlterPartitionRequestTopicPartition{change}}}})
		}
	}
}

// wantSpread checks the replicas and the leaders of a topic, as broker:replicas/leaders.
func (b *balancing) wantSpread(topic, want string) {
	b.t.Helper()
	replicas, leaders := map[int32]int{}, map[int32]int{}
	for _, p := range b.m.Topic(topic).Partitions {
		leaders[p.Leader]++
		for _, id := range p.Replicas {
			replicas[id]++
		}
	}
	var got []string
	for _, id := range slices.Sorted(maps.Keys(replicas)) {
		got = append(got, fmt.Sprintf("%d:%d/%d", id, replicas[id], leaders[id]))
	}
	if strings.Join(got, " ") != want {
		b.t.Fatalf("topic %s: %v, want %s", topic, got, want)
	}
}

func (b *balancing) status() *balance.Status {
	q := kmsg.NewPtrListPartitionReassignmentsRequest()
	balance.Attach(&q.UnknownTags, struct{}{})
	s, err := balance.Attached[balance.Status](&b.handle(q).(*kmsg.ListPartitionReassignmentsResponse).UnknownTags)
	if err != nil {
		b.t.Fatal(err)
	}
	return s
}

func (b *balancing) wantWaiting(text string) {
	b.t.Helper()
	if got := b.status().Waiting; !strings.Contains(got, text) || len(b.started) > 0 {
		b.t.Fatalf("%d moves have started, and it waits because %q; want none, and %q", len(b.started), got, text)
	}
}

func (b *balancing) command(c balance.Command) {
	b.t.Helper()
	if code := b.tryCommand(c); code != protocol.None {
		b.t.Fatalf("%+v: %v", c, code)
	}
}

func (b *balancing) tryCommand(c balance.Command) protocol.Code {
	q := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	balance.Attach(&q.UnknownTags, c)
	return protocol.Code(b.handle(q).(*kmsg.AlterPartitionAssignmentsResponse).ErrorCode)
}

// reassignAsClient moves a partition as kafka-reassign-partitions does. No replicas cancel the move.
func (b *balancing) reassignAsClient(topic string, n int32, replicas ...int32) {
	b.t.Helper()
	q := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	q.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: topic,
		Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: n, Replicas: replicas}}}}
	if code := b.handle(q).(*kmsg.AlterPartitionAssignmentsResponse).Topics[0].Partitions[0].ErrorCode; code != 0 {
		b.t.Fatal(protocol.Code(code))
	}
}

func TestNewBrokersTakeTheirShare(t *testing.T) {
	for mode, want := range map[string]string{"auto": "1:4/4 2:4/4 3:4/4", "repair": "1:12/12", "off": "1:12/12"} {
		b := newBalancing(t, mode, 1)
		b.create(topic("t", 12, 1), assigned("mine", []int32{1}, []int32{1}))
		b.handle(&kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "mine", Count: 3,
			Assignment: []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: []int32{1}}}}}})
		b.start(2)
		b.start(3)
		b.run(4 * time.Minute)
		b.wantSpread("t", "1:12/12")
		b.stalled = true
		b.run(3 * time.Minute)
		if mode == "auto" && (len(b.started) != 2*movesPerBroker || !b.started[0].Planned ||
			b.started[0].Reason != balance.TopicReplicas.String()) {
			t.Errorf("started %+v, want two moves for each new broker, with their reason", b.started)
		}
		b.stalled = false
		b.run(time.Minute)
		b.wantSpread("t", want)
		b.wantSpread("mine", "1:3/3")
		if b.m.hasOwnMoves() {
			t.Error("marks of moves are left")
		}
	}
}

func TestRollingRestartMovesNothing(t *testing.T) {
	b := newBalancing(t, "auto", 4)
	b.create(topic("t", 8, 3))
	b.run(7 * time.Minute)
	b.started = nil
	for id := range int32(4) {
		b.down[id+1] = true
		b.run(time.Duration(3*id+1) * time.Minute)
		b.start(id + 1)
		b.run(time.Minute)
	}
	if b.run(10 * time.Minute); len(b.started) > 0 {
		t.Errorf("moves: %+v", b.started)
	}
}

// The mark of a lost broker lets a new controller continue without another 15 minutes.
func TestLostBrokerIsReplaced(t *testing.T) {
	b := newBalancing(t, "repair", 4)
	b.create(topic("t", 12, 3), assigned("mine", []int32{4, 1}))
	b.down[4] = true
	b.run(14 * time.Minute)
	b.wantWaiting("")
	b.stalled = true
	b.run(2 * time.Minute)
	b.c, b.stalled = New(b.c.cfg), false
	b.run(7 * time.Minute)
	if n := b.status().Replicas; n[4] != 0 || n[1]+n[2]+n[3] != 38 {
		t.Errorf("replicas by broker: %v", n)
	}
	b.create(topic("new", 8, 3))
	if b.status().Replicas[4] != 0 {
		t.Error("a lost broker gets new replicas")
	}
}

func TestOutagePausesRepair(t *testing.T) {
	for _, c := range []struct {
		brokers int32
		want    string
	}{{6, "2 of 6 brokers are offline"}, {7, "all brokers of rack a are offline"}} {
		b := newBalancing(t, "auto", 0)
		b.racks[1], b.racks[2] = "a", "a"
		for id := range c.brokers {
			b.start(id + 1)
		}
		b.create(topic("t", 12, 3))
		b.down[1], b.down[2] = true, true
		b.run(20 * time.Minute)
		b.wantWaiting(c.want)
		b.command(balance.Command{Remove: []int32{1}})
		if b.run(time.Minute); b.status().Replicas[1] != 0 {
			t.Error("the outage has paused a drain")
		}
	}
}

func TestClientsPauseBalancing(t *testing.T) {
	b := newBalancing(t, "auto", 1)
	b.create(topic("t", 6, 1))
	b.start(2)
	b.stalled = true
	b.reassignAsClient("t", 0, 2)
	b.run(10 * time.Minute)
	b.wantWaiting("a client's reassignment is in progress")
	b.reassignAsClient("t", 0)
	b.c, b.stalled = New(b.c.cfg), false
	b.run(59 * time.Minute)
	b.wantWaiting("cancelled")
	b.run(3 * time.Minute)
	if b.wantSpread("t", "1:3/3 2:3/3"); b.m.Topic("t").Partitions[0].Leader != 1 {
		t.Error("a partition that a client has reassigned was moved")
	}
}

// A drain runs with cluster.balance=off, under a new controller, and leaves other dead brokers alone.
func TestDrain(t *testing.T) {
	b := newBalancing(t, "off", 5)
	b.create(topic("t", 20, 2), assigned("mine", []int32{3, 1}))
	b.down[5] = true
	b.run(20 * time.Minute)
	before := b.status().Replicas
	if code := b.tryCommand(balance.Command{Remove: []int32{9}}); code != protocol.BrokerIDNotRegistered {
		t.Errorf("removal of an unknown broker: %v", code)
	}
	b.stalled = true
	b.command(balance.Command{Remove: []int32{3}})
	b.run(time.Minute)
	b.command(balance.Command{Keep: []int32{3}})
	if b.run(time.Minute); len(b.started) == 0 || !maps.Equal(b.status().Replicas, before) {
		t.Fatalf("after %d moves were cancelled: %v, want %v", len(b.started), b.status().Replicas, before)
	}
	b.command(balance.Command{Remove: []int32{3}})
	b.create(topic("new", 8, 1))
	b.c, b.stalled = New(b.c.cfg), false
	b.run(time.Minute)
	if n := b.status().Replicas; n[3] != 0 || n[5] != before[5] {
		t.Fatalf("replicas by broker: %v, before %v", n, before)
	}
	b.handle(&kmsg.UnregisterBrokerRequest{BrokerID: 3})
	if b.start(3); len(b.m.Leaving()) > 0 {
		t.Error("a new broker with the same id is drained")
	}
}

// Commands never pause, so this happens in every mode, and while automatic moves wait.
func TestMoveToLostBrokerGetsAnotherTarget(t *testing.T) {
	for _, mode := range []string{"repair", "off", "paused"} {
		for _, drains := range []bool{true, false} {
			b := newBalancing(t, strings.Replace(mode, "paused", "auto", 1), 3)
			b.create(assigned("t", []int32{1}))
			b.stalled = true
			if mode == "paused" {
				b.reassignAsClient("t", 0, 2)
				b.reassignAsClient("t", 0)
			}
			want := "%d:1/1"
			if drains {
				b.command(balance.Command{Remove: []int32{1}})
			} else { // as set-replicas does
				q := kmsg.NewPtrAlterPartitionAssignmentsRequest()
				q.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "t",
					Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{1, 2}}}}}
				balance.Attach(&q.UnknownTags, balance.Command{})
				b.handle(q)
				want = "1:1/1 %d:1/0"
			}
			b.run(10 * time.Second)
			target := b.m.Topic("t").Partitions[0].Adding[0]
			b.down[target] = true
			if b.run(time.Minute); !AsksForDiskUsage(b.beat(1, nil)) {
				t.Errorf("%s: the controller asks for no disk usage, and cannot plan without", mode)
			}
			b.run(16 * time.Minute)
			if p := b.m.Topic("t").Partitions[0]; slices.Contains(p.Replicas, target) {
				t.Fatalf("%s: the move still has broker %d: %+v", mode, target, p)
			}
			b.stalled = false
			b.run(time.Minute)
			b.wantSpread("t", fmt.Sprintf(want, 5-target))
		}
	}
}

func TestMoveToFailedDiskGetsAnotherTarget(t *testing.T) {
	for _, isFull := range []bool{true, false} {
		b := newBalancing(t, "off", 3)
		b.create(assigned("t", []int32{1}), assigned("other", []int32{3}))
		b.stalled = true
		b.command(balance.Command{Remove: []int32{1}})
		b.run(10 * time.Second)
		broker := b.m.Broker(2)
		if isFull {
			b.sickness = map[int32]*Sickness{2: {Full: [][16]byte{broker.LogDirs[0]}}}
		} else {
			b.commit([]Record{&BrokerRegistrationChangeRecord{BrokerID: 2, BrokerEpoch: broker.Epoch,
				LogDirs: []protocol.UUID{{9, 9}}}})
		}
		b.run(time.Minute)
		if p := b.m.Topic("t").Partitions[0]; len(b.started) != 2 || !slices.Equal(p.Replicas, []int32{3, 1}) {
			t.Errorf("full=%v: %+v after the moves %+v, want a move to broker 2 and then to 3", isFull, p, b.started)
		}
	}
}

// A drain waits for a broker that restarts, but not for one that stays down.
func TestDrainKeepsRacksDuringRestart(t *testing.T) {
	for returns, want := range map[bool]string{true: "1:6/0 4:6/6", false: "1:6/0 3:6/6"} {
		b := newBalancing(t, "off", 0)
		b.racks = map[int32]string{1: "a", 2: "b", 3: "a", 4: "b"}
		for id := range int32(4) {
			b.start(id + 1)
		}
		b.create(assigned("t", slices.Repeat([][]int32{{2, 1}}, 6)...))
		b.down[4] = true
		for b.m.Active(4) {
			b.run(5 * time.Second)
		}
		b.command(balance.Command{Remove: []int32{2}})
		if b.run(20 * time.Second); returns {
			b.start(4)
		}
		b.run(time.Minute)
		b.wantSpread("t", want)
	}
}

func TestReplacedBrokersAreNoOutage(t *testing.T) {
	b := newBalancing(t, "repair", 6)
	b.create(topic("t", 12, 3))
	for _, id := range []int32{6, 5, 4} {
		b.down[id] = true
		b.run(20 * time.Minute)
	}
	b.wantSpread("t", "1:12/4 2:12/4 3:12/4")
}

func TestLeadersReturnOnceMembershipIsStable(t *testing.T) {
	const interval = "leader.imbalance.check.interval.seconds=300"
	for set, returns := range map[string]bool{"node.id=1": true, interval: false, "auto.leader.rebalance.enable=false": false} {
		b := newBalancing(t, "auto", 0)
		b.c.cfg.Static = staticOf(t, "cluster.balance=auto", "cluster.balance.stable.ms=10000", set)
		for id := range int32(3) {
			b.start(id + 1)
		}
		b.create(assigned("t", []int32{3, 1, 2}))
		b.down[3] = true
		b.run(time.Minute)
		b.start(3)
		if b.run(time.Minute); b.m.Topic("t").Partitions[0].hasPreferredLeader() != returns {
			t.Errorf("%s: %+v", set, b.m.Topic("t").Partitions[0])
		}
	}
}

func TestInternalTopicsShrinkAndGrowAgain(t *testing.T) {
	const name = "__transaction_state"
	b := newBalancing(t, "off", 1)
	b.create(with(topic(name, 6, 1), minISRSetting, SmallMinISR))
	b.start(2)
	b.start(3)
	want := func(factor int, minISR string) {
		t.Helper()
		b.run(time.Minute)
		if got, _ := b.factors(name); !slices.Equal(got, []int{factor}) || b.m.Config(TopicConfig, name)[minISRSetting] != minISR {
			t.Fatalf("factors %v with %v, want %d and %s", got, b.m.Config(TopicConfig, name), factor, minISR)
		}
	}
	want(3, "2")
	b.command(balance.Command{Remove: []int32{3}})
	want(2, "1")
	b.handle(&kmsg.UnregisterBrokerRequest{BrokerID: 3})
	// The replicas of a dead broker scatter over two new ones.
	b.down[2] = true
	b.run(time.Minute)
	b.start(4)
	b.start(5)
	b.command(balance.Command{Remove: []int32{2}})
	want(3, "2")
}

func TestBalanceSettingsApplyAtOnce(t *testing.T) {
	b := newBalancing(t, "off", 3)
	set := func(name, value string) {
		b.commit([]Record{&ConfigRecord{BrokerConfig, "", balanceSetting + name, &value}})
		b.run(5 * time.Second)
	}
	b.create(topic("t", 6, 2))
	b.down[3] = true
	b.run(time.Minute)
	set(".interval.ms", "3600000")
	set("", "repair")
	set(".dead.broker.ms", "1000")
	b.command(balance.Command{Remove: []int32{2}})
	b.command(balance.Command{Keep: []int32{2}})
	b.wantWaiting("cancelled")
	set(".cancel.pause.ms", "0")
	b.wantWaiting("membership")
	set(".stable.ms", "120000")
	set(".interval.ms", "1000")
	if b.run(2 * time.Minute); b.status().Replicas[3] != 0 {
		t.Errorf("replicas by broker: %v", b.status().Replicas)
	}
}

func TestDefaultBalance(t *testing.T) {
	for _, c := range []struct {
		set   string
		kafka bool
		want  balance.Mode
	}{
		{"node.id=1", false, balance.Auto},
		{"node.id=1", true, balance.Off},
		{"controller.quorum.fetch.timeout.ms=3000", false, balance.Off},
		{"emulate.version=3.9", false, balance.Off},
		{"cluster.balance=" + config.ForTests("")[balanceSetting], false, balance.Off},
		{"cluster.balance=repair", true, balance.RepairOnly},
	} {
		w := newWorld(t, 1, true)
		w.commit(DefaultBalance(Config{Static: staticOf(t, c.set), ContinuesKafka: c.kafka}))
		if w.handle(&ResetRequest{}); w.m.BalanceMode(nil, 2) != c.want {
			t.Errorf("%+v: another node has %s", c, w.m.BalanceMode(nil, 2))
		}
		w.commit([]Record{&ConfigRecord{BrokerConfig, "", balanceSetting, new("repair")}})
		if got := w.m.BalanceMode(staticOf(t, "cluster.balance=off"), 2); got != balance.RepairOnly {
			t.Errorf("%+v: %s after a change at run time", c, got)
		}
	}
}

func TestMarksEndWithTheirTopic(t *testing.T) {
	b := newBalancing(t, "off", 1)
	b.create(topic("t", 70, 1))
	for _, n := range []int32{0, 5, 69} {
		b.reassignAsClient("t", n, 1)
	}
	if got := b.status().Placed[b.m.Topic("t").ID.String()]; !slices.Equal(got, []int32{0, 5, 69}) {
		t.Errorf("placed: %v", got)
	}
	b.handle(&kmsg.DeleteTopicsRequest{Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: new("t")}}})
	for r := range b.m.Configs() {
		if r.Type == BalanceConfig {
			t.Errorf("%v is left", r)
		}
	}
}

// A broker whose own cluster.balance is off has to report too.
func TestControllerAsksForDiskUsage(t *testing.T) {
	for mode, want := range map[string]bool{"repair": true, "off": false} {
		sent := newBalancing(t, mode, 2).beat(2, nil)
		got := kmsg.BrokerHeartbeatResponse{Version: sent.Version}
		if err := got.ReadFrom(sent.AppendTo(nil)); err != nil || AsksForDiskUsage(&got) != want {
			t.Errorf("%s: asks %v, error %v", mode, AsksForDiskUsage(&got), err)
		}
	}
}

func TestOldReportMovesNoMoreThanNeeded(t *testing.T) {
	const gb = 1 << 30
	b := newBalancing(t, "repair", 1)
	b.create(topic("t", 4, 1))
	b.start(2)
	b.usage = map[int32]*DiskUsage{2: {Capacity: 100 * gb}, 1: {Capacity: 100 * gb, Used: 85 * gb,
		Sizes: map[string]map[int32]int64{b.m.Topic("t").ID.String(): {0: 10 * gb, 1: 10 * gb, 2: 10 * gb, 3: 10 * gb}}}}
	b.run(7 * time.Minute)
	b.wantSpread("t", "1:3/3 2:1/1")
}

func TestGrownInternalTopicHasEvenLeaders(t *testing.T) {
	b := newBalancing(t, "auto", 1)
	b.create(topic("__consumer_offsets", 6, 1))
	b.start(2)
	b.start(3)
	b.run(time.Minute)
	b.wantSpread("__consumer_offsets", "1:6/2 2:6/2 3:6/2")
}

func TestIsReplacing(t *testing.T) {
	one, two := []int32{1}, []int32{2}
	for p, want := range map[*Partition]bool{
		{Adding: two, Removing: one}:           true,
		{Adding: two}:                          false,
		{Adding: []int32{2, 3}, Removing: one}: false,
		{Adding: two, Removing: one, ELR: two}: false,
	} {
		if p.IsReplacing() != want {
			t.Errorf("%+v: want %v", p, want)
		}
	}
}
