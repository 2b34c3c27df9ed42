package replica

import (
	"slices"

	"weir/broker/internal/replication/partition"
	"weir/controller"
)

// Damaged returns the replicas that lack records because of damage that is not repaired yet. It
// locks no replica and does no I/O.
func (m *Manager) Damaged() []controller.PartitionID {
	return m.replicasWith(func(job *repairJob) bool { return job.lacksRecords })
}

// Blocked returns those of Damaged that have postponed a truncation since the last attempt to repair them.
func (m *Manager) Blocked() []controller.PartitionID {
	return m.replicasWith(func(job *repairJob) bool { return job.lacksRecords && job.isBlocked })
}

// noteBlocked adds a damaged replica to the result of Blocked.
func (x *repairs) noteBlocked(id partition.ID) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if job := x.jobs[id]; job != nil {
		job.isBlocked = true
	}
}

// replicasWith returns the replicas of this broker whose repair job matches, in order.
func (m *Manager) replicasWith(matches func(*repairJob) bool) []controller.PartitionID {
	img := m.image.Load()
	x := &m.repairs
	x.mu.Lock()
	defer x.mu.Unlock()
	var ids []controller.PartitionID
	for id, job := range x.jobs {
		p := img.Partition(id.Topic, id.Partition)
		if matches(job) && p != nil && slices.Contains(p.Replicas, m.cfg.NodeID) {
			ids = append(ids, controller.PartitionID(id))
		}
	}
	slices.SortFunc(ids, func(a, b controller.PartitionID) int {
		return compareIDs(partition.ID(a), partition.ID(b))
	})
	return ids
}
