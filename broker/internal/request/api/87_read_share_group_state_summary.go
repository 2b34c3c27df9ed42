package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	sharestate "weir/broker/internal/coordinator/share"
)

// ReadShareGroupStateSummary (87), v0-1. Answered by the share coordinator, for other brokers
// (KIP-932).
//
// Versions: 1 complete deliveries (KIP-1226).
// Needs: CLUSTER_ACTION on Cluster.
// Differs from Kafka: nothing known.

func readShareGroupStateSummary(
	s *Server, c *Call, q *kmsg.ReadShareGroupStateSummaryRequest,
) (Response, error) {
	type asked = kmsg.ReadShareGroupStateSummaryRequestTopicPartition
	type answered = kmsg.ReadShareGroupStateSummaryResponseTopicPartition
	resp := q.ResponseKind().(*kmsg.ReadShareGroupStateSummaryResponse)
	states := newStateRequest(q.GroupID, q.Topics, func(p asked) (int32, sharestate.Operation) {
		return p.Partition, (*sharestate.Machine).Summarize
	})
	return states.respond(s, c, resp, func(results []operationResult) {
		resp.Topics = stateTopics[kmsg.ReadShareGroupStateSummaryResponseTopic](states, results,
			func(r StateResult, summary *sharestate.Summary) answered {
				partition := answered{
					Partition:             r.Partition,
					ErrorCode:             r.ErrorCode,
					ErrorMessage:          r.ErrorMessage,
					DeliveryCompleteCount: -1,
				}
				if summary != nil {
					partition.StateEpoch = summary.StateEpoch
					partition.LeaderEpoch = summary.LeaderEpoch
					partition.StartOffset = summary.Start
					partition.DeliveryCompleteCount = summary.Complete
				}
				return partition
			})
	})
}
