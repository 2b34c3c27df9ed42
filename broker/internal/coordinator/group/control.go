package group

import (
	"slices"

	"weir/broker/internal/coordinator"
	"weir/internal/report/grouphistory"
	"weir/protocol"
)

// The operations of the control API. Their reply is a protocol.Code.

// Evict removes members as if their sessions had ended, or all members if ids is nil.
func (m *Machine) Evict(now int64, t coordinator.Token, id string, ids []string) coordinator.Effects {
	return m.control(now, t, id, func(s *step, g *group) { s.evict(g, ids) })
}

// Rebalance makes all members join again. Only a classic group can ask them to; the members of other
// groups are evicted.
func (m *Machine) Rebalance(now int64, t coordinator.Token, id string) coordinator.Effects {
	return m.control(now, t, id, func(s *step, g *group) {
		if g.classic == nil || g.protocol() != protocolGroup(g.classic) {
			s.evict(g, nil)
		} else if g.classic.state == stateStable || g.classic.state == stateCompleting {
			s.noteChange(id, 0, grouphistory.Requested, grouphistory.Member{}, nil)
			s.classicStep(g.classic).prepareRebalance()
		}
	})
}

// Rewind stores offsets and evicts all members. It is one step, so that no member can overwrite the
// offsets, or join again before they are stored.
func (m *Machine) Rewind(now int64, t coordinator.Token, id string, offsets []RestoredOffset) coordinator.Effects {
	return m.control(now, t, id, func(s *step, g *group) {
		s.evict(g, nil)
		for _, o := range offsets {
			s.putOffset(id, o.Topic, o.Partition, o.Offset, o.LeaderEpoch, o.Metadata, -1, o.TopicID)
		}
	})
}

func (m *Machine) control(now int64, t coordinator.Token, id string, change func(*step, *group)) coordinator.Effects {
	s := m.startStep(now)
	code := protocol.GroupIDNotFound
	if g := m.groups[id]; g != nil {
		change(s, g)
		code = protocol.None
	}
	s.reply(t, code)
	return s.effects
}

func (s *step) evict(g *group, ids []string) {
	s.dropMembers(g, grouphistory.Evicted, func(_ uint8, member string) bool { return ids == nil || slices.Contains(ids, member) })
}
