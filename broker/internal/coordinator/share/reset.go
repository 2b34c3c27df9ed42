package share

import (
	"weir/broker/internal/coordinator"
	"weir/protocol"
)

// Survivors describes what a reset has left.
type Survivors struct {
	// Groups are the share groups that still have members.
	Groups map[string]bool
	// Initialized has the share partitions that these groups will not initialize again, by partition
	// of __share_group_state.
	Initialized map[int32][]Key
	// LeaderEpoch returns the leader epoch of a partition, or false if it does not exist.
	LeaderEpoch func(topic protocol.UUID, partition int32) (int32, bool)
}

// Reset moves the delivery of the surviving share partitions back to offset 0, because a reset has
// emptied the logs, and removes all others. The reply is true if everything is done, and false if
// the caller has to repeat the operation.
//
// Each state gets the leader epoch of its new log, which fences late writes about the old one.
func (m *Machine) Reset(now int64, t coordinator.Token, left *Survivors) coordinator.Effects {
	m.startOperation()
	ids := m.sortedIDs()
	// A topic that was deleted just before the reset can return before its groups have noticed that.
	for _, k := range left.Initialized[m.partition] {
		if id, s := m.findState(&k); s == nil {
			ids = append(ids, id)
		}
	}
	for _, id := range ids {
		if len(m.buf) > maxSweep {
			return m.reply(t, false)
		}
		s := m.states[id]
		epoch, exists := left.LeaderEpoch(topicOf(id))
		next := state{leaderEpoch: epoch, createdAt: now, writtenAt: now}
		switch {
		case !exists || !left.Groups[groupOf(id)]:
			if s != nil {
				m.deleteState(id)
			}
		case s == nil:
			m.addSnapshot(id, &next)
		case s.startOffset != 0 || len(s.batches) > 0 || s.leaderEpoch != epoch:
			next.snapshotEpoch, next.stateEpoch = s.snapshotEpoch+1, s.stateEpoch
			m.addSnapshot(id, &next)
		}
	}
	return m.reply(t, true)
}
