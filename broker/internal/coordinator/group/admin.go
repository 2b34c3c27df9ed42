package group

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/protocol"
)

// DescribeGroup handles one group of a DescribeGroups request (15). The reply is a
// *kmsg.DescribeGroupsResponseGroup without authorized operations.
func (m *Machine) DescribeGroup(
	now int64, token coordinator.Token, version int16, id string,
) coordinator.Effects {
	s := m.startStep(now)
	s.effects.Report = true
	resp := kmsg.NewDescribeGroupsResponseGroup()
	resp.Group = id
	s.reply(token, &resp)
	g := m.groups[id]
	if g == nil || g.consumer != nil || g.share != nil || g.streams != nil {
		resp.State = "Dead"
		if version >= 6 {
			message := "Group " + id + " not found."
			if g != nil {
				message = "Group " + id + " is not a classic group."
			}
			resp.ErrorCode = int16(protocol.GroupIDNotFound)
			resp.ErrorMessage = &message
		}
		return s.effects
	}
	c := g.classic
	if c == nil {
		c = offsetsOnly
	}
	resp.State = c.stateName()
	resp.ProtocolType = c.protocolType
	if c.state == stateStable {
		resp.Protocol = c.protocol
	}
	for _, x := range c.members {
		member := kmsg.DescribeGroupsResponseGroupMember{
			MemberID:         x.id,
			InstanceID:       x.instance,
			ClientID:         x.clientID,
			ClientHost:       x.clientHost,
			MemberAssignment: x.assignment,
		}
		if c.state == stateStable {
			member.ProtocolMetadata = x.metadata(c.protocol)
		}
		resp.Members = append(resp.Members, member)
	}
	return s.effects
}

// ListGroups handles a ListGroups request (16) for this partition. The reply is a
// []kmsg.ListGroupsResponseGroup, in Kafka's order. An empty filter matches all groups.
func (m *Machine) ListGroups(
	now int64, t coordinator.Token, states, types []string,
) coordinator.Effects {
	s := m.startStep(now)
	s.effects.Report = true
	list := []kmsg.ListGroupsResponseGroup{}
	matches := func(filter []string, name string) bool {
		return len(filter) == 0 ||
			slices.ContainsFunc(filter, func(f string) bool { return strings.EqualFold(f, name) })
	}
	trimmed := make([]string, 0, len(states))
	for _, f := range states {
		trimmed = append(trimmed, strings.TrimSpace(f))
	}
	for _, id := range m.groupIDs() {
		p := protocolOf(m.groups[id])
		name := p.stateName()
		if name == "NotReady" {
			name = "not_ready" // the name in Kafka's filter
		}
		if matches(trimmed, name) && matches(types, p.kind()) {
			list = append(list, kmsg.ListGroupsResponseGroup{
				Group:        id,
				ProtocolType: p.typeName(),
				GroupState:   p.stateName(),
				GroupType:    p.kind(),
			})
		}
	}
	sortAsKafka(list, func(group *kmsg.ListGroupsResponseGroup) string { return group.Group })
	s.reply(t, list)
	return s.effects
}

// Type replies with the type that ListGroups has for a group, or "" if the group does not exist.
func (m *Machine) Type(now int64, t coordinator.Token, id string) coordinator.Effects {
	s, kind := m.startStep(now), ""
	s.effects.Report = true
	if g := m.groups[id]; g != nil {
		kind = protocolOf(g).kind()
	}
	s.reply(t, kind)
	return s.effects
}

// DeleteGroup handles one group of a DeleteGroups request (42). The reply is a
// *kmsg.DeleteGroupsResponseGroup.
func (m *Machine) DeleteGroup(now int64, t coordinator.Token, id string) coordinator.Effects {
	s := m.startStep(now)
	resp := &kmsg.DeleteGroupsResponseGroup{Group: id}
	g := m.groups[id]
	code := protocol.GroupIDNotFound
	if g != nil {
		code = protocolOf(g).checkDeleteGroup()
	}
	if code != protocol.None {
		resp.ErrorCode = int16(code)
		s.reply(t, resp)
		return s.effects
	}
	if g.share != nil && s.shareStep(g.share).deleteShareState(t, resp) {
		return s.effects // Answered replies
	}
	s.deleteAllOffsets(g)
	s.deleteGroup(g)
	s.reply(t, resp)
	return s.effects
}
