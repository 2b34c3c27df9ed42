package group

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/internal/report/grouphistory"
	"weir/protocol"
)

// LeaveGroup handles a LeaveGroup request (13) for one or more members. The reply is a
// *kmsg.LeaveGroupResponse.
func (m *Machine) LeaveGroup(
	now int64, token coordinator.Token, r *kmsg.LeaveGroupRequest,
) coordinator.Effects {
	s := m.startStep(now)
	g := m.groups[r.Group]
	if g != nil && g.consumer != nil {
		s.consumerClassicLeave(g, token, r)
		return s.effects
	}
	if r.Group == "" {
		s.reply(token, &kmsg.LeaveGroupResponse{
			Version:   r.Version,
			ErrorCode: int16(protocol.InvalidGroupID),
		})
		return s.effects
	}
	members := leavingMembers(r)
	results := make([]kmsg.LeaveGroupResponseMember, 0, len(members))
	left := false
	for _, x := range members {
		code := protocol.UnknownMemberID
		if g != nil && g.classic != nil {
			code = s.classicStep(g.classic).removeLeaving(x.MemberID, x.InstanceID, x.Reason)
		}
		left = left || code == protocol.None
		results = append(results, kmsg.LeaveGroupResponseMember{
			MemberID:   x.MemberID,
			InstanceID: x.InstanceID,
			ErrorCode:  int16(code),
		})
	}
	if left && g.classic.state != stateEmpty {
		s.classicStep(g.classic).rebalanceOrComplete()
	}
	s.reply(token, leaveResponse(r.Version, results))
	return s.effects
}

// leavingMembers returns the members that leave. Up to version 2 a request has only one.
func leavingMembers(r *kmsg.LeaveGroupRequest) []kmsg.LeaveGroupRequestMember {
	if r.Version <= 2 {
		return []kmsg.LeaveGroupRequestMember{{MemberID: r.MemberID}}
	}
	return r.Members
}

func leaveResponse(
	version int16, results []kmsg.LeaveGroupResponseMember,
) *kmsg.LeaveGroupResponse {
	resp := &kmsg.LeaveGroupResponse{Version: version, Members: results}
	if version <= 2 {
		resp.ErrorCode = results[0].ErrorCode
		resp.Members = nil
	}
	return resp
}

// removeLeaving removes the member with a member id, an instance id or both. A member id that has
// not joined yet can also leave.
func (s classicStep) removeLeaving(id string, instance, reason *string) protocol.Code {
	if id == "" {
		if instance == nil || s.group.instances[*instance] == nil {
			return protocol.UnknownMemberID
		}
		id = s.group.instances[*instance].id
	} else if _, pending := s.group.pending[id]; !pending {
		if code := s.group.checkMember(id, instance); code != protocol.None {
			return code
		}
	}
	if _, pending := s.group.pending[id]; pending && s.group.state != stateEmpty {
		s.noteChange(s.group.id, 0, grouphistory.Left, grouphistory.NewMember(id, "", ""), reason)
	}
	s.removeFor(grouphistory.Left, id, reason)
	return protocol.None
}
