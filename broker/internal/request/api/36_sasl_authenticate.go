package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// SaslAuthenticate (36), v0-2. Answered by this broker, before authentication too.
//
// Versions: 1 the client can authenticate again on the same connection (KIP-368) · 2 flexible.
// Needs: nothing.
// Differs from Kafka: The session lifetime in the response is at most 100 years.

func saslAuthenticate(_ *Server, c *Call, q *kmsg.SASLAuthenticateRequest) (Response, error) {
	resp := q.ResponseKind().(*kmsg.SASLAuthenticateResponse)
	if c.Session.Login == nil {
		resp.ErrorCode = int16(protocol.IllegalSaslState)
		resp.ErrorMessage = kmsg.StringPtr("SaslAuthenticate request received after successful " +
			"authentication")
		return resp, nil
	}
	answer, lifetimeMs, refused := c.Session.Login.Authenticate(q.SASLAuthBytes)
	if refused != nil {
		resp.ErrorCode = int16(refused.Code)
		resp.ErrorMessage = &refused.Message
		return resp, nil
	}
	resp.SASLAuthBytes = answer
	resp.SessionLifetimeMillis = lifetimeMs
	return resp, nil
}
