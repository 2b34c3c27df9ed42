package controller

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// elect requests an election for partitions of topic t, or for all topics if there are none, and
// returns the codes by partition.
func (w *world) elect(kind int8, partitions ...int32) map[int32]protocol.Code {
	w.t.Helper()
	q := kmsg.NewPtrElectLeadersRequest()
	q.Version, q.ElectionType = 2, kind
	if len(partitions) > 0 {
		q.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "t", Partitions: partitions}}
	}
	r := w.handle(q).(*kmsg.ElectLeadersResponse)
	out := map[int32]protocol.Code{}
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			out[p.Partition] = protocol.Code(p.ErrorCode)
		}
	}
	if r.ErrorCode != 0 {
		out[-1] = protocol.Code(r.ErrorCode)
	}
	return out
}

func (w *world) part(id int32) *Partition { return w.m.Topic("t").Partitions[id] }

// alterISR makes the leader of a partition of t report an ISR.
func (w *world) alterISR(id int32, isr ...int32) protocol.Code {
	w.t.Helper()
	p := w.part(id)
	q := &kmsg.AlterPartitionRequest{Version: 3, BrokerID: p.Leader, BrokerEpoch: w.m.Broker(p.Leader).Epoch, Topics: []kmsg.AlterPartitionRequestTopic{{
		TopicID: w.m.Topic("t").ID, Partitions: []kmsg.AlterPartitionRequestTopicPartition{{Partition: id, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch}}}}}
	for _, b := range isr {
		q.Topics[0].Partitions[0].NewEpochISR = append(q.Topics[0].Partitions[0].NewEpochISR,
			kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: b, BrokerEpoch: -1})
	}
	return protocol.Code(w.handle(q).(*kmsg.AlterPartitionResponse).Topics[0].Partitions[0].ErrorCode)
}

func TestElectLeaders(t *testing.T) {
	w := three(t)
	if got := w.elect(0, 0, 1, 9); got[0] != protocol.ElectionNotNeeded || got[1] != protocol.ElectionNotNeeded || got[9] != protocol.UnknownTopicOrPartition {
		t.Errorf("election of preferred leaders that lead: %v", got)
	}
	w.beat(0, func(q *kmsg.BrokerHeartbeatRequest) { q.WantFence = true })
	if p := w.part(0); p.Leader != 1 {
		t.Fatalf("partition with broker 0 fenced: %+v, want leader 1", p)
	}
	if got := w.elect(0, 0); got[0] != protocol.PreferredLeaderNotAvailable {
		t.Errorf("election with the preferred leader fenced: %v, want PREFERRED_LEADER_NOT_AVAILABLE", got)
	}
	w.beat(0, nil)
	if got := w.elect(0, 0); got[0] != protocol.PreferredLeaderNotAvailable { // it is not in sync
		t.Errorf("election with the preferred leader out of sync: %v, want PREFERRED_LEADER_NOT_AVAILABLE", got)
	}
	if code := w.alterISR(0, 1, 2, 0); code != 0 {
		t.Fatal(code)
	}
	before := w.part(0).LeaderEpoch
	// a request for all partitions omits those that need no election
	if got := w.elect(0); len(got) != 1 || got[0] != 0 {
		t.Errorf("election for all partitions: %v, want one success", got)
	}
	if p := w.part(0); p.Leader != 0 || p.LeaderEpoch != before+1 || len(p.ISR) != 3 {
		t.Errorf("partition after the election: %+v, want leader 0 with a new epoch", p)
	}
	if got := w.elect(7, 0); got[-1] != protocol.InvalidRequest {
		t.Errorf("unknown election type: %v, want INVALID_REQUEST", got)
	}
}

