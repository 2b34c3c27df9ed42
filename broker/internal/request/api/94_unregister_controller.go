package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/security/acl"
)

// UnregisterController (94), v0. Answered by the controller; every broker forwards.
//
// Needs: ALTER on Cluster.
// Differs from Kafka: A node that is not a registered broker is replaced as a voter as with
// UnregisterBroker, and leaves the metadata quorum when its process has ended.

func unregisterController(s *Server, c *Call, q *kmsg.UnregisterControllerRequest) (Response, error) {
	resp := q.ResponseKind().(*kmsg.UnregisterControllerResponse)
	refuse := refuseWith(resp, &resp.ErrorCode, &resp.ErrorMessage)
	if !s.mayCluster(c.Session, acl.Alter) {
		return refuse(protocol.ClusterAuthorizationFailed), nil
	}
	return forward(s, s.forwardTimeout(), q, refuse)
}
