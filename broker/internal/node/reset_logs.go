package node

import (
	"cmp"
	"context"
	"iter"
	"math"
	"sync"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/request/stale"
	"weir/controller"
	"weir/protocol/record"
	"weir/schema/state"
)

// describeSurvivors adds the members of the broker's groups, including those that may still reconnect, and their assignments.
func (n *Node) describeSurvivors(ctx context.Context, r *stale.Reset) error {
	var mu sync.Mutex // the coordinator's partitions run concurrently
	var members []stale.Member
	keep := func(group, id string) bool {
		mu.Lock()
		defer mu.Unlock()
		members = append(members, stale.Member{Group: group, ID: id})
		return true
	}
	if err := n.serving.groups.DropMembers(ctx, keep, nil); err != nil {
		return err
	}
	r.Members = append(r.Members, members...)
	assignments, err := n.serving.groups.ClassicAssignments(ctx)
	for _, a := range assignments {
		r.Assignments = append(r.Assignments, stale.Assignment(a))
	}
	return err
}

// clientPartitions iterates over the partitions of all but the internal topics.
func clientPartitions(img *controller.Image) iter.Seq2[stale.Partition, partition.ID] {
	return func(yield func(stale.Partition, partition.ID) bool) {
		for t := range img.Topics() {
			if _, isInternal := controller.InternalTopics[t.Name]; isInternal {
				continue
			}
			for i := range int32(len(t.Partitions)) {
				if !yield(stale.Partition{Topic: t.Name, Index: i}, partition.ID{Topic: t.ID, Partition: i}) {
					return
				}
			}
		}
	}
}

// describeOldLogs describes the partitions that a reset is about to empty.
func (n *Node) describeOldLogs(all []*Node) *stale.Reset {
	const latest = -1
	img := n.cluster.raft.Image()
	r := &stale.Reset{Logs: map[stale.Partition]stale.Log{}, OldFloor: img.EpochFloor()}
	for name, id := range clientPartitions(img) {
		var l stale.Log
		for _, x := range all {
			l.OldEnd = max(l.OldEnd, x.storage.replicas.ListOffset(id, latest, partition.ReadToEnd, -1, false).Offset)
		}
		r.Logs[name] = l
	}
	return r
}

// describeNewLogs adds the partitions that the reset has created.
func (n *Node) describeNewLogs(r *stale.Reset) *stale.Reset {
	img := n.cluster.raft.Image()
	r.NewFloor = img.EpochFloor()
	fixtures := n.initial.recordEnds(img)
	for name, id := range clientPartitions(img) {
		l := r.Logs[name]
		l.Unchanged, l.OldEpoch = n.storage.source.unchangedBelow(name.Topic, name.Index)
		l.NewEnd = l.Unchanged + fixtures[id]
		if controller.IsKeptByReset(name.Topic) {
			l.Unchanged = math.MaxInt64
		}
		r.Logs[name] = l
	}
	return r
}

// highestSchemaID returns the highest id in the schema registry's topic, or 0. The registry cannot
// tell: it may not have read the topic since the process started.
func (n *Node) highestSchemaID(all []*Node) (highest int32) {
	t := n.cluster.raft.Image().Topic(cmp.Or(n.cfg.SchemaRegistryReport.Topic, "_schemas"))
	if t == nil {
		return 0
	}
	const readBytes = 1 << 20
	id := partition.ID{Topic: t.ID}
	for _, x := range all { // only the leader returns records
		next, _, _, _ := x.storage.replicas.Bounds(id)
		for from := int64(-1); from < next; {
			from = next
			x.storage.replicas.Peek(id, from, readBytes, partition.ReadToEnd, func(b record.Batch) bool {
				next = b.NextOffset()
				_ = record.Records(b, func(r *record.Record) bool { // the registry gets no ids from a damaged batch either
					highest = max(highest, state.HighestIDIn(r.Value))
					return true
				})
				return true
			})
		}
	}
	return highest
}
