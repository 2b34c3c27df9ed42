package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/protocol"
	"weir/security/acl"
)

// StreamsGroupDescribe (89), v0-1. Answered by the group coordinator (KIP-1071).
//
// Versions: 1 descriptions of topologies (KIP-1331), the task assignor (KIP-1357).
// Needs: DESCRIBE on Group, DESCRIBE on each Topic of the topology. streams.version must be
// finalized at 1, and group.coordinator.rebalance.protocols must have streams.
// Differs from Kafka: Groups that do not fit into one response get INVALID_REQUEST. A description
// includes changes that are not replicated yet.

func streamsGroupDescribe(s *Server, call *Call, q *kmsg.StreamsGroupDescribeRequest) (Response, error) {
	call.Session.commits.markAdmin()
	topology := q.IncludeTopologyDescription && q.Version >= 1
	d := groupDescriber[kmsg.StreamsGroupDescribeResponseGroup]{
		served: s.servesStreams(),
		weigh:  weighStreamsGroup,
		ask: func(m *group.Machine, now int64, token coordinator.Token, id string) coordinator.Effects {
			return m.StreamsGroupDescribe(now, token, id, topology)
		},
		shown: func(g *kmsg.StreamsGroupDescribeResponseGroup) kmsg.StreamsGroupDescribeResponseGroup {
			return s.describedStreamsGroup(call.Session, g, q.IncludeAuthorizedOperations)
		},
		refused: func(id string, code protocol.Code) kmsg.StreamsGroupDescribeResponseGroup {
			g := kmsg.NewStreamsGroupDescribeResponseGroup()
			g.Group = id
			g.ErrorCode = int16(code)
			return g
		},
	}
	return d.answer(s, call, q.Groups, func(groups []kmsg.StreamsGroupDescribeResponseGroup) Response {
		resp := q.ResponseKind().(*kmsg.StreamsGroupDescribeResponse)
		resp.Groups = groups
		return resp
	})
}

// describedStreamsGroup returns the description of a group, or an error if the group uses a topic
// that the client may not describe.
func (s *Server) describedStreamsGroup(
	who *Session, g *kmsg.StreamsGroupDescribeResponseGroup, operations bool,
) kmsg.StreamsGroupDescribeResponseGroup {
	if g.ErrorCode != 0 {
		return *g
	}
	if operations {
		g.AuthorizedOperations = s.authorizedOperations(who, acl.Group, g.Group)
	}
	for i := range g.Topology.Subtopologies {
		x := &g.Topology.Subtopologies[i]
		names := append(append([]string(nil), x.SourceTopics...), x.RepartitionSinkTopics...)
		for _, list := range [2][]kmsg.TopicInfo{x.RepartitionSourceTopics, x.StateChangelogTopics} {
			for j := range list {
				names = append(names, list[j].Topic)
			}
		}
		for _, name := range names {
			if s.mayShowTopic(who, name) {
				continue
			}
			refused := kmsg.NewStreamsGroupDescribeResponseGroup()
			refused.Group = g.Group
			refused.ErrorCode = int16(protocol.TopicAuthorizationFailed)
			refused.ErrorMessage = text("The described group uses topics that the client is not " +
				"authorized to describe.")
			return refused
		}
	}
	return *g
}
