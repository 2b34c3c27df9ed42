package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	sharestate "weir/broker/internal/coordinator/share"
)

// DeleteShareGroupState (86), v0. Answered by the share coordinator, for other brokers (KIP-932).
//
// Needs: CLUSTER_ACTION on Cluster.
// Differs from Kafka: nothing known.

func deleteShareGroupState(s *Server, c *Call, q *kmsg.DeleteShareGroupStateRequest) (Response, error) {
	type asked = kmsg.DeleteShareGroupStateRequestTopicPartition
	resp := q.ResponseKind().(*kmsg.DeleteShareGroupStateResponse)
	states := newStateRequest(q.GroupID, q.Topics, func(p asked) (int32, sharestate.Operation) {
		return p.Partition, (*sharestate.Machine).Delete
	})
	return states.respond(s, c, resp, func(results []operationResult) {
		resp.Topics = changedTopics[kmsg.DeleteShareGroupStateResponseTopic](states, results)
	})
}