func TestElectUnclean(t *testing.T) {
	w := three(t)
	w.alterISR(0, 0)
	if got := w.elect(1, 0); got[0] != protocol.ElectionNotNeeded {
		t.Errorf("unclean election with a leader: %v, want ELECTION_NOT_NEEDED", got)
	}
	w.beat(0, func(q *kmsg.BrokerHeartbeatRequest) { q.WantFence = true })
	if p := w.part(0); p.Leader != -1 {
		t.Fatalf("partition whose replicas are out of sync or fenced: %+v, want no leader", p)
	}
	if got := w.elect(1, 0); got[0] != 0 {
		t.Errorf("unclean election: %v", got)
	}
	if p := w.part(0); p.Leader != 1 || !slices.Equal(p.ISR, []int32{1}) || !p.Recovering {
		t.Errorf("partition after the unclean election: %+v, want leader 1, recovering", p)
	}
	w = three(t)
	for id := range int32(3) {
		w.beat(id, func(q *kmsg.BrokerHeartbeatRequest) { q.WantFence = true })
	}
	if got := w.elect(1, 0); got[0] != protocol.EligibleLeadersNotAvailable {
		t.Errorf("unclean election without a live replica: %v, want ELIGIBLE_LEADERS_NOT_AVAILABLE", got)
	}
}

// After a while preferred replicas lead again, and partitions without a leader get one when unclean
// elections are enabled.
func TestUpkeep(t *testing.T) {
	w := three(t)
	alive := func(ids ...int32) {
		for _, id := range ids {
			w.beat(id, nil)
		}
	}
	w.beat(0, func(q *kmsg.BrokerHeartbeatRequest) { q.WantFence = true })
	alive(0, 1, 2)
	w.alterISR(0, 1, 2, 0)
	if w.part(0).Leader != 1 {
		t.Fatalf("partition with broker 0 fenced: %+v, want leader 1", w.part(0))
	}
	for end := w.now + 299_000; w.now < end; w.now += 1000 {
		alive(0, 1, 2)
		if recs := w.c.Tick(w.input(nil)); len(recs) > 0 {
			t.Fatalf("leaders are balanced before it is due: %v", recs)
		}
	}
	w.now += 2000
	alive(0, 1, 2)
	if next := w.c.NextDeadlineMs(w.m); next > w.now {
		t.Errorf("balancing leaders is due in %d ms, want now", next-w.now)
	}
	for range 2 {
		w.commit(w.c.Tick(w.input(nil)))
	}
	if p := w.part(0); p.Leader != 0 || len(p.ISR) != 3 {
		t.Errorf("partition after balancing: %+v, want leader 0 and three replicas in sync", p)
	}

	w.alterISR(0, 0)
	w.beat(0, func(q *kmsg.BrokerHeartbeatRequest) { q.WantFence = true })
	if w.part(0).Leader != -1 {
		t.Fatalf("partition without a replica in sync: %+v, want no leader", w.part(0))
	}
	if recs := w.c.Tick(w.input(nil)); len(recs) > 0 {
		t.Fatalf("an unclean leader is elected although that is not allowed: %v", recs)
	}
	yes := "true"
	w.handle(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: 2, ResourceName: "t",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "unclean.leader.election.enable", Value: &yes}}}}})
	if next := w.c.NextDeadlineMs(w.m); next > w.now {
		t.Errorf("the unclean election is due in %d ms, want now", next-w.now)
	}
	w.commit(w.c.Tick(w.input(nil)))
	w.reportLength(1, LogLength{End: 1})
	w.reportLength(2, LogLength{End: 1})
	if p := w.part(0); p.Leader != 1 || !p.Recovering {
		t.Errorf("partition after the unclean election: %+v, want leader 1, recovering", p)
	}
}

// reassign requests replicas for a partition of t; no replicas cancel its reassignment.
func (w *world) reassign(id int32, replicas ...int32) protocol.Code {
	w.t.Helper()
	q := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	q.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "t", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: id, Replicas: replicas}}}}
	r := w.handle(q).(*kmsg.AlterPartitionAssignmentsResponse)
	return protocol.Code(r.Topics[0].Partitions[0].ErrorCode)
}

