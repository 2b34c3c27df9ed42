package api

import (
	"bytes"
	"cmp"
	"uuid"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/protocol"
	"weir/security/acl"
)

// JoinGroup (11), v0-9. Answered by the group coordinator, when the group's members have joined.
//
// Versions: 1 rebalance timeout · 4 MEMBER_ID_REQUIRED (KIP-394) · 5 static members (KIP-345) · 6
// flexible · 7 protocol type · 8 reason (KIP-800) · 9 the leader may skip its assignment (KIP-814).
// Needs: READ on Group.
// Differs from Kafka:
//   - If a member repeats a request that is still waiting, the earlier request gets
//     REBALANCE_IN_PROGRESS. Kafka never responds to the earlier request.
//   - Ties in the votes for the protocol and the leader are decided by the order of joining. A
//     protocol that a member names twice counts once.
//   - A static member that restarts while others wait for its SyncGroup causes no further
//     rebalance.

func joinGroup(s *Server, c *Call, q *kmsg.JoinGroupRequest) (Response, error) {
	failed := func(code protocol.Code) Response {
		resp := q.ResponseKind().(*kmsg.JoinGroupResponse)
		resp.ErrorCode = int16(code)
		resp.Generation = -1
		if code == protocol.InvalidGroupID {
			resp.MemberID = q.MemberID
		}
		return resp
	}
	hooks := s.beginJoinGroup(c, q)
	switch {
	case !s.mayGroup(c.Session, acl.Read, q.Group):
		return failed(protocol.GroupAuthorizationFailed), nil
	case q.Group == "":
		return failed(protocol.InvalidGroupID), nil
	}
	for i := range q.Protocols { // the coordinator keeps them, and the frame is reused
		q.Protocols[i].Metadata = bytes.Clone(q.Protocols[i].Metadata)
	}
	if q.Version == 0 { // version 0 has no field for it
		q.RebalanceTimeoutMillis = q.SessionTimeoutMillis
	}
	who := s.groupClient(c)
	if q.MemberID == "" {
		who.NewID = uuid.UUID(s.NewID()).String()
	}
	s.noteMember(c, q.Group, cmp.Or(q.MemberID, who.NewID), true)
	call := newCoordinatorCall(1)
	call.runInGroup(s, 0, q.Group, func(machine *group.Machine, now int64,
		token coordinator.Token) coordinator.Effects {
		return machine.JoinGroup(now, token, who, q)
	})
	return call.respond(func(outcomes []operationResult) Response {
		if o := &outcomes[0]; o.code != protocol.None {
			return failed(o.code)
		}
		resp := outcomes[0].response.(*kmsg.JoinGroupResponse)
		hooks.onGroupResponse(q.Group, q, resp)
		if resp.ErrorCode != 0 && resp.Version >= 7 {
			resp.Protocol = nil
		}
		return resp
	}), nil
}
