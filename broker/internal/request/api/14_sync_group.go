package api

import (
	"bytes"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/protocol"
	"weir/security/acl"
)

// SyncGroup (14), v0-5. Answered by the group coordinator, when the leader has sent the assignment.
//
// Versions: 3 static members (KIP-345) · 4 flexible · 5 protocol type and name (KIP-559).
// Needs: READ on Group.
// Differs from Kafka:
//   - If a member repeats a request that is still waiting, the earlier request gets
//     REBALANCE_IN_PROGRESS. Kafka never responds to the earlier request.
//   - If a member is removed while its request waits, the request gets UNKNOWN_MEMBER_ID. Kafka
//     never responds to it.
//   - The group becomes stable immediately, and the response is sent when the record is committed. In
//     Kafka the group becomes stable when the record is appended.

func syncGroup(s *Server, call *Call, q *kmsg.SyncGroupRequest) (Response, error) {
	failed := func(code protocol.Code) Response {
		resp := q.ResponseKind().(*kmsg.SyncGroupResponse)
		resp.ErrorCode = int16(code)
		resp.MemberAssignment = []byte{}
		return resp
	}
	switch {
	case q.Version >= 5 && (q.ProtocolType == nil || q.Protocol == nil):
		return failed(protocol.InconsistentGroupProtocol), nil
	case !s.mayGroup(call.Session, acl.Read, q.Group):
		return failed(protocol.GroupAuthorizationFailed), nil
	case q.Group == "":
		return failed(protocol.InvalidGroupID), nil
	}
	for i := range q.GroupAssignment { // the coordinator keeps them, and the frame is reused
		q.GroupAssignment[i].MemberAssignment = bytes.Clone(q.GroupAssignment[i].MemberAssignment)
	}
	return s.askAsMember(call, q.Group, func(m *group.Machine, now int64,
		t coordinator.Token) coordinator.Effects {
		return m.SyncGroup(now, t, q)
	}, failed), nil
}
