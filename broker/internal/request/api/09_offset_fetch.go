package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/controller"
	"weir/protocol"
	"weir/security/acl"
)

// OffsetFetch (9), v1-10. Answered by the group coordinator.
//
// Versions: 2 null for all topics, an error for the whole request · 5 leader epochs · 6 flexible ·
// 7 require stable (KIP-447) · 8 many groups · 9 consumer groups (KIP-848) · 10 topic ids
// (KIP-848).
// Needs: DESCRIBE on Group, DESCRIBE on each Topic.
// Differs from Kafka:
//   - Groups that do not fit into one response get INVALID_REQUEST. Unless the client requires
//     stable offsets, the response includes commits that are not replicated yet.
//   - Version 0 also asks the group coordinator. Kafka 3.9 rejects it without ZooKeeper.
//   - A commit from before weir cluster recover is limited to the partition's recovered end. While that
//     is unknown, the error is UNSTABLE_OFFSET_COMMIT or COORDINATOR_LOAD_IN_PROGRESS.

func offsetFetch(server *Server, c *Call, q *kmsg.OffsetFetchRequest) (Response, error) {
	groups := q.Groups
	if q.Version < 8 {
		groups = []kmsg.OffsetFetchRequestGroup{oneGroup(q)}
	}
	hooks, img := server.beginOffsetFetch(c), server.Image()
	answers := make([]fetchedGroup, len(groups))
	call := newWeighedCall(c, len(groups), weighOffsets)
	for i := range groups {
		f := &answers[i]
		f.asked = &groups[i]
		if !server.mayGroup(c.Session, acl.Describe, groups[i].Group) {
			call.storeResult(i, nil, protocol.GroupAuthorizationFailed)
			continue
		}
		f.all = groups[i].Topics == nil
		r := groups[i]
		if !f.all {
			r.Topics = f.check(server, c.Session, img, q.Version)
			server.onOffsetsRequested(c, &r)
		}
		call.runInGroup(server, i, r.Group, func(machine *group.Machine, now int64,
			token coordinator.Token) coordinator.Effects {
			return machine.OffsetFetch(now, token, q.Version, &r, q.RequireStable)
		})
	}
	return call.respond(func(outcomes []operationResult) Response {
		resp := q.ResponseKind().(*kmsg.OffsetFetchResponse)
		for i := range outcomes {
			resp.Groups = append(resp.Groups, answers[i].answer(server, c.Session, &outcomes[i], q.Version))
			if !answers[i].all {
				hooks.onOffsetsFetched(groups[i].MemberID, &resp.Groups[i])
			}
		}
		if q.Version < 8 {
			oldFetch(resp, q)
		}
		return resp
	}), nil
}

// oneGroup converts a request of a version that supports only one group.
func oneGroup(q *kmsg.OffsetFetchRequest) kmsg.OffsetFetchRequestGroup {
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group = q.Group
	if q.Topics != nil || q.Version < 2 {
		g.Topics = []kmsg.OffsetFetchRequestGroupTopic{}
	}
	for i := range q.Topics {
		t := kmsg.NewOffsetFetchRequestGroupTopic()
		t.Topic, t.Partitions = q.Topics[i].Topic, q.Topics[i].Partitions
		g.Topics = append(g.Topics, t)
	}
	return g
}

// fetchedGroup is the state of one group in a request.
type fetchedGroup struct {
	asked   *kmsg.OffsetFetchRequestGroup
	all     bool
	refused []kmsg.OffsetFetchResponseGroupTopic
}

