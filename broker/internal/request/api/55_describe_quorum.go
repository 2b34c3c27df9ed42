package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/status"
	"weir/protocol"
	"weir/security/acl"
)

// DescribeQuorum (55), v0-2. Answered by the controller; every broker forwards.
//
// Versions: 1 when each replica last fetched (KIP-836) · 2 directories, addresses and messages
// (KIP-853).
// Needs: DESCRIBE on Cluster.
// Differs from Kafka:
//   - The controller asks each replica for its log end offset. Kafka reports the offset of the last
//     fetch. For a replica that does not respond, the offset is -1.
//   - Every node follows the metadata log, so every non-voter is an observer.
//   - A tagged field asks for the versions and the health of the nodes, and for the number of
//     offline and under-replicated partitions. Such a request is not forwarded.

// unknownPartitionCost estimates the memory for an unknown partition in the response.
const unknownPartitionCost = 250

func describeQuorum(s *Server, call *Call, q *kmsg.DescribeQuorumRequest) (Response, error) {
	resp := q.ResponseKind().(*kmsg.DescribeQuorumResponse)
	refuse := refuseWith(resp, &resp.ErrorCode, &resp.ErrorMessage)
	if !s.mayCluster(call.Session, acl.Describe) {
		return refuse(protocol.ClusterAuthorizationFailed), nil
	}
	if len(q.Topics) != 1 || q.Topics[0].Topic != metadataTopic ||
		len(q.Topics[0].Partitions) != 1 || q.Topics[0].Partitions[0].Partition != 0 {
		n := 0
		for i := range q.Topics {
			n += 1 + len(q.Topics[i].Partitions)
		}
		if err := call.reserveAnswer(n * unknownPartitionCost); err != nil {
			return nil, err
		}
		resp.ErrorMessage = new(string) // "", not null, as in Kafka
		for _, topic := range q.Topics {
			rt := kmsg.NewDescribeQuorumResponseTopic()
			rt.Topic = topic.Topic
			for _, p := range topic.Partitions {
				rp := kmsg.NewDescribeQuorumResponseTopicPartition()
				rp.Partition = p.Partition
				rp.ErrorCode = int16(protocol.UnknownTopicOrPartition)
				rp.ErrorMessage = text(protocol.UnknownTopicOrPartition.Message())
				rt.Partitions = append(rt.Partitions, rp)
			}
			resp.Topics = append(resp.Topics, rt)
		}
		return resp, nil
	}
	if s.Survey != nil && status.WantsSurvey(q) {
		q, err := copyRequest(q)
		if err != nil {
			return nil, err
		}
		return respondLater(s.Log, func() Response { return s.Survey(context.Background(), q) }), nil
	}
	return forward(s, s.forwardTimeout(), q, refuse)
}
