package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/protocol"
	"weir/security/acl"
)

// ShareGroupHeartbeat (76), v1. Answered by the group coordinator (KIP-932).
//
// Needs: READ on Group; DESCRIBE on each Topic that is subscribed to. share.version must be
// finalized at 1.
// Differs from Kafka: In the coordinator's records, the hash of the topics' metadata is FNV-1a
// instead of XXH3.

func shareGroupHeartbeat(s *Server, c *Call, q *kmsg.ShareGroupHeartbeatRequest) (Response, error) {
	failed := func(code protocol.Code) Response {
		resp := q.ResponseKind().(*kmsg.ShareGroupHeartbeatResponse)
		resp.ErrorCode = int16(code)
		return resp
	}
	who := s.groupClient(c)
	s.beginHooks(c) // so that a denial is reported
	switch {
	case !s.servesShares():
		return failed(protocol.UnsupportedVersion), nil
	case !s.mayGroup(c.Session, acl.Read, q.GroupID):
		return failed(protocol.GroupAuthorizationFailed), nil
	case !isMemberID(&q.MemberID):
		return failed(protocol.InvalidRequest), nil
	case slices.ContainsFunc(q.SubscribedTopicNames, func(topic string) bool {
		return !s.mayTopic(c.Session, acl.Describe, topic)
	}):
		return failed(protocol.TopicAuthorizationFailed), nil
	}
	s.noteMember(c, q.GroupID, q.MemberID, q.MemberEpoch == 0)
	return s.askAsMember(c, q.GroupID, func(m *group.Machine, now int64,
		t coordinator.Token) coordinator.Effects {
		return m.ShareGroupHeartbeat(now, t, who, q)
	}, failed), nil
}

// isMemberID reports whether a member id of a share group has the length of a uuid at most.
func isMemberID(id *string) bool { return id != nil && *id != "" && len(*id) <= 36 }
