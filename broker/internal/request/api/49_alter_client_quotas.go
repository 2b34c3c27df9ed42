package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/security/acl"
)

// AlterClientQuotas (49), v0-1. Answered by the controller; every broker forwards.
//
// Versions: 1 flexible.
// Needs: ALTER_CONFIGS on Cluster.
// Differs from Kafka:
//   - Internal topics that a broker creates count against no controller_mutation_rate quota. In
//     Kafka they count against that of the brokers' user.
//   - The quota request_percentage measures the time of the request's handler, without that of the
//     network threads.

func alterClientQuotas(s *Server, c *Call, q *kmsg.AlterClientQuotasRequest) (Response, error) {
	if err := c.reserveAnswer(len(q.Entries) * quotaCost); err != nil {
		return nil, err
	}
	q, err := copyRequest(q)
	if err != nil {
		return nil, err
	}
	refuse := func(code protocol.Code) Response { return quotasRefused(q, code) }
	if !s.mayCluster(c.Session, acl.AlterConfigs) {
		return refuse(protocol.ClusterAuthorizationFailed), nil
	}
	return forward(s, s.forwardTimeout(), q, refuse)
}

// quotasRefused answers each entity with the same code.
func quotasRefused(q *kmsg.AlterClientQuotasRequest, code protocol.Code) Response {
	resp := q.ResponseKind().(*kmsg.AlterClientQuotasResponse)
	resp.Entries = make([]kmsg.AlterClientQuotasResponseEntry, len(q.Entries))
	for i := range q.Entries {
		e := &resp.Entries[i]
		e.ErrorCode = int16(code)
		e.ErrorMessage = text(code.Message())
		for _, p := range q.Entries[i].Entity {
			e.Entity = append(e.Entity,
				kmsg.AlterClientQuotasResponseEntryEntity{Type: p.Type, Name: p.Name})
		}
	}
	return resp
}
