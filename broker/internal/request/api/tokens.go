package api

import (
	"slices"

	"weir/controller"
	"weir/protocol"
	"weir/security/acl"
)

// anonymous is the principal of clients that are not authenticated.
const anonymous = "User:ANONYMOUS"

// The security protocols of Session.SecurityProtocol.
const (
	plaintext int16 = 0
	ssl       int16 = 1
)

// tokenProblem returns an error if a client may not manage delegation tokens. The client must have
// logged in without a token, on a connection that does not reveal the secret of the new token.
func tokenProblem(who *Session) protocol.Code {
	if who.ByToken || who.SecurityProtocol == plaintext ||
		who.SecurityProtocol == ssl && who.Principal == anonymous {
		return protocol.DelegationTokenRequestNotAllowed
	}
	return protocol.None
}

// mayDescribeToken reports whether a client may see a token.
func (s *Server) mayDescribeToken(who *Session, t *controller.DelegationToken) bool {
	return concernsToken(t, who.Principal) ||
		s.allows(who, acl.Describe, acl.DelegationToken, t.ID) ||
		s.allows(who, acl.DescribeTokens, acl.User, t.Owner)
}

// concernsToken reports whether a principal owns a token, requested it for its owner or may renew
// it.
func concernsToken(t *controller.DelegationToken, principal string) bool {
	return t.Owner == principal || t.Requester == principal || slices.Contains(t.Renewers, principal)
}
