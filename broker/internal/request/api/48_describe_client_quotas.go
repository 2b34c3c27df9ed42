package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/security/acl"
)

// DescribeClientQuotas (48), v0-1. Answered by any broker.
//
// Versions: 1 flexible.
// Needs: DESCRIBE_CONFIGS on Cluster.
// Differs from Kafka: Entities are sorted.

// quotaCost estimates the memory for an entity or one of its quotas in the response, without names.
const quotaCost = 300

func describeClientQuotas(s *Server, c *Call, q *kmsg.DescribeClientQuotasRequest) (Response, error) {
	resp := q.ResponseKind().(*kmsg.DescribeClientQuotasResponse)
	if !s.mayCluster(c.Session, acl.DescribeConfigs) {
		resp.ErrorCode = int16(protocol.ClusterAuthorizationFailed)
		return resp, nil
	}
	resp, err := s.Image().DescribeClientQuotas(q, func(n int) error {
		return c.reserveAnswer(n * quotaCost)
	})
	if err != nil {
		return nil, err
	}
	return resp, nil
}
