package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/protocol"
	"weir/security/acl"
)

// ElectLeaders (43), v0-2. Answered by the controller; every broker forwards.
//
// Versions: 1 election type, a code for all (KIP-460) · 2 flexible.
// Needs: ALTER on Cluster.
// Differs from Kafka:
//   - A partition whose replicas were all on replaced disks stays offline until those are given up (lost.data.policy), or until
//     a request for an unclean election. Kafka creates empty replicas by itself.

func electLeaders(s *Server, c *Call, q *kmsg.ElectLeadersRequest) (Response, error) {
	partitions := 0
	for i := range q.Topics {
		partitions += 1 + len(q.Topics[i].Partitions)
	}
	if err := c.reserveAnswer(partitions * partitionCost); err != nil {
		return nil, err
	}
	if !s.mayCluster(c.Session, acl.Alter) {
		return controller.RefuseElections(q, protocol.ClusterAuthorizationFailed,
			protocol.ClusterAuthorizationFailed.Message()), nil
	}
	if q.Topics != nil && len(q.Topics) == 0 {
		return q.ResponseKind(), nil // even if the timeout has expired
	}
	q, err := copyRequest(q)
	if err != nil {
		return nil, err
	}
	return s.forwardDetached(s.timeoutOf(c, q.TimeoutMillis), q, func(code protocol.Code) Response {
		return controller.RefuseElections(q, code, "")
	}), nil
}
