package api

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
	"weir/security/acl"
)

// DeleteRecords (21), v0-2. Answered by the partition leader.
//
// Versions: 2 flexible.
// Needs: DELETE on Topic.
// Differs from Kafka:
//   - After a deletion within an open transaction, the last stable offset is the log start offset.
//     Kafka's can be lower.

func deleteRecords(s *Server, call *Call, q *kmsg.DeleteRecordsRequest) (Response, error) {
	resp := q.ResponseKind().(*kmsg.DeleteRecordsResponse)
	mergeDeletedPartitions(q)
	img := s.Image()
	var requests []partition.DeleteRequest
	var waits []deleteWait // one for each request
	for i := range q.Topics {
		t := &q.Topics[i]
		rt := kmsg.NewDeleteRecordsResponseTopic()
		rt.Topic = t.Topic
		topic := img.Topic(t.Topic)
		allowed := s.may(call.Session, acl.Delete, acl.Topic, t.Topic)
		for j := range t.Partitions {
			part := &t.Partitions[j]
			rp := kmsg.NewDeleteRecordsResponseTopicPartition()
			rp.Partition = part.Partition
			rp.LowWatermark = -1
			switch {
			case !allowed:
				rp.ErrorCode = int16(protocol.TopicAuthorizationFailed)
			case topic == nil || part.Partition < 0 || int(part.Partition) >= len(topic.Partitions):
				rp.ErrorCode = int16(protocol.UnknownTopicOrPartition)
			case isInternal(t.Topic):
				rp.ErrorCode = int16(protocol.InvalidTopicException)
			default:
				id := partition.ID{Topic: topic.ID, Partition: part.Partition}
				requests = append(requests, partition.DeleteRequest{ID: id, Offset: part.Offset})
				waits = append(waits, deleteWait{topic: i, part: j})
			}
			rt.Partitions = append(rt.Partitions, rp)
		}
		resp.Topics = append(resp.Topics, rt)
	}
	if len(requests) > 0 {
		for k, result := range s.Replicas.DeleteRecordsOf(requests) {
			rp := &resp.Topics[waits[k].topic].Partitions[waits[k].part]
			rp.ErrorCode, rp.LowWatermark, waits[k].ack = int16(result.Code), result.LowWatermark, result.Ack
		}
	}
	if waits = slices.DeleteFunc(waits, func(w deleteWait) bool { return w.ack == nil }); len(waits) == 0 {
		return resp, nil
	}
	deadline := call.Received.Add(time.Duration(q.TimeoutMillis) * time.Millisecond)
	return &Pending{Wait: func(ctx context.Context) (Response, error) {
		ctx, cancel := context.WithTimeout(ctx, deadline.Sub(s.Now()))
		defer cancel()
		for _, wait := range waits {
			if code := outcomeOf(ctx, wait.ack); code != protocol.None {
				rp := &resp.Topics[wait.topic].Partitions[wait.part]
				rp.ErrorCode = int16(code)
				rp.LowWatermark = -1
			}
		}
		return resp, nil
	}}, nil
}

// deleteWait is a pending result, and the position of its partition in the response.
type deleteWait struct {
	topic, part int
	ack         partition.Ack
}
