package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/protocol"
	"weir/security/acl"
)

// ShareGroupDescribe (77), v1. Answered by the group coordinator (KIP-932).
//
// Needs: DESCRIBE on Group, DESCRIBE on each Topic that a member is subscribed to or has.
// share.version must be finalized at 1.
// Differs from Kafka: Groups that do not fit into one response get INVALID_REQUEST. A description
// includes changes that are not replicated yet.

func shareGroupDescribe(s *Server, call *Call, q *kmsg.ShareGroupDescribeRequest) (Response, error) {
	d := groupDescriber[kmsg.ShareGroupDescribeResponseGroup]{
		served: s.servesShares(),
		weigh:  weighShareGroup,
		ask: func(m *group.Machine, now int64, token coordinator.Token, id string) coordinator.Effects {
			return m.ShareGroupDescribe(now, token, id)
		},
		shown: func(g *kmsg.ShareGroupDescribeResponseGroup) kmsg.ShareGroupDescribeResponseGroup {
			return s.describedShareGroup(call.Session, g, q.IncludeAuthorizedOperations)
		},
		refused: func(id string, code protocol.Code) kmsg.ShareGroupDescribeResponseGroup {
			g := kmsg.NewShareGroupDescribeResponseGroup()
			g.GroupID = id
			g.ErrorCode = int16(code)
			return g
		},
	}
	return d.answer(s, call, q.GroupIDs, func(groups []kmsg.ShareGroupDescribeResponseGroup) Response {
		resp := q.ResponseKind().(*kmsg.ShareGroupDescribeResponse)
		resp.Groups = groups
		return resp
	})
}

// describedShareGroup returns the description of a group, or an error if the group uses a topic
// that the client may not describe.
func (s *Server) describedShareGroup(
	who *Session, g *kmsg.ShareGroupDescribeResponseGroup, operations bool,
) kmsg.ShareGroupDescribeResponseGroup {
	if g.ErrorCode != 0 {
		return *g
	}
	if operations {
		g.AuthorizedOperations = s.authorizedOperations(who, acl.Group, g.GroupID)
	}
	hidden := func(topic string) bool { return !s.mayShowTopic(who, topic) }
	for i := range g.Members {
		m := &g.Members[i]
		bad := slices.ContainsFunc(m.SubscribedTopicNames, hidden)
		for _, tp := range m.Assignment.TopicPartitions {
			bad = bad || hidden(tp.Topic)
		}
		if bad {
			g.ErrorCode = int16(protocol.TopicAuthorizationFailed)
			g.ErrorMessage = text("The group has described topic(s) that the client is not " +
				"authorized to describe.")
			g.Members = nil
			break
		}
	}
	return *g
}