func (w *world) reassignments(topics ...kmsg.ListPartitionReassignmentsRequestTopic) []kmsg.ListPartitionReassignmentsResponseTopic {
	q := kmsg.NewPtrListPartitionReassignmentsRequest()
	q.Topics = topics
	return w.handle(q).(*kmsg.ListPartitionReassignmentsResponse).Topics
}

func TestReassignment(t *testing.T) {
	w := three(t)
	w.mustRegister(3, 1)
	w.beat(3, nil)
	for _, c := range []struct {
		code     protocol.Code
		id       int32
		replicas []int32
	}{
		{protocol.NoReassignmentInProgress, 0, nil},
		{protocol.InvalidReplicaAssignment, 0, []int32{}},
		{protocol.InvalidReplicaAssignment, 0, []int32{0, 9}},
		{protocol.InvalidReplicaAssignment, 0, []int32{0, 0}},
		{protocol.UnknownTopicOrPartition, 9, []int32{0}},
		{0, 0, []int32{0, 1, 2}}, // the current replicas
	} {
		if code := w.reassign(c.id, c.replicas...); code != c.code {
			t.Errorf("reassignment to %v: %v, want %v", c.replicas, code, c.code)
		}
	}
	if code := w.reassign(0); code != protocol.NoReassignmentInProgress {
		t.Errorf("cancellation without a reassignment: %v, want NO_REASSIGNMENT_IN_PROGRESS", code)
	}
	if w.part(0).PartitionEpoch != 0 || w.reassignments() != nil {
		t.Fatalf("a refused reassignment changes the partition: %+v", w.part(0))
	}
	// Broker 3 replaces the leader, broker 0. The reassignment completes when broker 3 is in sync.
	if code := w.reassign(0, 3, 1, 2); code != 0 {
		t.Fatal(code)
	}
	p := w.part(0)
	if !slices.Equal(p.Replicas, []int32{3, 1, 2, 0}) || !slices.Equal(p.Adding, []int32{3}) || !slices.Equal(p.Removing, []int32{0}) || p.Leader != 0 {
		t.Fatalf("partition during the reassignment: %+v, want broker 3 added and broker 0 removed later", p)
	}
	for _, l := range [][]kmsg.ListPartitionReassignmentsResponseTopic{w.reassignments(),
		w.reassignments(kmsg.ListPartitionReassignmentsRequestTopic{Topic: "t", Partitions: []int32{0, 1, 7}})} {
		if len(l) != 1 || len(l[0].Partitions) != 1 || !slices.Equal(l[0].Partitions[0].AddingReplicas, []int32{3}) {
			t.Errorf("list of reassignments: %+v, want broker 3 being added", l)
		}
	}
	if l := w.reassignments(kmsg.ListPartitionReassignmentsRequestTopic{Topic: "t", Partitions: []int32{1}}); l != nil {
		t.Errorf("list for a partition without a reassignment: %+v", l)
	}
	if code := w.alterISR(0, 0, 1, 2, 3); code != protocol.NewLeaderElected {
		t.Fatal(code)
	}
	p = w.part(0)
	if !slices.Equal(p.Replicas, []int32{3, 1, 2}) || len(p.Adding)+len(p.Removing) > 0 || p.Leader != 3 || p.LeaderEpoch != 1 {
		t.Errorf("partition after the reassignment: %+v, want leader 3 and replicas 3, 1, 2", p)
	}
	// A reassignment to replicas that are all in sync completes at once. The new leader epoch
	// fences the removed one.
	if code := w.reassign(0, 3, 1); code != 0 {
		t.Fatal(code)
	}
	if p = w.part(0); !slices.Equal(p.Replicas, []int32{3, 1}) || !slices.Equal(p.ISR, []int32{1, 3}) && !slices.Equal(p.ISR, []int32{3, 1}) || p.LeaderEpoch != 2 {
		t.Errorf("partition after the second reassignment: %+v, want replicas 3, 1", p)
	}
	q := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	q.Version, q.AllowReplicationFactorChange = 1, false
	q.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "t", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{
		{Partition: 0, Replicas: []int32{1, 2, 3}}, {Partition: 0, Replicas: []int32{1, 2}}}}}
	r := w.handle(q).(*kmsg.AlterPartitionAssignmentsResponse)
	if protocol.Code(r.Topics[0].Partitions[0].ErrorCode) != protocol.InvalidReplicationFactor || protocol.Code(r.Topics[0].Partitions[1].ErrorCode) != protocol.InvalidRequest {
		t.Errorf("changed replication factor, and a partition named twice: %+v", r.Topics[0].Partitions)
	}
}

