package replica

import (
	"slices"

	"weir/broker/partition"
	"weir/controller"
)

// Damaged returns the replicas that lack records because of damage that is not repaired yet. It
// locks no replica and does no I/O.
func (m *Manager) Damaged() []controller.PartitionID {
	img := m.image.Load()
	x := &m.repairs
	x.mu.Lock()
	defer x.mu.Unlock()
	var ids []controller.PartitionID
	for id, job := range x.jobs {
		p := img.Partition(id.Topic, id.Partition)
		if job.lacksRecords && p != nil && slices.Contains(p.Replicas, m.cfg.NodeID) {
			ids = append(ids, controller.PartitionID(id))
		}
	}
	slices.SortFunc(ids, func(a, b controller.PartitionID) int {
		return compareIDs(partition.ID(a), partition.ID(b))
	})
	return ids
}
