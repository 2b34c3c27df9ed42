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
	if err := c.reserveAnswer(countListed(s.Image(), q) * partitionCost); err != nil {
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

// countListed returns the most topics and partitions that the response has. An error repeats those of
// the request.
func countListed(img *controller.Image, q *kmsg.ListPartitionReassignmentsRequest) (n int) {
	for i := range q.Topics {
		n += 1 + len(q.Topics[i].Partitions)
	}
	if q.Topics != nil {
		return n
	}
	for t := range img.TopicsFrom("") {
		for _, p := range t.Partitions {
			n += min(len(p.Adding)+len(p.Removing), 1)
		}
	}
	return n
}
