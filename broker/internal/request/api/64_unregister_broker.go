package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/security/acl"
)

// UnregisterBroker (64), v0. Answered by the controller; every broker forwards.
//
// Needs: ALTER on Cluster.
// Differs from Kafka:
//   - A voter that is not in controller.quorum.voters is first replaced as voter and
//     controller. The response is INVALID_REQUEST if that would leave no live majority.
//   - A node whose process does not respond also leaves the metadata quorum, unless it is a voter.
//   - The request also removes such a node if it was never registered as a broker. Kafka returns
//     BROKER_ID_NOT_REGISTERED.

func unregisterBroker(s *Server, c *Call, q *kmsg.UnregisterBrokerRequest) (Response, error) {
	resp := q.ResponseKind().(*kmsg.UnregisterBrokerResponse)
	refuse := refuseWith(resp, &resp.ErrorCode, &resp.ErrorMessage)
	if !s.mayCluster(c.Session, acl.Alter) {
		return refuse(protocol.ClusterAuthorizationFailed), nil
	}
	return forward(s, s.forwardTimeout(), q, refuse)
}
