package controller

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// damagedCluster returns four brokers. Of the replicas of t-0, 0 leads, 1 is damaged but in sync, and
// 2 is out of sync.
func damagedCluster(t *testing.T) *world {
	w := elrCluster(t)
	w.mustRegister(3, 1)
	w.beat(3, nil)
	w.wantAccepted(w.alterISR(0, 0, 1))
	w.report(1, w.sicknessAt(1, damaged))
	w.want("t", 0, []int32{0, 1}, nil)
	return w
}

func (w *world) wantReplicas(replicas ...int32) {
	w.t.Helper()
	if got := w.part(0).Replicas; !slices.Equal(got, replicas) {
		w.t.Fatalf("replicas %v, want %v", got, replicas)
	}
}

func TestMoveKeepsRepairSource(t *testing.T) {
	for name, unblock := range map[string]func(*world){
		"repaired":               func(w *world) { w.report(1, Sickness{}) },
		"another source in sync": func(w *world) { w.wantAccepted(w.alterISR(0, 0, 1, 2)) },
		"damaged broker is down": func(w *world) { w.fenceBroker(1) },
		"source is down":         func(w *world) { w.fenceBroker(0) },
		"source hangs":           func(w *world) { w.report(0, w.sicknessAt(0, hung)) },
		"no space for the repair": func(w *world) {
			w.report(1, Sickness{Damaged: w.sicknessAt(1, damaged).Damaged, Full: w.sicknessAt(1, full).Full})
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := damagedCluster(t)
			w.wantAccepted(w.reassign(0, 3, 1, 2))
			if code := w.alterISR(0, 0, 1, 3); code != protocol.IneligibleReplica {
				t.Errorf("the new replica joins the ISR: %v", code)
			}
			w.wantReplicas(3, 1, 2, 0)
			unblock(w)
			w.wantAccepted(w.alterISR(0, append(slices.Clone(w.part(0).ISR), 3)...))
			w.wantReplicas(3, 1, 2)
		})
	}
}

func TestShrinkKeepsRepairSource(t *testing.T) {
	w := damagedCluster(t)
	if code := w.reassign(0, 1); code != protocol.InvalidReplicaAssignment {
		t.Errorf("keeping only the damaged replica: %v", code)
	}
	w.wantReplicas(0, 1, 2)
	w.report(1, Sickness{})
	w.wantAccepted(w.reassign(0, 1))
	w.wantReplicas(1)
}

// A new controller deletes no replica before it knows that an intact one stays.
func TestUnknownReplicaIsNoRepairSource(t *testing.T) {
	w := damagedCluster(t)
	w.failOver(0, 2, 3)
	postpones := func(replicas ...int32) bool {
		return w.c.Postpones(w.input(&kmsg.AlterPartitionAssignmentsRequest{Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{
			Topic: "t", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}},
		}}}))
	}
	if !postpones(1) || postpones(0) || w.reassign(0, 1) != protocol.RequestTimedOut {
		t.Errorf("keeping only the unknown replica waits: %v; only the intact one: %v", postpones(1), postpones(0))
	}
	w.wantAccepted(w.reassign(0, 3, 1, 2))
	if code := w.alterISR(0, 0, 1, 3); code != protocol.IneligibleReplica {
		t.Errorf("the new replica joins the ISR: %v", code)
	}
	w.beat(1, nil)
	w.wantAccepted(w.alterISR(0, 0, 1, 3))
	w.wantReplicas(3, 1, 2)
}

func TestDamagedReplicaCanBeReplaced(t *testing.T) {
	w := damagedCluster(t)
	w.wantAccepted(w.reassign(0, 3, 2))
	w.wantAccepted(w.alterISR(0, 0, 1, 2, 3))
	w.wantReplicas(3, 2)
}

// wantAccepted allows NEW_LEADER_ELECTED, the response to a change that has removed the leader.
func (w *world) wantAccepted(code protocol.Code) {
	w.t.Helper()
	if code != protocol.None && code != protocol.NewLeaderElected {
		w.t.Fatalf("the change is rejected: %v", code)
	}
}
