package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/tagged"
	"weir/protocol"
	"weir/security/acl"
)

// DescribeCluster (60), v0-2. Answered by any broker; on a controller listener by any controller.
//
// Versions: 1 brokers or controllers (KIP-919) · 2 fenced brokers (KIP-1073).
// Needs: DESCRIBE on Cluster for the operations on it; on a controller listener ALTER on Cluster.
// With protocol.MirrorTag, which reveals branch.follow, also DESCRIBE_CONFIGS on Cluster.
// Differs from Kafka: On a controller listener, the response lists the voters. Each of
// them accepts requests for the active controller.

// The endpoint types of KIP-919.
const (
	brokerEndpoint     = 1
	controllerEndpoint = 2
)

func describeCluster(s *Server, c *Call, q *kmsg.DescribeClusterRequest) (Response, error) {
	resp := q.ResponseKind().(*kmsg.DescribeClusterResponse)
	resp.ControllerID = -1
	resp.ClusterAuthorizedOperations = unknownOperations
	resp.EndpointType = brokerEndpoint
	here := int8(brokerEndpoint)
	asked := q.EndpointType
	if c.Session.OnController {
		here = controllerEndpoint
		if !s.mayCluster(c.Session, acl.Alter) {
			resp.ErrorCode = int16(protocol.ClusterAuthorizationFailed)
			resp.ErrorMessage = text(protocol.ClusterAuthorizationFailed.Message())
			return resp, nil
		}
	}
	if q.Version == 0 {
		asked = brokerEndpoint // the default of the field
	}
	if code, message := endpointProblem(here, asked); code != protocol.None {
		if q.Version == 0 {
			code = protocol.InvalidRequest
		}
		resp.ErrorCode = int16(code)
		resp.ErrorMessage = text(message)
		return resp, nil
	}
	if q.IncludeClusterAuthorizedOperations {
		resp.ClusterAuthorizedOperations = 0
		if s.allows(c.Session, acl.Describe, acl.Cluster, acl.ClusterName) {
			resp.ClusterAuthorizedOperations = s.authorizedOperations(c.Session, acl.Cluster,
				acl.ClusterName)
		}
	}
	resp.ClusterID = s.ClusterID
	resp.EndpointType = here
	if here == controllerEndpoint {
		listener := c.Session.ListenerName
		return respondLater(s.Log, func() Response {
			s.describeControllers(resp, listener)
			return resp
		}), nil
	}
	if s.Source != nil && tagged.Has(&q.UnknownTags, protocol.MirrorTag) {
		s.describeMirror(c.Session, resp)
	}
	if tagged.Has(&q.UnknownTags, protocol.RecoveryTag) {
		tagged.SetJSON(&resp.UnknownTags, protocol.RecoveryTag, s.Image().LastRecovery())
	}
	if tagged.Has(&q.UnknownTags, protocol.RegistryTag) {
		report := s.Registry
		report.Broker, report.IsUnused = s.NodeID, report.Topic != "" && s.Image().Topic(report.Topic) == nil
		report.HighestRemovedID = s.Image().HighestRemovedSchemaID()
		tagged.SetJSON(&resp.UnknownTags, protocol.RegistryTag, report)
	}
	known := s.listedNodes(s.Image(), c.Session.ListenerName, q.IncludeFencedBrokers)
	for _, n := range known {
		b := kmsg.NewDescribeClusterResponseBroker()
		b.NodeID = n.ID
		b.Host = n.host
		b.Port = n.port
		b.Rack = text(n.Rack)
		b.IsFenced = n.Fenced
		resp.Brokers = append(resp.Brokers, b)
	}
	resp.ControllerID = s.controllerID(known)
	return resp, nil
}

// describeControllers lists the controllers. Clients send requests for the active controller to
// ControllerID, and wait while that node is not in the list.
func (s *Server) describeControllers(resp *kmsg.DescribeClusterResponse, listener string) {
	leader := s.LeaderID()
	for _, n := range s.Controllers(context.Background(), listener) {
		b := kmsg.NewDescribeClusterResponseBroker()
		b.NodeID = n.ID
		b.Host = n.Host
		b.Port = n.Port
		resp.Brokers = append(resp.Brokers, b)
		if n.ID == leader || n.ID == s.NodeID && resp.ControllerID < 0 {
			resp.ControllerID = n.ID
		}
	}
}

func endpointProblem(here, asked int8) (protocol.Code, string) {
	names := map[int8]string{brokerEndpoint: "BROKER", controllerEndpoint: "CONTROLLER"}
	switch {
	case names[asked] == "":
		return protocol.UnsupportedEndpointType, fmt.Sprintf("Unsupported endpoint type %d", asked)
	case asked != here:
		return protocol.MismatchedEndpointType, fmt.Sprintf("The request was sent to an endpoint "+
			"of type %s, but we wanted an endpoint of type %s", names[here], names[asked])
	}
	return protocol.None, ""
}
