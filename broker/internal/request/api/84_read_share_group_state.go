package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	sharestate "weir/broker/internal/coordinator/share"
)

// ReadShareGroupState (84), v0. Answered by the share coordinator, for other brokers (KIP-932).
//
// Needs: CLUSTER_ACTION on Cluster.
// Differs from Kafka: nothing known.

func readShareGroupState(s *Server, c *Call, q *kmsg.ReadShareGroupStateRequest) (Response, error) {
	type asked = kmsg.ReadShareGroupStateRequestTopicPartition
	type answered = kmsg.ReadShareGroupStateResponseTopicPartition
	resp := q.ResponseKind().(*kmsg.ReadShareGroupStateResponse)
	states := newStateRequest(q.GroupID, q.Topics, func(p asked) (int32, sharestate.Operation) {
		return p.Partition, sharestate.ToRead(p.LeaderEpoch)
	})
	return states.respond(s, c, resp, func(results []operationResult) {
		resp.Topics = stateTopics[kmsg.ReadShareGroupStateResponseTopic](states, results,
			func(r StateResult, state *sharestate.State) answered {
				partition := answered{
					Partition:    r.Partition,
					ErrorCode:    r.ErrorCode,
					ErrorMessage: r.ErrorMessage,
				}
				if state == nil {
					return partition
				}
				partition.StateEpoch, partition.StartOffset = state.StateEpoch, state.Start
				for _, batch := range state.Batches {
					partition.StateBatches = append(partition.StateBatches,
						kmsg.ReadShareGroupStateResponseTopicPartitionStateBatch{
							FirstOffset:   batch.First,
							LastOffset:    batch.Last,
							DeliveryState: batch.State,
							DeliveryCount: batch.Count,
						})
				}
				return partition
			})
	})
}
