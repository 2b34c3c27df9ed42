package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator/group"
	"weir/protocol"
	"weir/security/acl"
)

// ConsumerGroupDescribe (69), v0-1. Answered by the group coordinator (KIP-848).
//
// Versions: 1 member type.
// Needs: DESCRIBE on Group, DESCRIBE on each Topic in an assignment or a target assignment.
// group.version must be finalized at 1.
// Differs from Kafka: Groups that do not fit into one response get INVALID_REQUEST. A description
// includes changes that are not replicated yet.

func consumerGroupDescribe(s *Server, c *Call, q *kmsg.ConsumerGroupDescribeRequest) (Response, error) {
	c.Session.commits.markAdmin()
	d := groupDescriber[kmsg.ConsumerGroupDescribeResponseGroup]{
		served: s.servesConsumers(),
		weigh:  weighConsumerGroup,
		ask:    (*group.Machine).ConsumerGroupDescribe,
		shown: func(g *kmsg.ConsumerGroupDescribeResponseGroup) kmsg.ConsumerGroupDescribeResponseGroup {
			return s.describedGroup(c.Session, g, q.IncludeAuthorizedOperations)
		},
		refused: func(id string, code protocol.Code) kmsg.ConsumerGroupDescribeResponseGroup {
			g := kmsg.NewConsumerGroupDescribeResponseGroup()
			g.Group = id
			g.ErrorCode = int16(code)
			return g
		},
	}
	return d.answer(s, c, q.Groups, func(groups []kmsg.ConsumerGroupDescribeResponseGroup) Response {
		resp := q.ResponseKind().(*kmsg.ConsumerGroupDescribeResponse)
		resp.Groups = groups
		return resp
	})
}

// describedGroup returns the description of a group, or an error if it is assigned a topic that the
// client may not describe.
func (s *Server) describedGroup(
	who *Session, g *kmsg.ConsumerGroupDescribeResponseGroup, operations bool,
) kmsg.ConsumerGroupDescribeResponseGroup {
	if g.ErrorCode != 0 {
		return *g
	}
	if operations {
		g.AuthorizedOperations = s.authorizedOperations(who, acl.Group, g.Group)
	}
	visible := func(topics []kmsg.AssignmentTopicPartition) bool {
		for i := range topics {
			if !s.mayShowTopic(who, topics[i].Topic) {
				return false
			}
		}
		return true
	}
	for i := range g.Members {
		m := &g.Members[i]
		if !visible(m.Assignment.TopicPartitions) || !visible(m.TargetAssignment.TopicPartitions) {
			// The response must not tell the group's state.
			refused := kmsg.NewConsumerGroupDescribeResponseGroup()
			refused.Group = g.Group
			refused.ErrorCode = int16(protocol.TopicAuthorizationFailed)
			refused.ErrorMessage = text("The group has described topic(s) that the client is not " +
				"authorized to describe.")
			return refused
		}
	}
	return *g
}
