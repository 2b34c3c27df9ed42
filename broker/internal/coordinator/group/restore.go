package group

import (
	"weir/broker/internal/coordinator"
	"weir/protocol"
)

// RestoredOffset is an offset that a group had when its cluster was branched.
type RestoredOffset struct {
	Topic       string
	TopicID     protocol.UUID
	Partition   int32
	Offset      int64
	LeaderEpoch int32 // -1 if not known
	Metadata    string
}

// RestoreOffsets stores offsets that no member has committed. A group with members gets them, too.
// The reply is the number of offsets that fit into one operation. The caller repeats the operation
// with the others.
func (m *Machine) RestoreOffsets(
	now int64, t coordinator.Token, group string, offsets []RestoredOffset,
) coordinator.Effects {
	s := m.startStep(now)
	if g := m.groups[group]; g != nil && g.share != nil {
		s.reply(t, len(offsets)) // the share coordinator has the offsets of share groups
		return s.effects
	}
	stored := 0
	for stored < len(offsets) && len(s.buf) <= maxSweep {
		o := &offsets[stored]
		s.putOffset(group, o.Topic, o.Partition, o.Offset, o.LeaderEpoch, o.Metadata, -1, o.TopicID)
		stored++
	}
	s.reply(t, stored)
	return s.effects
}
