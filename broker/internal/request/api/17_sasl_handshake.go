package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// SaslHandshake (17), v0-1. Answered by this broker, before authentication too.
//
// Versions: after v0 the client sends its tokens without a request around them, after v1 in
// SaslAuthenticate.
// Needs: nothing.
// Differs from Kafka: nothing known.

func saslHandshake(_ *Server, c *Call, q *kmsg.SASLHandshakeRequest) (Response, error) {
	resp := q.ResponseKind().(*kmsg.SASLHandshakeResponse)
	if c.Session.Login == nil {
		resp.ErrorCode = int16(protocol.IllegalSaslState)
		return resp, nil
	}
	code, mechanisms := c.Session.Login.Handshake(c.Header.Version, q.Mechanism)
	resp.ErrorCode = int16(code)
	resp.SupportedMechanisms = mechanisms
	return resp, nil
}
