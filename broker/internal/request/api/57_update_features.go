package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/security/acl"
)

// UpdateFeatures (57), v0-2. Answered by the controller; every broker forwards.
//
// Versions: 0 flexible · 1 kind of update, validation only · 2 one error for all.
// Needs: ALTER on Cluster.
// Differs from Kafka:
//   - The levels of metadata.version and kraft.version cannot be lowered.
//   - When a cluster with a single node starts with a newer binary, it raises the features that the
//     old binary did not support.

func updateFeatures(s *Server, c *Call, q *kmsg.UpdateFeaturesRequest) (Response, error) {
	resp := q.ResponseKind().(*kmsg.UpdateFeaturesResponse)
	refuse := refuseWith(resp, &resp.ErrorCode, &resp.ErrorMessage)
	if !s.mayCluster(c.Session, acl.Alter) {
		return refuse(protocol.ClusterAuthorizationFailed), nil
	}
	return forward(s, s.forwardTimeout(), q, refuse)
}