func TestReassignmentCancelled(t *testing.T) {
	w := three(t)
	w.mustRegister(3, 1)
	w.beat(3, nil)
	w.reassign(0, 3)
	if p := w.part(0); !slices.Equal(p.Replicas, []int32{3, 0, 1, 2}) {
		t.Fatalf("partition during the third reassignment: %+v, want replicas 3, 0, 1, 2", p)
	}
	if code := w.reassign(0); code != 0 {
		t.Fatal(code)
	}
	if p := w.part(0); !slices.Equal(p.Replicas, []int32{0, 1, 2}) || len(p.Adding)+len(p.Removing) > 0 || p.Leader != 0 || len(p.ISR) != 3 {
		t.Errorf("partition after the cancellation: %+v, want replicas 0, 1, 2 and leader 0", p)
	}
	// Only the new replica is in sync, so a cancellation would lose records.
	w.commit([]Record{&PartitionChangeRecord{TopicID: w.m.Topic("t").ID, Replicas: []int32{3, 0}, ISR: []int32{3}, Leader: 3, Adding: []int32{3}, Removing: []int32{0},
		Directories: []protocol.UUID{{3, 1}, {0, 1}}, LeaderRecoveryState: -1}})
	if code := w.reassign(0); code != protocol.InvalidReplicaAssignment {
		t.Errorf("cancellation that would lose records: %v, want INVALID_REPLICA_ASSIGNMENT", code)
	}
}

// Only a request gives up the records in a directory that is gone, and not while a directory is offline.
func TestElectUncleanOnNewDisk(t *testing.T) {
	for _, elr := range []bool{false, true} {
		w := newWorld(t, 3, elr)
		w.mustRegister(1, 1)
		w.beat(1, nil)
		w.handle(&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{assigned("t", []int32{1})}})
		w.commit([]Record{&ConfigRecord{TopicConfig, "t", "unclean.leader.election.enable", ptr("true")}})
		w.beat(1, func(q *kmsg.BrokerHeartbeatRequest) { q.WantShutdown, q.WantFence = true, true })
		w.now += time.Minute.Milliseconds()
		q := registration(1, 2)
		q.LogDirs = [][16]byte{{9, 9}}
		w.handle(q)
		w.beat(1, func(q *kmsg.BrokerHeartbeatRequest) { q.OfflineLogDirs = [][16]byte{{1, 1}} })
		w.beat(1, nil) // it has space again, but is not registered yet
		if got := w.elect(uncleanElection, 0); got[0] != protocol.EligibleLeadersNotAvailable {
			t.Errorf("with an offline directory: %v", got)
		}
		w.handle(q)
		if w.beat(1, nil); w.elect(preferredElection, 0)[0] == 0 || w.part(0).Leader != noLeader {
			t.Errorf("without an unclean election: %+v", w.part(0))
		}
		got := w.elect(uncleanElection, 0)
		if p := w.part(0); got[0] != 0 || p.Leader != 1 || !p.Recovering || p.directoryOf(1) != q.LogDirs[0] {
			t.Errorf("%v, %+v; want leader 1 in its new directory", got, p)
		}
	}
}
