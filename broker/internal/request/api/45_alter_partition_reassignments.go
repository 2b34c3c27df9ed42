package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/internal/report/balance"
	"weir/protocol"
	"weir/security/acl"
)

// AlterPartitionReassignments (45), v0-1. Answered by the controller; every broker forwards.
//
// Versions: 1 whether the replication factor may change (KIP-860).
// Needs: ALTER on Cluster.
// Differs from Kafka:
//   - If a request names a partition twice, the second entry gets INVALID_REQUEST.
//   - A reassignment that replaces an earlier one never removes a replica that it asks for itself.
//   - While one replica is replaced, a partition with fewer replicas than min.insync.replicas still
//     accepts acks=all. Kafka rejects such records until the new replica is in sync.

func alterPartitionReassignments(
	s *Server, c *Call, q *kmsg.AlterPartitionAssignmentsRequest,
) (Response, error) {
	partitions := 0
	for i := range q.Topics {
		partitions += 1 + len(q.Topics[i].Partitions)
	}
	if err := c.reserveAnswer(partitions * partitionCost); err != nil {
		return nil, err
	}
	if !s.mayCluster(c.Session, acl.Alter) {
		return controller.RefuseReassignments(q, protocol.ClusterAuthorizationFailed,
			protocol.ClusterAuthorizationFailed.Message()), nil
	}
	if len(q.Topics) == 0 && !balance.IsAttached(&q.UnknownTags) {
		resp := q.ResponseKind().(*kmsg.AlterPartitionAssignmentsResponse)
		resp.ErrorMessage = new(string) // "", not null, as in Kafka
		return resp, nil                // even if the timeout has expired
	}
	q, err := copyRequest(q)
	if err != nil {
		return nil, err
	}
	return s.forwardDetached(s.timeoutOf(c, q.TimeoutMillis), q, func(code protocol.Code) Response {
		return controller.RefuseReassignments(q, code, "")
	}), nil
}
