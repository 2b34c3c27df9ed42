package node

import (
	"context"
	"sync"

	"weir/broker/partition"
	"weir/broker/stale"
	"weir/controller"
)

// listMembers returns the members of the broker's groups, including those that may still reconnect.
func (n *Node) listMembers(ctx context.Context) ([]stale.Member, error) {
	var mu sync.Mutex // the coordinator's partitions run concurrently
	var members []stale.Member
	keep := func(group, id string) bool {
		mu.Lock()
		defer mu.Unlock()
		members = append(members, stale.Member{Group: group, ID: id})
		return true
	}
	if err := n.serving.groups.DropMembers(ctx, keep); err != nil {
		return nil, err
	}
	return members, nil
}

// describeLogs returns the partitions that a reset is about to empty.
func (n *Node) describeLogs(all []*Node) map[stale.Partition]stale.Log {
	const latest = -1
	img := n.cluster.raft.Image()
	logs, fixtures := map[stale.Partition]stale.Log{}, n.initial.recordEnds(img)
	for t := range img.Topics() {
		if _, isInternal := controller.InternalTopics[t.Name]; isInternal {
			continue
		}
		for i := range int32(len(t.Partitions)) {
			id := partition.ID{Topic: t.ID, Partition: i}
			var l stale.Log
			l.Unchanged, l.OldEpoch = n.storage.branched.unchangedBelow(t.Name, i)
			l.NewEnd = l.Unchanged + fixtures[id]
			if controller.ResetKeepsEpochs(img, t.Name) {
				l.NewEpoch = t.Partitions[i].LeaderEpoch + 1
			}
			for _, x := range all {
				l.OldEnd = max(l.OldEnd, x.storage.replicas.ListOffset(id, latest, partition.ReadToEnd, -1, false).Offset)
			}
			logs[stale.Partition{Topic: t.Name, Index: i}] = l
		}
	}
	return logs
}
