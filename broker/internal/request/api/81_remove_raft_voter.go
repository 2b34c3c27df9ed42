package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/security/acl"
)

// RemoveRaftVoter (81), v0. Answered by the controller; every broker forwards.
//
// Needs: ALTER on Cluster.
// Differs from Kafka: A removed voter continues to follow the metadata. The response is
// INVALID_REQUEST if the other voters have no live majority.

func removeRaftVoter(s *Server, c *Call, q *kmsg.RemoveRaftVoterRequest) (Response, error) {
	resp := q.ResponseKind().(*kmsg.RemoveRaftVoterResponse)
	refuse := refuseWith(resp, &resp.ErrorCode, &resp.ErrorMessage)
	if !s.mayCluster(c.Session, acl.Alter) {
		return refuse(protocol.ClusterAuthorizationFailed), nil
	}
	return forward(s, s.forwardTimeout(), q, refuse)
}
