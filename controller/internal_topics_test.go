package controller

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/config"
)

// upkeepNow runs the periodic work that is due.
func (w *world) upkeepNow() {
	w.t.Helper()
	for range 20 {
		if w.c.NextDeadlineMs(w.m) > w.now {
			return
		}
		w.commit(w.c.Tick(w.input(nil)))
	}
	w.t.Fatal("the periodic work does not end")
}

// catchUp makes every leader report all replicas in sync.
func (w *world) catchUp(name string) {
	w.t.Helper()
	for id, p := range w.m.Topic(name).Partitions {
		if len(p.ISR) == len(p.Replicas) {
			continue
		}
		q := &kmsg.AlterPartitionRequest{BrokerID: p.Leader, BrokerEpoch: w.m.Broker(p.Leader).Epoch, Topics: []kmsg.AlterPartitionRequestTopic{{
			TopicID: w.m.Topic(name).ID, Partitions: []kmsg.AlterPartitionRequestTopicPartition{{
				Partition: int32(id), LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch}}}}}
		for _, r := range p.Replicas {
			q.Topics[0].Partitions[0].NewEpochISR = append(q.Topics[0].Partitions[0].NewEpochISR,
				kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: r, BrokerEpoch: -1})
		}
		w.handle(q)
	}
}

// grown returns a cluster that starts with one broker and the coordinators' topics; more brokers
// can join.
func grown(t *testing.T, set ...string) *world {
	w := newWorld(t, 5, false)
	source, err := config.FromSets(set)
	if err != nil {
		t.Fatal(err)
	}
	if w.c.cfg.Static, _, err = config.Resolve(source); err != nil {
		t.Fatal(err)
	}
	w.join(1)
	offsets, txns := topic("__consumer_offsets", 6, 1), with(topic("__transaction_state", 6, 1), "min.insync.replicas", "1")
	w.handle(&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{offsets, txns, topic("mine", 6, 1)}})
	return w
}

func (w *world) join(id int32) {
	w.t.Helper()
	w.mustRegister(id, 1)
	w.beat(id, nil)
}

func (w *world) factors(name string) (factors []int, leaders map[int32]int) {
	leaders = map[int32]int{}
	for _, p := range w.m.Topic(name).Partitions {
		if !slices.Contains(factors, len(p.Replicas)) {
			factors = append(factors, len(p.Replicas))
		}
		leaders[p.Replicas[0]]++
	}
	return factors, leaders
}

// Internal topics that a single broker created with one replica grow to Kafka's three as brokers
// join one by one.
func TestInternalTopicsGrow(t *testing.T) {
	w := grown(t)
	minISR := func() string { return w.m.Config(TopicConfig, "__transaction_state")["min.insync.replicas"] }
	for _, step := range []struct {
		id      int32
		replica int
		minISR  string
	}{{2, 2, "1"}, {3, 3, "2"}, {4, 3, "2"}} {
		w.join(step.id)
		w.upkeepNow()
		for _, name := range []string{"__consumer_offsets", "__transaction_state"} {
			w.catchUp(name)
			factors, leaders := w.factors(name)
			if !slices.Equal(factors, []int{step.replica}) || len(leaders) != step.replica || leaders[1] != 6/step.replica {
				t.Errorf("%s with %d brokers: replication factors %v, preferred leaders %v", name, step.id, factors, leaders)
			}
		}
		if got := minISR(); got != step.minISR {
			t.Errorf("with %d brokers, min.insync.replicas is %s", step.id, got)
		}
	}
	if factors, _ := w.factors("mine"); !slices.Equal(factors, []int{1}) {
		t.Errorf("a user's topic grew to %v replicas", factors)
	}
	// Replicas that a user removes later are not added again.
	q := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	for id := range int32(6) {
		q.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "__consumer_offsets",
			Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: id, Replicas: []int32{1 + id%4}}}}}
		w.handle(q)
		w.catchUp("__consumer_offsets")
	}
	w.upkeepNow()
	if factors, _ := w.factors("__consumer_offsets"); !slices.Equal(factors, []int{1}) {
		t.Errorf("__consumer_offsets has %v replicas although the factor 1 is set explicitly", factors)
	}
}

// Internal topics do not grow while a broker accepts no new replicas: neither the broker that has
// them, nor the next.
func TestInternalTopicsOfCordonedBrokers(t *testing.T) {
	for _, cordoned := range []int32{1, 2} {
		w := grown(t)
		w.join(2)
		cordon := func(dirs ...[16]byte) {
			w.beat(cordoned, func(q *kmsg.BrokerHeartbeatRequest) { q.CordonedLogDirs = append([][16]byte{}, dirs...) })
		}
		cordon([16]byte{byte(cordoned), 1})
		w.upkeepNow()
		if factors, _ := w.factors("__consumer_offsets"); !slices.Equal(factors, []int{1}) {
			t.Errorf("broker %d is cordoned: __consumer_offsets has %v replicas", cordoned, factors)
		}
		cordon()
		w.upkeepNow()
		if factors, _ := w.factors("__consumer_offsets"); !slices.Equal(factors, []int{2}) {
			t.Errorf("broker %d is no longer cordoned: __consumer_offsets has %v replicas", cordoned, factors)
		}
	}
}

// If several brokers join at once, the last replicas are spread over them, and over other racks
// first.
func TestInternalTopicsOfMany(t *testing.T) {
	w := grown(t)
	for id := int32(2); id <= 5; id++ {
		w.join(id)
	}
	for range 3 {
		w.upkeepNow()
		w.catchUp("__consumer_offsets")
	}
	on := map[int32]int{}
	for _, p := range w.m.Topic("__consumer_offsets").Partitions {
		for _, r := range p.Replicas {
			on[r]++
		}
	}
	if len(on) != 5 || on[3] != 2 || on[4] != 2 || on[5] != 2 {
		t.Errorf("replicas by broker: %v, want 2 on each of the new ones", on)
	}
	w.m = NewImage()
	w.commit(BootstrapRecords(uuidA.String(), nil))
	for id, rack := range []string{"a", "a", "b"} {
		w.commit([]Record{&RegisterBrokerRecord{BrokerID: int32(id), Incarnation: uuidA, BrokerEpoch: -1, Rack: rack}})
	}
	if got := w.c.brokersForReplica(w.m, []int32{0}); !slices.Equal(got, []int32{2}) {
		t.Errorf("next replica beside a broker in rack a: %v, want broker 2", got)
	}
}

// Internal topics do not grow if the replication factor is set explicitly.
func TestInternalTopicsOfUser(t *testing.T) {
	w := grown(t, "offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=2")
	w.join(2)
	w.join(3)
	before := w.m
	if w.upkeepNow(); w.m != before {
		t.Error("the topic grew although its replication factor is set explicitly")
	}
}
