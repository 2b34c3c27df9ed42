package node

import (
	"weir/broker/partition"
	"weir/broker/stale"
	"weir/controller"
)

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
			l := stale.Log{Unchanged: n.storage.branched.unchangedBelow(t.Name, i)}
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
