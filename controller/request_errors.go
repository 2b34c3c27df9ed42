package controller

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// Some errors stand for a whole request. Kafka then also reports them for each partition that the
// request names, and clients such as Kafka's Admin read only those. An empty message becomes null.

// RefuseElections answers an ElectLeaders request that fails as a whole.
func RefuseElections(
	q *kmsg.ElectLeadersRequest, code protocol.Code, message string,
) *kmsg.ElectLeadersResponse {
	r := q.ResponseKind().(*kmsg.ElectLeadersResponse)
	o := outcome{code, message}
	r.ErrorCode = int16(code)
	for i := range q.Topics {
		topic := kmsg.NewElectLeadersResponseTopic()
		topic.Topic = clone(q.Topics[i].Topic)
		for _, id := range q.Topics[i].Partitions {
			p := kmsg.NewElectLeadersResponseTopicPartition()
			p.Partition = id
			p.ErrorCode = int16(code)
			p.ErrorMessage = o.messageOrNil()
			topic.Partitions = append(topic.Partitions, p)
		}
		r.Topics = append(r.Topics, topic)
	}
	return r
}

// RefuseReassignments answers an AlterPartitionReassignments request that fails as a whole.
func RefuseReassignments(
	q *kmsg.AlterPartitionAssignmentsRequest, code protocol.Code, message string,
) *kmsg.AlterPartitionAssignmentsResponse {
	r := q.ResponseKind().(*kmsg.AlterPartitionAssignmentsResponse)
	o := outcome{code, message}
	r.ErrorCode = int16(code)
	r.ErrorMessage = o.messageOrNil()
	for i := range q.Topics {
		topic := kmsg.NewAlterPartitionAssignmentsResponseTopic()
		topic.Topic = clone(q.Topics[i].Topic)
		for j := range q.Topics[i].Partitions {
			partition := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
			partition.Partition = q.Topics[i].Partitions[j].Partition
			partition.ErrorCode = int16(code)
			partition.ErrorMessage = o.messageOrNil()
			topic.Partitions = append(topic.Partitions, partition)
		}
		r.Topics = append(r.Topics, topic)
	}
	return r
}

// RefuseReassignmentList answers a ListPartitionReassignments request that fails as a whole. The
// partitions carry no error of their own.
func RefuseReassignmentList(
	q *kmsg.ListPartitionReassignmentsRequest, code protocol.Code, message string,
) *kmsg.ListPartitionReassignmentsResponse {
	r := q.ResponseKind().(*kmsg.ListPartitionReassignmentsResponse)
	o := outcome{code, message}
	r.ErrorCode = int16(code)
	r.ErrorMessage = o.messageOrNil()
	for i := range q.Topics {
		topic := kmsg.NewListPartitionReassignmentsResponseTopic()
		topic.Topic = clone(q.Topics[i].Topic)
		for _, id := range q.Topics[i].Partitions {
			p := kmsg.NewListPartitionReassignmentsResponseTopicPartition()
			p.Partition = id
			topic.Partitions = append(topic.Partitions, p)
		}
		r.Topics = append(r.Topics, topic)
	}
	return r
}
