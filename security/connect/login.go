package connect

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/net/handshake"
	"weir/protocol"
	"weir/security"
)

// Send sends a request to a broker and returns the response.
type Send = func(kmsg.Request) (kmsg.Response, error)

// MechanismError reports that a broker does not accept a SASL mechanism.
type MechanismError struct {
	Code    protocol.Code
	Offered []string // the mechanisms that the broker accepts
}

func (e *MechanismError) Error() string {
	return fmt.Sprintf("%v; the listener accepts %.200v", e.Code, e.Offered)
}

// Unwrap returns the error code.
func (e *MechanismError) Unwrap() error { return e.Code }

// RefusedError reports that a broker refused the credentials.
type RefusedError struct {
	Code    protocol.Code
	Message string // of the broker, or ""
}

func (e *RefusedError) Error() string {
	if e.Message == "" {
		return e.Code.Error()
	}
	return fmt.Sprintf("%.300s", e.Message)
}

// Unwrap returns the error code.
func (e *RefusedError) Unwrap() error { return e.Code }

// UnpreparedError reports that a client cannot begin a login, for example because it has no bearer
// token. It has sent nothing to the broker.
type UnpreparedError struct{ Err error }

func (e *UnpreparedError) Error() string { return e.Err.Error() }

// Unwrap returns the reason.
func (e *UnpreparedError) Unwrap() error { return e.Err }

// AskVersion asks a broker which version of SaslAuthenticate it supports. After a login has
// expired, a broker answers only SaslHandshake, so callers that log in again remember the version.
func AskVersion(send Send) (int16, error) {
	response, err := send(kmsg.NewPtrApiVersionsRequest())
	if err != nil {
		return 0, err
	}
	newest := kmsg.NewPtrSASLAuthenticateRequest().MaxVersion()
	for _, k := range response.(*kmsg.ApiVersionsResponse).ApiKeys {
		if k.ApiKey == int16(kmsg.SASLAuthenticate) {
			return max(0, min(k.MaxVersion, newest)), nil
		}
	}
	return 0, nil
}

// LogIn logs in at the broker with this address, for the first time or again (KIP-368). version is
// that of SaslAuthenticate. LogIn returns how long the login is valid, or 0 for without a limit.
//
// Credentials come first: if the issuer of a token is down, a connection that wanted to log in
// again stays usable until its login ends.
func LogIn(
	ctx context.Context, m security.Mechanism, address string, version int16, send Send,
) (time.Duration, error) {
	c, token, err := m.Authenticate(ctx, address)
	if err != nil {
		return 0, &UnpreparedError{err}
	}
	send = inSteps(ctx, send)
	if err := Handshake(m.Name(), send); err != nil {
		return 0, err
	}
	return Converse(c, token, version, send)
}

// inSteps makes each request a step of a handshake.
func inSteps(ctx context.Context, send Send) Send {
	return func(q kmsg.Request) (r kmsg.Response, err error) {
		err = handshake.Step(ctx, func() (err error) { r, err = send(q); return err })
		return r, err
	}
}

// Handshake tells a broker the mechanism of the login that follows. If the broker does not accept
// the mechanism, the error is a *MechanismError.
func Handshake(mechanism string, send Send) error {
	q := kmsg.NewPtrSASLHandshakeRequest()
	q.Version = 1
	q.Mechanism = mechanism
	response, err := send(q)
	if err != nil {
		return err
	}
	r := response.(*kmsg.SASLHandshakeResponse)
	if r.ErrorCode != 0 {
		return &MechanismError{protocol.Code(r.ErrorCode), r.SupportedMechanisms}
	}
	return nil
}

// maxTokens is more than any mechanism sends. Kerberos sends three tokens.
const maxTokens = 8

// errEndless reports a broker that always asks for another token.
var errEndless = errors.New("the broker did not complete the authentication")

// Converse exchanges the tokens of a login, beginning with the client's first one. If the broker
// refuses the credentials, the error is a *RefusedError.
func Converse(c security.Conversation, token []byte, version int16, send Send) (time.Duration, error) {
	var lifetimeMs int64
	done := false
	for range maxTokens {
		q := kmsg.NewPtrSASLAuthenticateRequest()
		q.Version = version
		q.SASLAuthBytes = token
		response, err := send(q)
		if err != nil {
			return 0, err
		}
		r := response.(*kmsg.SASLAuthenticateResponse)
		if r.ErrorCode != 0 {
			if observer, ok := c.(security.RejectionObserver); ok {
				observer.Rejected()
			}
			refused := &RefusedError{Code: protocol.Code(r.ErrorCode)}
			if r.ErrorMessage != nil {
				refused.Message = *r.ErrorMessage
			}
			return 0, refused
		}
		lifetimeMs = r.SessionLifetimeMillis
		token = nil
		if !done {
			if done, token, err = c.Challenge(r.SASLAuthBytes); err != nil {
				return 0, err
			}
		}
		if done && len(token) == 0 {
			return time.Duration(min(max(lifetimeMs, 0), maxLifetimeMs)) * time.Millisecond, nil
		}
	}
	return 0, errEndless
}

// maxLifetimeMs is about 35 years. A longer lifetime may not fit into a time.Duration.
const maxLifetimeMs = 1 << 40
