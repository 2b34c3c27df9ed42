package api

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/protocol"
	"weir/security/acl"
)

// ConsumerGroupHeartbeat (68), v0-1. Answered by the group coordinator (KIP-848).
//
// Versions: 1 regular expressions, member ids made by the client.
// Needs: READ on Group; DESCRIBE on each Topic that is subscribed to by name. group.version must be
// finalized at 1, and group.coordinator.rebalance.protocols must have consumer.
// Differs from Kafka:
//   - A static member that repeats its own join gets its assignment. Kafka 4.4 returns
//     UNRELEASED_INSTANCE_ID, which is fatal for clients.
//   - After the last member has left, offsets.retention.minutes counts from that moment, as for
//     classic groups. Kafka 4.4 counts from each commit, and so deletes old offsets immediately.
//   - A regular expression that compiles to more than about 10,000 instructions gets
//     INVALID_REGULAR_EXPRESSION.
//   - If several assignors have the same number of votes, the first one in the configuration wins.
//   - In the coordinator's records, the hash of the topics' metadata is FNV-1a instead of XXH3.
//   - Member ids that the broker creates have another form.
//   - If a member has an empty subscription, the range assignor gives all partitions to the
//     subscribers. Kafka's gives some to that member, or assigns none.

func consumerGroupHeartbeat(
	s *Server, c *Call, q *kmsg.ConsumerGroupHeartbeatRequest,
) (Response, error) {
	failed := func(code protocol.Code) Response {
		resp := q.ResponseKind().(*kmsg.ConsumerGroupHeartbeatResponse)
		resp.ErrorCode = int16(code)
		return resp
	}
	who := s.groupClient(c)
	s.beginHooks(c) // so that a denial is reported
	switch {
	case !s.servesConsumers():
		return failed(protocol.UnsupportedVersion), nil
	case !s.mayGroup(c.Session, acl.Read, q.Group):
		return failed(protocol.GroupAuthorizationFailed), nil
	case slices.ContainsFunc(q.SubscribedTopicNames, func(topic string) bool {
		return !s.mayTopic(c.Session, acl.Describe, topic)
	}):
		return failed(protocol.TopicAuthorizationFailed), nil
	}
	if q.MemberID == "" {
		who.NewID = s.NewID().String()
	}
	s.noteMember(c, q.Group, cmp.Or(q.MemberID, who.NewID), q.MemberEpoch == 0)
	return s.askAsMember(c, q.Group, func(m *group.Machine, now int64,
		t coordinator.Token) coordinator.Effects {
		return m.ConsumerGroupHeartbeat(now, t, who, q)
	}, failed), nil
}