// check completes names and ids of the topics, refuses those that the client may not see, and
// returns the others.
func (f *fetchedGroup) check(
	s *Server, who *Session, img *controller.Image, version int16,
) []kmsg.OffsetFetchRequestGroupTopic {
	kept := make([]kmsg.OffsetFetchRequestGroupTopic, 0, len(f.asked.Topics))
	for _, t := range f.asked.Topics {
		code := protocol.None
		if version >= 10 {
			if topic := img.TopicByID(t.TopicID); topic != nil {
				t.Topic = topic.Name
			} else {
				code = protocol.UnknownTopicID
			}
		} else if topic := img.Topic(t.Topic); topic != nil {
			t.TopicID = topic.ID
		}
		if code == protocol.None && !s.mayTopic(who, acl.Describe, t.Topic) {
			code = protocol.TopicAuthorizationFailed
		}
		if code == protocol.None {
			kept = append(kept, t)
		} else {
			f.refused = append(f.refused, refusedFetch(&t, code))
		}
	}
	return kept
}

func refusedFetch(
	t *kmsg.OffsetFetchRequestGroupTopic, code protocol.Code,
) kmsg.OffsetFetchResponseGroupTopic {
	rt := kmsg.NewOffsetFetchResponseGroupTopic()
	rt.Topic, rt.TopicID = t.Topic, t.TopicID
	for _, p := range t.Partitions {
		rp := kmsg.NewOffsetFetchResponseGroupTopicPartition()
		rp.Partition = p
		rp.Offset = -1
		rp.LeaderEpoch = -1
		rp.Metadata = new(string)
		rp.ErrorCode = int16(code)
		rt.Partitions = append(rt.Partitions, rp)
	}
	return rt
}

// answer returns the group's part of the response.
func (f *fetchedGroup) answer(
	s *Server, who *Session, o *operationResult, version int16,
) kmsg.OffsetFetchResponseGroup {
	g := kmsg.NewOffsetFetchResponseGroup()
	if o.code == protocol.None {
		g = *o.response.(*kmsg.OffsetFetchResponseGroup)
	} else {
		g.Group = f.asked.Group
		g.ErrorCode = int16(o.code)
	}
	switch {
	case g.ErrorCode != 0 && version < 2: // only partitions have a field for it
		for i := range f.asked.Topics {
			g.Topics = append(g.Topics, refusedFetch(&f.asked.Topics[i], protocol.Code(g.ErrorCode)))
		}
	case g.ErrorCode != 0:
	case f.all:
		g.Topics = s.visibleOffsets(who, g.Topics, version)
	default:
		g.Topics = append(g.Topics, f.refused...)
	}
	return g
}

// visibleOffsets removes topics that the client may not see, and in version 10 those without a
// known id.
func (s *Server) visibleOffsets(
	who *Session, topics []kmsg.OffsetFetchResponseGroupTopic, version int16,
) []kmsg.OffsetFetchResponseGroupTopic {
	img := s.Image()
	kept := topics[:0]
	for _, t := range topics {
		if !s.allows(who, acl.Describe, acl.Topic, t.Topic) {
			continue
		}
		if t.TopicID == (protocol.UUID{}) && version >= 10 {
			topic := img.Topic(t.Topic)
			if topic == nil {
				continue
			}
			t.TopicID = topic.ID
		}
		kept = append(kept, t)
	}
	return kept
}

// oldFetch moves the group to the fields of versions before 8.
func oldFetch(resp *kmsg.OffsetFetchResponse, q *kmsg.OffsetFetchRequest) {
	g := &resp.Groups[0]
	resp.ErrorCode = g.ErrorCode
	for i := range g.Topics {
		t := kmsg.NewOffsetFetchResponseTopic()
		t.Topic = g.Topics[i].Topic
		for _, p := range g.Topics[i].Partitions {
			op := kmsg.NewOffsetFetchResponseTopicPartition()
			op.Partition = p.Partition
			op.Offset = p.Offset
			op.LeaderEpoch = p.LeaderEpoch
			op.Metadata = p.Metadata
			op.ErrorCode = p.ErrorCode
			t.Partitions = append(t.Partitions, op)
		}
		resp.Topics = append(resp.Topics, t)
	}
	resp.Groups = nil
}
