package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/protocol"
	"weir/security/acl"
)

// OffsetDelete (47), v0. Answered by the group coordinator.
//
// Needs: DELETE on Group, READ on each Topic.
// Differs from Kafka: nothing known.

func offsetDelete(s *Server, c *Call, q *kmsg.OffsetDeleteRequest) (Response, error) {
	resp := q.ResponseKind().(*kmsg.OffsetDeleteResponse)
	var places topicPlaces
	if !s.mayGroup(c.Session, acl.Delete, q.Group) {
		resp.ErrorCode = int16(protocol.GroupAuthorizationFailed)
		return resp, nil
	}
	img := s.Image()
	kept := q.Topics[:0]
	for _, requestTopic := range q.Topics {
		topic := img.Topic(requestTopic.Topic)
		code := protocol.UnknownTopicOrPartition
		if !s.mayTopic(c.Session, acl.Read, requestTopic.Topic) {
			topic = nil
			code = protocol.TopicAuthorizationFailed
		}
		var known []kmsg.OffsetDeleteRequestTopicPartition
		for _, p := range requestTopic.Partitions {
			if topic.Partition(p.Partition) != nil {
				known = append(known, p)
				continue
			}
			rp := kmsg.NewOffsetDeleteResponseTopicPartition()
			rp.Partition = p.Partition
			rp.ErrorCode = int16(code)
			rt := deleteTopic(resp, &places, requestTopic.Topic)
			rt.Partitions = append(rt.Partitions, rp)
		}
		requestTopic.Partitions = known
		if len(known) > 0 {
			kept = append(kept, requestTopic)
		}
	}
	q.Topics = kept
	if q.Group == "" {
		resp.ErrorCode = int16(protocol.InvalidGroupID)
		resp.Topics = nil
		return resp, nil
	}
	call := newCoordinatorCall(1)
	call.runInGroup(s, 0, q.Group, func(machine *group.Machine, now int64,
		token coordinator.Token) coordinator.Effects {
		return machine.OffsetDelete(now, token, q)
	})
	return call.respond(func(outcomes []operationResult) Response {
		if result := &outcomes[0]; result.code != protocol.None {
			resp.ErrorCode = int16(result.code)
			resp.Topics = nil
			return resp
		}
		answer := outcomes[0].response.(*kmsg.OffsetDeleteResponse)
		if answer.ErrorCode != 0 || len(resp.Topics) == 0 {
			return answer
		}
		for i := range answer.Topics {
			rt := deleteTopic(resp, &places, answer.Topics[i].Topic)
			rt.Partitions = append(rt.Partitions, answer.Topics[i].Partitions...)
		}
		return resp
	}), nil
}

// deleteTopic returns a topic of the response, and adds it if needed.
func deleteTopic(
	resp *kmsg.OffsetDeleteResponse, places *topicPlaces, name string,
) *kmsg.OffsetDeleteResponseTopic {
	i := places.indexOf(name, protocol.UUID{}, len(resp.Topics))
	if i == len(resp.Topics) {
		rt := kmsg.NewOffsetDeleteResponseTopic()
		rt.Topic = name
		resp.Topics = append(resp.Topics, rt)
	}
	return &resp.Topics[i]
}
