package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/protocol"
	"weir/security/acl"
)

// ListPartitionReassignments (46), v0. Answered by the controller; every broker forwards.
//
// Needs: DESCRIBE on Cluster.
// Differs from Kafka: nothing known.

func listPartitionReassignments(
	s *Server, c *Call, q *kmsg.ListPartitionReassignmentsRequest,
) (Response, error) {
	partitions := 0
	if q.Topics == nil {
		partitions = s.Image().NumPartitions()
	}
	for i := range q.Topics {
		partitions += 1 + len(q.Topics[i].Partitions)
	}
	if err := c.reserveAnswer(partitions * partitionCost); err != nil {
		return nil, err
	}
	if !s.mayCluster(c.Session, acl.Describe) {
		return controller.RefuseReassignmentList(q, protocol.ClusterAuthorizationFailed,
			protocol.ClusterAuthorizationFailed.Message()), nil
	}
	q, err := copyRequest(q)
	if err != nil {
		return nil, err
	}
	return s.forwardDetached(s.forwardTimeout(), q, func(code protocol.Code) Response {
		return controller.RefuseReassignmentList(q, code, "")
	}), nil
}
