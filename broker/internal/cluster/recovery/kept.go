package recovery

import (
	"slices"

	"weir/controller"
	"weir/controller/raft"
	"weir/protocol"
)

// An automatic recovery only replaces the voters if each partition has kept a complete replica. The ISRs of the newest
// metadata say which replicas those are, unless lost brokers have continued while the survivors were down, paused or cut off.

// judgeLogs sets what r knows about the logs.
func (all members) judgeLogs(img *controller.Image, servers []raft.Server, r *controller.Recovery, logsAreNewer bool) {
	isCurrent := !logsAreNewer && all.knowLastISRs(img, servers)
	r.Kept, r.AtRisk = map[controller.PartitionID]int32{}, map[controller.PartitionID]bool{}
	for t := range img.Topics() {
		for n, p := range t.Partitions {
			id := controller.PartitionID{Topic: t.ID, Partition: int32(n)}
			kept := all.where(func(m *member) bool { return m.hasReplica(p) }).ids()
			keeper, isWhole := completeReplica(p, kept), len(kept) == len(p.Replicas)
			if keeper >= 0 || isWhole {
				r.Kept[id] = keeper
			}
			if !isWhole && (keeper < 0 || !isCurrent) {
				r.AtRisk[id] = true
			}
		}
	}
	r.HasOlderNodes = slices.ContainsFunc(all, func(m *member) bool { return !m.KeepsTxns })
	r.OnlyVoters = isCurrent && len(r.AtRisk) == 0 && !r.HasOlderNodes
}

// knowLastISRs reports whether no lost directory can have records that img's ISRs do not cover. If a broker has lost one, a
// survivor must have kept running, and have seen either those brokers stop, or so many voters that no quorum was left.
func (all members) knowLastISRs(img *controller.Image, servers []raft.Server) bool {
	lost := slices.DeleteFunc(slices.Clone(img.Brokers()), func(b *controller.Broker) bool {
		m := all.find(b.ID)
		return m != nil && !slices.ContainsFunc(b.LogDirs, func(d protocol.UUID) bool { return !slices.Contains(m.Dirs, d) })
	})
	if len(lost) == 0 {
		return true
	}
	mayHaveServed := func(b *controller.Broker) bool { return b == nil || img.Active(b.ID) } // nil is a dedicated controller
	voters, unseen := 0, 0
	for _, s := range servers {
		if m := all.find(s.ID); s.Voter {
			voters++
			if isLost := m == nil || m.Emptied; isLost && mayHaveServed(img.Broker(s.ID)) {
				unseen++
			}
		}
	}
	hasWitness := slices.ContainsFunc(all, func(m *member) bool { return m.HasServed })
	return hasWitness && (2*unseen <= voters || !slices.ContainsFunc(lost, mayHaveServed))
}

// hasReplica reports whether a member still has the directory of its replica of p.
func (m *member) hasReplica(p *controller.Partition) bool {
	i := slices.Index(p.Replicas, m.Node)
	if i < 0 {
		return false
	}
	if i >= len(p.Directories) || p.Directories[i] == controller.DirMigrating || p.Directories[i] == controller.DirUnassigned {
		return !m.Emptied
	}
	return slices.Contains(m.Dirs, p.Directories[i])
}

// completeReplica returns one of the brokers that is in sync or eligible, if possible the leader, or -1.
func completeReplica(p *controller.Partition, brokers []int32) int32 {
	if slices.Contains(brokers, p.Leader) {
		return p.Leader
	}
	if i := slices.IndexFunc(brokers, p.CountsAsComplete); i >= 0 {
		return brokers[i]
	}
	return -1
}
