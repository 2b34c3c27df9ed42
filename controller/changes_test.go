package controller

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func (w *world) wantChanges(want ...string) {
	w.t.Helper()
	var got []string
	for _, c := range w.changes {
		got = append(got, fmt.Sprintf("%s-%d: %s: %s", c.Topic, c.Partition, c.Kind, c.Reason))
	}
	if !slices.Equal(got, want) {
		w.t.Errorf("got %q, want %q", got, want)
	}
}

func TestExplain(t *testing.T) {
	w := three(t)
	w.wantChanges()
	_ = w.alterISR(0, 0, 1)
	w.wantChanges("t-0: ISR shrank: broker 2 fell behind")
	_ = w.reassign(0, 0, 1)
	w.wantChanges("t-0: reassignment completed: AlterPartitionReassignments request")
	_ = w.reassign(0, 1, 2)
	w.wantChanges("t-0: reassignment started: AlterPartitionReassignments request")
	_ = w.reassign(0)
	w.wantChanges("t-0: reassignment cancelled: AlterPartitionReassignments request")
	_ = w.reassign(0, 1, 2)
	_ = w.alterISR(0, 0, 1, 2)
	w.wantChanges("t-0: reassignment completed: broker 2 caught up", "t-0: leader changed: broker 2 caught up")

	w.beat(0, func(q *kmsg.BrokerHeartbeatRequest) { q.WantShutdown = true })
	w.wantChanges("t-1: ISR shrank: broker 0 is shutting down")
	decide := func(records []Record) {
		w.changes = w.c.Explain(w.input(nil), records)
		w.commit(records)
	}
	decide(w.c.BrokerGone(w.input(nil), 1, w.m.Broker(1).Epoch, true))
	w.wantChanges("t-0: leader changed: broker 1 is unreachable", "t-1: leader changed: broker 1 is unreachable")
	w.now += 9001
	decide(w.c.Tick(w.input(nil)))
	w.wantChanges("t-0: partition has no leader: broker 2 sent no heartbeat for 9000 ms",
		"t-1: partition has no leader: broker 2 sent no heartbeat for 9000 ms")
	w.beat(1, nil)
	w.elect(1, 0)
	w.wantChanges("t-0: unclean leader election: records may be lost: ElectLeaders request")
	w.beat(2, nil)
	w.wantChanges("t-1: leader changed: broker 2 is online")
	_ = w.alterISR(1, 2, 1)
	w.wantChanges("t-1: ISR expanded: broker 1 caught up")
}

func TestExplainIsQuietWithOneBroker(t *testing.T) {
	w := newWorld(t, 3, false)
	w.mustRegister(0, 1)
	w.beat(0, nil)
	w.handle(create(assigned("t", []int32{0})))
	w.fenceBroker(0)
	if w.part(0).Leader != noLeader {
		t.Fatal("the partition has a leader")
	}
	w.wantChanges()
}
