package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/protocol"
	"weir/security/acl"
)

// AlterShareGroupOffsets (91), v0. Answered by the group coordinator (KIP-932).
//
// Needs: READ on Group; READ on each Topic. share.version must be finalized at 1.
// Differs from Kafka: A request that changes no offset creates no share group. Kafka creates an empty one.

func alterShareGroupOffsets(
	server *Server, c *Call, q *kmsg.AlterShareGroupOffsetsRequest,
) (Response, error) {
	failed := func(code protocol.Code) Response {
		resp := q.ResponseKind().(*kmsg.AlterShareGroupOffsetsResponse)
		resp.ErrorCode = int16(code)
		resp.ErrorMessage = text(code.Message())
		return resp
	}
	switch {
	case !server.servesShares():
		return failed(protocol.UnsupportedVersion), nil
	case !server.mayGroup(c.Session, acl.Read, q.GroupID):
		return failed(protocol.GroupAuthorizationFailed), nil
	case q.GroupID == "":
		return failed(protocol.InvalidGroupID), nil
	}
	n := 0
	for i := range q.Topics {
		n += len(q.Topics[i].Partitions)
	}
	if err := c.reserveAnswer(n * shareAskCost); err != nil {
		return nil, err
	}
	img := server.Image()
	ask := *q
	ask.Topics = nil
	var refused []kmsg.AlterShareGroupOffsetsResponseTopic
	for _, requestTopic := range q.Topics {
		code := protocol.None
		topic := img.Topic(requestTopic.Topic)
		switch {
		case !server.mayTopic(c.Session, acl.Read, requestTopic.Topic):
			code = protocol.TopicAuthorizationFailed
		case topic == nil:
			code = protocol.UnknownTopicOrPartition
		}
		if code == protocol.None {
			ask.Topics = append(ask.Topics, requestTopic)
			continue
		}
		x := kmsg.AlterShareGroupOffsetsResponseTopic{Topic: requestTopic.Topic}
		if topic != nil {
			x.TopicID = topic.ID
		}
		for _, partition := range requestTopic.Partitions {
			x.Partitions = append(x.Partitions, kmsg.AlterShareGroupOffsetsResponseTopicPartition{
				Partition:    partition.Partition,
				ErrorCode:    int16(code),
				ErrorMessage: text(code.Message()),
			})
		}
		refused = append(refused, x)
	}
	call := newCoordinatorCall(1)
	call.runInGroup(server, 0, q.GroupID, func(machine *group.Machine, now int64,
		token coordinator.Token) coordinator.Effects {
		return machine.AlterShareGroupOffsets(now, token, &ask)
	})
	return call.respond(func(outcomes []operationResult) Response {
		if result := &outcomes[0]; result.code != protocol.None {
			return failed(result.code)
		}
		resp := outcomes[0].response.(*kmsg.AlterShareGroupOffsetsResponse)
		if resp.ErrorCode == 0 {
			resp.Topics = append(refused, resp.Topics...)
		}
		return resp
	}), nil
}
