package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/security/acl"
)

// AddRaftVoter (80), v0-1. Answered by the controller; every broker forwards.
//
// Versions: 1 an answer before the change is committed (KIP-1186).
// Needs: ALTER on Cluster.
// Differs from Kafka:
//   - The node must already follow the metadata. Its addresses are then known, and those in the
//     request are ignored.
//   - The response always waits until the change is committed.

func addRaftVoter(s *Server, c *Call, q *kmsg.AddRaftVoterRequest) (Response, error) {
	resp := q.ResponseKind().(*kmsg.AddRaftVoterResponse)
	refuse := refuseWith(resp, &resp.ErrorCode, &resp.ErrorMessage)
	if !s.mayCluster(c.Session, acl.Alter) {
		return refuse(protocol.ClusterAuthorizationFailed), nil
	}
	return forward(s, s.forwardTimeout(), q, refuse)
}
