package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/protocol"
	"weir/security/acl"
)

// DeleteShareGroupOffsets (92), v0. Answered by the group coordinator (KIP-932).
//
// Needs: DELETE on Group; READ on each Topic. share.version must be finalized at 1.
// Differs from Kafka: nothing known.

func deleteShareGroupOffsets(
	s *Server, c *Call, q *kmsg.DeleteShareGroupOffsetsRequest,
) (Response, error) {
	failed := func(code protocol.Code) Response {
		resp := q.ResponseKind().(*kmsg.DeleteShareGroupOffsetsResponse)
		resp.ErrorCode = int16(code)
		resp.ErrorMessage = text(code.Message())
		return resp
	}
	switch {
	case !s.servesShares():
		return failed(protocol.UnsupportedVersion), nil
	case !s.mayGroup(c.Session, acl.Delete, q.GroupID):
		return failed(protocol.GroupAuthorizationFailed), nil
	case q.GroupID == "":
		return failed(protocol.InvalidGroupID), nil
	}
	ask := *q
	ask.Topics = nil
	var refused []kmsg.DeleteShareGroupOffsetsResponseTopic
	for _, topic := range q.Topics {
		if s.mayTopic(c.Session, acl.Read, topic.Topic) {
			ask.Topics = append(ask.Topics, topic)
			continue
		}
		code := protocol.TopicAuthorizationFailed
		refused = append(refused, kmsg.DeleteShareGroupOffsetsResponseTopic{
			Topic:        topic.Topic,
			ErrorCode:    int16(code),
			ErrorMessage: text(code.Message()),
		})
	}
	call := newCoordinatorCall(1)
	call.runInGroup(s, 0, q.GroupID, func(m *group.Machine, now int64,
		token coordinator.Token) coordinator.Effects {
		return m.DeleteShareGroupOffsets(now, token, &ask)
	})
	return call.respond(func(outcomes []operationResult) Response {
		if o := &outcomes[0]; o.code != protocol.None {
			return failed(o.code)
		}
		resp := outcomes[0].response.(*kmsg.DeleteShareGroupOffsetsResponse)
		if resp.ErrorCode == 0 {
			resp.Topics = append(refused, resp.Topics...)
		}
		return resp
	}), nil
}
