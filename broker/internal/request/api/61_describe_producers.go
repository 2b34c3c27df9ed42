package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/protocol"
	"weir/security/acl"
)

// DescribeProducers (61), v0. Answered by the partition leader, and by its followers.
//
// Versions: 0 flexible.
// Needs: READ on Topic.
// Differs from Kafka: Partitions that do not fit into one response get INVALID_REQUEST.

func describeProducers(s *Server, call *Call, q *kmsg.DescribeProducersRequest) (Response, error) {
	resp := q.ResponseKind().(*kmsg.DescribeProducersResponse)
	img := s.Image()
	left := call.maxResponse()
	if err := call.reserveAnswer(s.weighProducers(call.Session, img, q, left)); err != nil {
		return nil, err
	}
	for i := range q.Topics {
		t := &q.Topics[i]
		rt := kmsg.NewDescribeProducersResponseTopic()
		rt.Topic = t.Topic
		topic := img.Topic(t.Topic)
		code := protocol.None
		message := ""
		switch problem := topicNameProblem(t.Topic); {
		case problem != "":
			code = protocol.InvalidTopicException
			message = problem
		case !s.mayTopic(call.Session, acl.Read, t.Topic):
			code = protocol.TopicAuthorizationFailed
			message = protocol.TopicAuthorizationFailed.Message()
		case topic == nil:
			code = protocol.UnknownTopicOrPartition
			message = protocol.UnknownTopicOrPartition.Message()
		}
		for _, n := range t.Partitions {
			rp := kmsg.NewDescribeProducersResponseTopicPartition()
			rp.Partition = n
			rp.ErrorCode = int16(code)
			rp.ErrorMessage = text(message)
			if code == protocol.None {
				left -= s.describeProducers(topic, n, left, &rp)
			}
			rt.Partitions = append(rt.Partitions, rp)
		}
		resp.Topics = append(resp.Topics, rt)
	}
	return resp, nil
}

// weighProducers estimates the memory for the response, up to most.
func (s *Server) weighProducers(
	who *Session, img *controller.Image, q *kmsg.DescribeProducersRequest, most int,
) (n int) {
	for i := range q.Topics {
		t := &q.Topics[i]
		n += topicCost + len(t.Partitions)*partitionCost
		topic := img.Topic(t.Topic)
		if topic == nil || !s.allows(who, acl.Read, acl.Topic, t.Topic) {
			continue
		}
		for j := 0; j < len(t.Partitions) && n < most; j++ {
			if index := t.Partitions[j]; topic.Partition(index) != nil {
				all, _ := s.Replicas.Producers(partition.ID{Topic: topic.ID, Partition: index}) // none after an error
				n += len(all) * producerCost
			}
		}
	}
	return min(n, most)
}

// describeProducers describes one partition if that costs no more than left. It returns the cost.
func (s *Server) describeProducers(
	topic *controller.Topic, n int32, left int, rp *kmsg.DescribeProducersResponseTopicPartition,
) (cost int) {
	if topic.Partition(n) == nil {
		rp.ErrorCode = int16(protocol.UnknownTopicOrPartition)
		return 0
	}
	if left <= 0 {
		rp.ErrorCode = int16(protocol.InvalidRequest)
		rp.ErrorMessage = text("The request describes more producers than fit in one response.")
		return 0
	}
	all, code := s.Replicas.Producers(partition.ID{Topic: topic.ID, Partition: n})
	rp.ErrorCode = int16(code)
	rp.ActiveProducers = make([]kmsg.DescribeProducersResponseTopicPartitionActiveProducer, 0, len(all))
	for _, p := range all {
		x := kmsg.NewDescribeProducersResponseTopicPartitionActiveProducer()
		x.ProducerID = p.ID
		x.ProducerEpoch = int32(p.Epoch)
		x.LastSequence = p.LastSequence
		x.LastTimestamp = p.LastTimestampMs
		x.CoordinatorEpoch, x.CurrentTxnStartOffset = p.CoordinatorEpoch, p.TxnFirst
		rp.ActiveProducers = append(rp.ActiveProducers, x)
	}
	return len(all) * producerCost
}
