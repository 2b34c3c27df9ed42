package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/protocol"
	"weir/security/acl"
)

// DescribeConfigs (32), v1-4. Answered by any broker for topics, groups and the default of all
// brokers, by this broker for itself and its loggers.
//
// Versions: 1 sources and synonyms · 3 types and documentation (KIP-569) · 4 flexible.
// Needs: DESCRIBE_CONFIGS on Topic, on Group, or on Cluster for the rest.
// Differs from Kafka:
//   - Configs are sorted by name, and their documentation is worded differently.
//   - The loggers are Weir's own: root, and one for each of its larger parts.
//   - The configs node.id and process.roles have defaults, which show among their synonyms.
//   - Resources that do not fit into one response get INVALID_REQUEST. Kafka describes a resource
//     as often as the request names it.
//   - Version 0 tells which configs have their default. Kafka 3.9 says that none has.

func describeConfigs(s *Server, call *Call, q *kmsg.DescribeConfigsRequest) (Response, error) {
	resp := q.ResponseKind().(*kmsg.DescribeConfigsResponse)
	isUnknown := func(r kmsg.DescribeConfigsRequestResource) bool {
		return !knownResource(int8(r.ResourceType))
	}
	if slices.ContainsFunc(q.Resources, isUnknown) {
		for i := range q.Resources { // one unknown type makes the whole request invalid
			r := notDescribed(&q.Resources[i], protocol.InvalidRequest,
				protocol.InvalidRequest.Message())
			resp.Resources = append(resp.Resources, r)
		}
		return resp, nil
	}
	answer := &configsAnswer{
		DescribeConfigsResponse: resp,
		d: describer{
			s:        s,
			img:      s.Image(),
			synonyms: q.IncludeSynonyms,
			docs:     q.IncludeDocumentation && q.Version >= 3,
		},
	}
	fit, err := answer.d.reserve(call, q)
	if err != nil {
		return nil, err
	}
	for i := range q.Resources {
		r := &q.Resources[i]
		if i >= fit {
			answer.refused = append(answer.refused, notDescribed(r, protocol.InvalidRequest, tooManyResources))
			continue
		}
		code, message := s.mayConfigure(call.Session, acl.DescribeConfigs, int8(r.ResourceType),
			r.ResourceName)
		if code != protocol.None {
			answer.refused = append(answer.refused, notDescribed(r, code, message))
		} else {
			answer.allowed = append(answer.allowed, r)
		}
	}
	return answer, nil
}

const tooManyResources = "The request describes more resources than fit in one response."

func knownResource(t int8) bool {
	switch t {
	case controller.TopicConfig, controller.BrokerConfig, controller.BrokerLoggerConfig,
		controller.ClientMetricsConfig, controller.GroupConfig:
		return true
	}
	return false
}

// mayConfigure authorizes an operation on the settings of a resource.
func (s *Server) mayConfigure(
	who *Session, op acl.Operation, resourceType int8, name string,
) (protocol.Code, string) {
	switch resourceType {
	case controller.TopicConfig:
		if !s.mayTopic(who, op, name) {
			return protocol.TopicAuthorizationFailed, protocol.TopicAuthorizationFailed.Message()
		}
	case controller.GroupConfig:
		if !s.may(who, op, acl.Group, name) {
			return protocol.GroupAuthorizationFailed, protocol.GroupAuthorizationFailed.Message()
		}
	default:
		if !s.mayCluster(who, op) {
			return protocol.ClusterAuthorizationFailed, protocol.ClusterAuthorizationFailed.Message()
		}
	}
	return protocol.None, ""
}
