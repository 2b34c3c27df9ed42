package replica

import (
	"weir/broker/internal/replication/partition"
)

// KeepInitialRecords keeps retention by time from partitions that still begin with records of the
// fixtures. ends has the offset after these records for each partition, and replaces the offsets of
// the last call.
//
// Fixtures have timestamps of any age. If retention deleted the old ones, a test would find other
// records than the test before. Retention by size still applies, so that a topic with fixtures
// cannot fill the disk.
func (m *Manager) KeepInitialRecords(ends map[partition.ID]int64) { m.fixtureEnds.Store(&ends) }

// beginsWithFixtures reports whether a log that begins at start has records of the fixtures.
func (m *Manager) beginsWithFixtures(id partition.ID, start int64) bool {
	ends := m.fixtureEnds.Load()
	return ends != nil && start < (*ends)[id]
}
