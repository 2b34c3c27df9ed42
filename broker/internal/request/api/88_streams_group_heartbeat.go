package api

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/protocol"
	"weir/security/acl"
)

// StreamsGroupHeartbeat (88), v0-1. Answered by the group coordinator (KIP-1071).
//
// Versions: 1 descriptions of topologies (KIP-1331), client tags that are missing.
// Needs: READ on Group; DESCRIBE on each Topic of the topology; CREATE on Cluster or on each
// internal Topic that does not exist. streams.version must be finalized at 1, and
// group.coordinator.rebalance.protocols must have streams.
// Differs from Kafka:
//   - A static member that repeats its own join gets its assignment. Kafka 4.4 returns
//     UNRELEASED_INSTANCE_ID, which is fatal for clients.
//   - After the last member has left, offsets.retention.minutes counts from that moment, as for
//     classic groups. Kafka 4.4 counts from each commit, and so deletes old offsets immediately.
//   - In the coordinator's records, the hash of the topics' metadata is FNV-1a instead of XXH3.

func streamsGroupHeartbeat(s *Server, c *Call, q *kmsg.StreamsGroupHeartbeatRequest) (Response, error) {
	refused := func(code protocol.Code, message string) Response {
		resp := q.ResponseKind().(*kmsg.StreamsGroupHeartbeatResponse)
		resp.ErrorCode = int16(code)
		resp.ErrorMessage = text(message)
		resp.Status = []kmsg.StreamsGroupHeartbeatResponseStatus{}
		return resp
	}
	hooks := s.beginHooks(c)
	switch {
	case !s.servesStreams():
		return refused(protocol.UnsupportedVersion, ""), nil
	case !s.mayGroup(c.Session, acl.Read, q.Group):
		return refused(protocol.GroupAuthorizationFailed, ""), nil
	}
	if q.Topology != nil {
		if code, message := s.checkStreamsTopics(c.Session, q.Topology); code != protocol.None {
			return refused(code, message), nil
		}
	}
	s.noteMember(c, q.Group, q.MemberID, q.MemberEpoch == 0)
	who := s.groupClient(c)
	session := c.Session
	quota := c.quotaClient(true)
	call := newCoordinatorCall(1)
	call.runInGroup(s, 0, q.Group, func(m *group.Machine, now int64,
		token coordinator.Token) coordinator.Effects {
		return m.StreamsGroupHeartbeat(now, token, who, q)
	})
	return call.respond(func(outcomes []operationResult) Response {
		o := &outcomes[0]
		if o.code != protocol.None {
			return refused(o.code, "")
		}
		reply := o.response.(*group.StreamsHeartbeat)
		if len(reply.Missing) > 0 {
			s.createStreamsTopics(session, quota, reply)
		}
		hooks.onGroupResponse(q.Group, q, reply.Response)
		s.shortenHeartbeat(q.Group, reply.Response)
		return reply.Response
	}), nil
}

// checkStreamsTopics checks the names of the topics of a topology, and whether the client may
// describe them.
func (s *Server) checkStreamsTopics(
	who *Session, v *kmsg.StreamsGroupHeartbeatRequestTopology,
) (protocol.Code, string) {
	seen := map[string]struct{}{}
	var names, internal, invalid []string
	add := func(name string) {
		if _, ok := seen[name]; ok {
			return
		}
		seen[name] = struct{}{}
		names = append(names, name)
		if isInternal(name) {
			internal = append(internal, name)
		}
		if topicNameProblem(name) != "" {
			invalid = append(invalid, name)
		}
	}
	for i := range v.Subtopologies {
		x := &v.Subtopologies[i]
		for _, list := range [2][]string{x.SourceTopics, x.RepartitionSinkTopics} {
			for _, name := range list {
				add(name)
			}
		}
		for _, list := range [2][]kmsg.TopicInfo{x.RepartitionSourceTopics, x.StateChangelogTopics} {
			for j := range list {
				add(list[j].Topic)
			}
		}
	}
	switch {
	case len(internal) > 0:
		return protocol.StreamsInvalidTopology, "Use of Kafka internal topics " +
			strings.Join(internal, ",") + " in a Kafka Streams topology is prohibited."
	case len(invalid) > 0:
		return protocol.StreamsInvalidTopology, "Topic names " + strings.Join(invalid, ",") +
			" are not valid topic names."
	case slices.ContainsFunc(names, func(name string) bool {
		return !s.mayTopic(who, acl.Describe, name)
	}):
		return protocol.TopicAuthorizationFailed, ""
	}
	return protocol.None, ""
}
