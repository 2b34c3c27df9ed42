package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// ExpireDelegationToken (40), v1-2. Answered by the controller; every broker forwards (KIP-48).
//
// Needs: a login as the token's owner or one of its renewers.
// Differs from Kafka: nothing known.

func expireDelegationToken(s *Server, c *Call, q *kmsg.ExpireDelegationTokenRequest) (Response, error) {
	resp := q.ResponseKind().(*kmsg.ExpireDelegationTokenResponse)
	refuse := func(code protocol.Code) Response {
		resp.ErrorCode = int16(code)
		resp.ExpiryTimestamp = -1
		return resp
	}
	if code := tokenProblem(c.Session); code != protocol.None {
		return refuse(code), nil
	}
	return forwardForClient(s, c, q, refuse)
}
