package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	sharestate "weir/broker/internal/coordinator/share"
)

// InitializeShareGroupState (83), v0. Answered by the share coordinator, for other brokers
// (KIP-932).
//
// Needs: CLUSTER_ACTION on Cluster.
// Differs from Kafka: nothing known.

func initializeShareGroupState(
	s *Server, c *Call, q *kmsg.InitializeShareGroupStateRequest,
) (Response, error) {
	type asked = kmsg.InitializeShareGroupStateRequestTopicPartition
	resp := q.ResponseKind().(*kmsg.InitializeShareGroupStateResponse)
	states := newStateRequest(q.GroupID, q.Topics, func(p asked) (int32, sharestate.Operation) {
		return p.Partition, sharestate.ToInitialize(p.StateEpoch, p.StartOffset)
	})
	return states.respond(s, c, resp, func(results []operationResult) {
		resp.Topics = changedTopics[kmsg.InitializeShareGroupStateResponseTopic](states, results)
	})
}
