package group

import (
	"weir/broker/internal/coordinator"
	"weir/internal/report/grouphistory"
)

// disconnectedMs is how long a member may be without a connection, for RemoveDisconnected.
const disconnectedMs = 1000

// RemoveDisconnected removes the dynamic members that all calls of the last second have found without a
// connection. It spares members that have yet to reach this coordinator: see Machine.inherited.
func (m *Machine) RemoveDisconnected(
	now int64, t coordinator.Token, connected func(group, member string) bool,
) coordinator.Effects {
	s := m.startStep(now)
	before := m.disconnected
	m.disconnected = map[memberOfGroup]int64{}
	for _, id := range m.groupIDs() {
		g := m.groups[id]
		isGone := func(_ uint8, member string) bool {
			key := memberOfGroup{id, member}
			if connected(id, member) || m.inherited[key] || g.isStatic(member) {
				return false
			}
			since, ok := before[key]
			if !ok {
				since = now
			}
			m.disconnected[key] = since
			return now-since >= disconnectedMs && len(s.buf) <= maxSweep
		}
		s.dropMembers(g, grouphistory.Disconnected, isGone)
	}
	s.reply(t, true)
	return s.effects
}

func (g *group) isStatic(member string) bool {
	switch {
	case g.consumer != nil:
		return g.consumer.member(member).instanceID != nil
	case g.streams != nil:
		return g.streams.member(member).instanceID != nil
	}
	return g.share == nil && g.classic.byID[member] != nil && g.classic.byID[member].instance != nil
}

// memberOfGroup identifies a member, also while its group changes its protocol.
type memberOfGroup struct{ group, member string }

// startMemberStep is startStep for a join or heartbeat. The broker then knows the member's connection.
func (m *Machine) startMemberStep(now int64, group, member string) *step {
	delete(m.inherited, memberOfGroup{group, member})
	return m.startStep(now)
}
