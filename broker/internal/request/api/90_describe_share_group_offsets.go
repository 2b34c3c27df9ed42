package api

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/protocol"
	"weir/security/acl"
)

// DescribeShareGroupOffsets (90), v0-1. Answered by the group coordinator (KIP-932).
//
// Versions: 1 lag (KIP-1226).
// Needs: DESCRIBE on Group; DESCRIBE on each Topic. share.version must be finalized at 1.
// Differs from Kafka:
//   - The partitions include changes that are not replicated yet.
//   - The start offset can already be past transaction markers and deleted or aborted records
//     while Kafka's is still before them.

func describeShareGroupOffsets(
	server *Server, call *Call, q *kmsg.DescribeShareGroupOffsetsRequest,
) (Response, error) {
	n := len(q.Groups)
	for i := range q.Groups {
		for j := range q.Groups[i].Topics {
			n += len(q.Groups[i].Topics[j].Partitions)
		}
	}
	if err := call.reserveAnswer(n * shareAskCost); err != nil {
		return nil, err
	}
	a := newCoordinatorCall(len(q.Groups))
	who := call.Session
	for i := range q.Groups {
		requestGroup := &q.Groups[i]
		switch {
		case !server.servesShares():
			a.storeResult(i, nil, protocol.UnsupportedVersion)
		case !server.mayGroup(who, acl.Describe, requestGroup.GroupID):
			a.storeResult(i, nil, protocol.GroupAuthorizationFailed)
		case requestGroup.Topics != nil:
			server.describeOffsets(who, requestGroup.GroupID, requestGroup.Topics,
				func(resp *kmsg.DescribeShareGroupOffsetsResponseGroup) {
					a.storeResult(i, resp, protocol.None)
				})
		default:
			server.Groups.Do(server.groupPartition(requestGroup.GroupID),
				func(machine *group.Machine, now int64, token coordinator.Token) coordinator.Effects {
					return machine.SharePartitions(now, token, requestGroup.GroupID)
				}, func(response any, err error) {
					if err != nil {
						a.storeResult(i, nil, server.CoordinatorCode(err))
						return
					}
					var visible []kmsg.DescribeShareGroupOffsetsRequestGroupTopic
					for _, topic := range response.([]kmsg.DescribeShareGroupOffsetsRequestGroupTopic) {
						if server.allows(who, acl.Describe, acl.Topic, topic.Topic) {
							visible = append(visible, topic)
						}
					}
					server.describeOffsets(who, requestGroup.GroupID, visible,
						func(resp *kmsg.DescribeShareGroupOffsetsResponseGroup) {
							a.storeResult(i, resp, protocol.None)
						})
				})
		}
	}
	return a.respond(func(outcomes []operationResult) Response {
		resp := q.ResponseKind().(*kmsg.DescribeShareGroupOffsetsResponse)
		for i := range outcomes {
			result := &outcomes[i]
			if result.code == protocol.None {
				resp.Groups = append(resp.Groups,
					*result.response.(*kmsg.DescribeShareGroupOffsetsResponseGroup))
				continue
			}
			responseGroup := kmsg.DescribeShareGroupOffsetsResponseGroup{
				GroupID:   q.Groups[i].GroupID,
				ErrorCode: int16(result.code),
			}
			if result.code != protocol.UnsupportedVersion && result.code != protocol.GroupAuthorizationFailed {
				responseGroup.ErrorMessage = text(result.code.Message())
			}
			resp.Groups = append(resp.Groups, responseGroup)
		}
		return resp
	}), nil
}

// shareAskCost estimates the memory for one request to the share coordinator, which can be another
// broker.
const shareAskCost = 4096

// describeOffsets requests the offsets of a group from the share coordinator, and the ends of the
// logs from the partition leaders. Topics that the client may not describe come last.
func (s *Server) describeOffsets(
	who *Session, id string, topics []kmsg.DescribeShareGroupOffsetsRequestGroupTopic,
	done func(*kmsg.DescribeShareGroupOffsetsResponseGroup),
) {
	resp := &kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: id}
	var known, unknown, denied []kmsg.DescribeShareGroupOffsetsResponseGroupTopic
	img := s.Image()
	left := 1 // for the end of this function
	for _, t := range topics {
		x := kmsg.DescribeShareGroupOffsetsResponseGroupTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			partition := kmsg.NewDescribeShareGroupOffsetsResponseGroupTopicPartition()
			partition.Partition = p
			x.Partitions = append(x.Partitions, partition)
		}
		topic := img.Topic(t.Topic)
		switch {
		case !s.mayTopic(who, acl.Describe, t.Topic):
			for j := range x.Partitions {
				p := &x.Partitions[j]
				p.StartOffset = -1
				p.ErrorCode = int16(protocol.TopicAuthorizationFailed)
				p.ErrorMessage = text(protocol.TopicAuthorizationFailed.Message())
			}
			denied = append(denied, x)
		case topic == nil:
			for j := range x.Partitions {
				x.Partitions[j].StartOffset = -1
			}
			unknown = append(unknown, x)
		default:
			x.TopicID = topic.ID
			left += len(x.Partitions)
			known = append(known, x)
		}
	}
	if code := shareKeysCode(id, known); code != protocol.None {
		resp.ErrorCode = int16(code)
		resp.ErrorMessage = text(code.Message())
		done(resp)
		return
	}
	var mu sync.Mutex
	one := func() {
		mu.Lock()
		left--
		last := left == 0
		mu.Unlock()
		if last {
			resp.Topics = append(append(known, unknown...), denied...)
			done(resp)
		}
	}
	for i := range known {
		for j := range known[i].Partitions {
			s.describeOffset(id, &known[i], &known[i].Partitions[j], one)
		}
	}
	one()
}
