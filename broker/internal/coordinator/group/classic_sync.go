package group

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/protocol"
)

// SyncGroup handles a SyncGroup request (14). The reply is a *kmsg.SyncGroupResponse, which is sent
// when the leader has provided the assignment.
func (m *Machine) SyncGroup(
	now int64, t coordinator.Token, r *kmsg.SyncGroupRequest,
) coordinator.Effects {
	s := m.startStep(now)
	g := m.groups[r.Group]
	switch {
	case r.Group == "":
		s.reply(t, syncError(r.Version, protocol.InvalidGroupID))
	case g != nil && g.consumer != nil && !g.consumer.empty():
		s.consumerClassicSync(g, t, r)
	case g != nil && g.classic != nil && !g.classic.empty():
		s.classicStep(g.classic).syncGroup(t, r)
	default:
		s.reply(t, syncError(r.Version, protocol.UnknownMemberID))
	}
	return s.effects
}

func syncError(version int16, code protocol.Code) *kmsg.SyncGroupResponse {
	return &kmsg.SyncGroupResponse{Version: version, ErrorCode: int16(code)}
}

func (s classicStep) syncGroup(t coordinator.Token, r *kmsg.SyncGroupRequest) {
	c := s.group
	if code := c.checkSync(r); code != protocol.None {
		s.reply(t, syncError(r.Version, code))
		return
	}
	m := c.byID[r.MemberID]
	c.markSynced(m)
	if c.unsynced == 0 {
		s.cancelTimer(timer(timerClassicSync, c.id, ""))
	}
	if c.state == stateStable {
		s.reply(t, c.syncResponse(m, r.Version))
		return
	}
	// An earlier request of the same member ends, because its client no longer waits for it.
	s.answerSync(m, protocol.RebalanceInProgress)
	m.syncRequest = waitingRequest{t, r.Version}
	if c.leader == m.id {
		s.noteAwaited(m)
		s.applyAssignment(r.GroupAssignment)
	}
}

// checkSync reports whether a member may get its assignment.
func (c *classicGroup) checkSync(r *kmsg.SyncGroupRequest) protocol.Code {
	differs := func(said *string, is string) bool { return said != nil && is != "" && *said != is }
	if code := c.checkMember(r.MemberID, r.InstanceID); code != protocol.None {
		return code
	}
	switch {
	case r.Generation != c.generation:
		return protocol.IllegalGeneration
	case differs(r.ProtocolType, c.protocolType) || differs(r.Protocol, c.protocol):
		return protocol.InconsistentGroupProtocol
	case c.state == statePreparing:
		return protocol.RebalanceInProgress
	}
	return protocol.None
}

// applyAssignment applies the leader's assignment. The group becomes Stable at once, but no reply
// leaves before the record is committed.
func (s classicStep) applyAssignment(list []kmsg.SyncGroupRequestGroupAssignment) {
	c := s.group
	for _, m := range c.members {
		m.assignment = nil
	}
	for i := range list {
		if m := c.byID[list[i].MemberID]; m != nil {
			m.assignment = list[i].MemberAssignment
		}
	}
	s.writeMetadata(c.metadataValue())
	s.answerSyncs(protocol.None)
	s.setState(stateStable)
}

// syncResponse returns the response with the assignment of a member.
func (c *classicGroup) syncResponse(m *classicMember, version int16) *kmsg.SyncGroupResponse {
	name, kind := c.protocol, c.protocolType
	return &kmsg.SyncGroupResponse{
		Version:          version,
		ProtocolType:     &kind,
		Protocol:         &name,
		MemberAssignment: m.assignment,
	}
}

// answerSyncs answers all waiting SyncGroup requests.
func (s classicStep) answerSyncs(code protocol.Code) {
	for _, m := range s.group.members {
		if m.syncRequest.token != 0 {
			s.answerSync(m, code)
			s.renewSession(m)
		}
	}
}

// answerSync answers the waiting SyncGroup request of a member, if there is one.
func (s classicStep) answerSync(m *classicMember, code protocol.Code) {
	if m.syncRequest.token == 0 {
		return
	}
	resp := syncError(m.syncRequest.version, code)
	if code == protocol.None {
		resp = s.group.syncResponse(m, m.syncRequest.version)
	}
	s.reply(m.syncRequest.token, resp)
	m.syncRequest = waitingRequest{}
}

// Heartbeat handles a Heartbeat request (12). The reply is a *kmsg.HeartbeatResponse.
func (m *Machine) Heartbeat(
	now int64, t coordinator.Token, r *kmsg.HeartbeatRequest,
) coordinator.Effects {
	s := m.startMemberStep(now, r.Group, r.MemberID)
	g := m.groups[r.Group]
	if g != nil && g.consumer != nil {
		s.consumerClassicHeartbeat(g, t, r)
		return s.effects
	}
	code := protocol.UnknownMemberID
	switch {
	case r.Group == "":
		code = protocol.InvalidGroupID
	case g != nil && g.classic != nil:
		code = s.classicStep(g.classic).heartbeat(r)
	}
	s.reply(t, &kmsg.HeartbeatResponse{Version: r.Version, ErrorCode: int16(code)})
	return s.effects
}

func (s classicStep) heartbeat(r *kmsg.HeartbeatRequest) protocol.Code {
	c := s.group
	if code := c.checkMember(r.MemberID, r.InstanceID); code != protocol.None {
		return code
	}
	if r.Generation != c.generation {
		return protocol.IllegalGeneration
	}
	s.renewSession(c.byID[r.MemberID])
	if c.state == statePreparing {
		return protocol.RebalanceInProgress
	}
	return protocol.None
}
