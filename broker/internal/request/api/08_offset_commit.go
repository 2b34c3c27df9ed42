package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/protocol"
	"weir/security/acl"
)

// OffsetCommit (8), v2-10. Answered by the group coordinator.
//
// Versions: 2 retention time · 5 without it · 6 leader epochs · 7 static members (KIP-345) · 8
// flexible · 9 consumer groups (KIP-848) · 10 topic ids (KIP-848).
// Needs: READ on Group, READ on each Topic.
// Differs from Kafka:
//   - An OffsetCommit that stores no offset, such as one without partitions, creates no group.
//     Kafka creates an empty one.
//   - Version 0 also commits to the group coordinator. Kafka 3.9 rejects it without ZooKeeper.

func offsetCommit(s *Server, c *Call, q *kmsg.OffsetCommitRequest) (Response, error) {
	out := new(commits) // first the partitions that are answered without the coordinator
	hooks := s.beginHooks(c)
	if !s.mayGroup(c.Session, acl.Read, q.Group) {
		out.refuseOffsets(q.Topics, protocol.GroupAuthorizationFailed)
		return out.offsets(q), nil
	}
	if q.Generation < 0 && c.Session.members.isRewound(q.Group) {
		out.refuseOffsets(q.Topics, protocol.UnknownMemberID)
		return out.offsets(q), nil
	}
	if q.MemberID != "" { // after a reconnect, the next heartbeat can be seconds away
		s.noteConnection(c.Session, q.Group, q.MemberID)
	}
	filter := hooks.beginCommit(c, out, q.Group, q.MemberID)
	filter.lacksGeneration = q.Generation < 0
	img := s.Image()
	kept := q.Topics[:0]
	for i := range q.Topics {
		requestTopic := q.Topics[i]
		topic, code := s.resolveCommitTopic(c.Session, img, &requestTopic.Topic, &requestTopic.TopicID,
			q.Version >= 10)
		requestTopic.Partitions = filterCommits(filter, requestTopic.Topic, requestTopic.TopicID, topic, code, requestTopic.Partitions,
			func(p *kmsg.OffsetCommitRequestTopicPartition) (int32, int64, *int32) {
				return p.Partition, p.Offset, &p.LeaderEpoch
			})
		if code != protocol.None {
			out.refuseOffsets([]kmsg.OffsetCommitRequestTopic{requestTopic}, code)
			continue
		}
		requestTopic.Partitions = knownPartitions(out, topic, requestTopic.Partitions,
			func(partition *kmsg.OffsetCommitRequestTopicPartition) int32 {
				return partition.Partition
			})
		if len(requestTopic.Partitions) > 0 {
			kept = append(kept, requestTopic)
		}
	}
	q.Topics = kept
	if len(kept) == 0 && len(out.dropped) == 0 {
		return out.offsets(q), nil
	}
	call, trail := newCoordinatorCall(1), s.beginCommitAudit(c, q)
	call.runInGroup(s, 0, q.Group, func(machine *group.Machine, now int64,
		token coordinator.Token) coordinator.Effects {
		filter.onOffsetCommit(machine, q)
		trail.onCoordinator(machine, now, q, call)
		return machine.OffsetCommit(now, token, q)
	})
	return call.respond(func(outcomes []operationResult) Response {
		o := &outcomes[0]
		if o.code != protocol.None {
			out.rejectDropped(o.code)
			out.refuseOffsets(q.Topics, o.code)
			return out.offsets(q)
		}
		answer := o.response.(*kmsg.OffsetCommitResponse)
		hooks.onGroupResponse(q.Group, q, answer)
		if len(out.topics) == 0 {
			return answer
		}
		for i := range answer.Topics {
			responseTopic := out.topic(answer.Topics[i].Topic, answer.Topics[i].TopicID)
			responseTopic.Partitions = append(responseTopic.Partitions, answer.Topics[i].Partitions...)
		}
		return out.offsets(q)
	}), nil
}
