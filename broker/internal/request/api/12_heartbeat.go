package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/protocol"
	"weir/security/acl"
)

// Heartbeat (12), v0-4. Answered by the group coordinator.
//
// Versions: 3 static members (KIP-345) · 4 flexible.
// Needs: READ on Group.
// Differs from Kafka: nothing known.

func heartbeat(s *Server, c *Call, q *kmsg.HeartbeatRequest) (Response, error) {
	failed := func(code protocol.Code) Response {
		resp := q.ResponseKind().(*kmsg.HeartbeatResponse)
		// the member should stay, because the group is still loading
		if code != protocol.CoordinatorLoadInProgress {
			resp.ErrorCode = int16(code)
		}
		return resp
	}
	switch {
	case !s.mayGroup(c.Session, acl.Read, q.Group):
		return failed(protocol.GroupAuthorizationFailed), nil
	case q.Group == "":
		return failed(protocol.InvalidGroupID), nil
	}
	s.noteMember(c, q.Group, q.MemberID, false)
	return s.askAsMember(c, q.Group, func(m *group.Machine, now int64,
		t coordinator.Token) coordinator.Effects {
		return m.Heartbeat(now, t, q)
	}, failed), nil
}
