package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/security/acl"
)

// CreateDelegationToken (38), v1-3. Answered by the controller; every broker forwards (KIP-48).
//
// Needs: a login; CREATE_TOKENS on User for a token of another owner.
// Differs from Kafka: nothing known.

func createDelegationToken(s *Server, c *Call, q *kmsg.CreateDelegationTokenRequest) (Response, error) {
	resp := q.ResponseKind().(*kmsg.CreateDelegationTokenResponse)
	owner := c.Session.User()
	if q.OwnerPrincipalName != nil && *q.OwnerPrincipalName != "" {
		owner = string([]byte(*q.OwnerPrincipalName)) // the request's memory is used again
	}
	resp.PrincipalType = "User"
	resp.PrincipalName = owner
	resp.TokenRequesterPrincipalType = "User"
	resp.TokenRequesterPrincipalName = c.Session.User()
	refuse := func(code protocol.Code) Response {
		resp.ErrorCode = int16(code)
		resp.IssueTimestamp = -1
		resp.ExpiryTimestamp = -1
		resp.MaxTimestamp = -1
		return resp
	}
	if code := tokenProblem(c.Session); code != protocol.None {
		return refuse(code), nil
	}
	if owner != c.Session.User() && !s.may(c.Session, acl.CreateTokens, acl.User,
		"User:"+owner) {
		return refuse(protocol.DelegationTokenAuthorizationFailed), nil
	}
	return forwardForClient(s, c, q, refuse)
}
