package replica

import (
	"fmt"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
)

// SyncLog returns when all records in the log of a partition are on the disk.
func (m *Manager) SyncLog(id partition.ID) error {
	var log Log
	var name string
	if code, _ := m.withReplica(id, func(r *replica) { log, name = r.log, r.name }); code != protocol.None {
		return fmt.Errorf("sync partition %d of topic %s: %w", id.Partition, id.Topic, code)
	}
	if err := log.Sync(log.End()); err != nil {
		return fmt.Errorf("sync %s: %w", name, err)
	}
	return nil
}
