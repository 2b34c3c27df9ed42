package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	sharestate "weir/broker/internal/coordinator/share"
)

// WriteShareGroupState (85), v0-1. Answered by the share coordinator, for other brokers (KIP-932).
//
// Versions: 1 complete deliveries (KIP-1226).
// Needs: CLUSTER_ACTION on Cluster.
// Differs from Kafka: nothing known.

func writeShareGroupState(s *Server, c *Call, q *kmsg.WriteShareGroupStateRequest) (Response, error) {
	type asked = kmsg.WriteShareGroupStateRequestTopicPartition
	resp := q.ResponseKind().(*kmsg.WriteShareGroupStateResponse)
	states := newStateRequest(q.GroupID, q.Topics, func(p asked) (int32, sharestate.Operation) {
		return p.Partition, sharestate.ToWrite(stateWrite(&p))
	})
	return states.respond(s, c, resp, func(results []operationResult) {
		resp.Topics = changedTopics[kmsg.WriteShareGroupStateResponseTopic](states, results)
	})
}

// stateWrite returns the operation's argument for a partition of the request.
func stateWrite(p *kmsg.WriteShareGroupStateRequestTopicPartition) *sharestate.Write {
	write := &sharestate.Write{
		StateEpoch:  p.StateEpoch,
		LeaderEpoch: p.LeaderEpoch,
		Start:       p.StartOffset,
		Complete:    p.DeliveryCompleteCount,
	}
	for _, batch := range p.StateBatches {
		write.Batches = append(write.Batches, sharestate.Batch{
			First: batch.FirstOffset,
			Last:  batch.LastOffset,
			State: batch.DeliveryState,
			Count: batch.DeliveryCount,
		})
	}
	return write
}
