package server

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/request/api"
	"weir/broker/internal/request/login"
	"weir/protocol"
	"weir/security/sasl"
)

// loginState tells which request a client may send next
// (org.apache.kafka.common.security.authenticator.SaslServerAuthenticator).
type loginState int8

const (
	wantsVersions  loginState = iota // ApiVersions or SaslHandshake
	wantsHandshake                   // SaslHandshake
	wantsToken                       // SaslAuthenticate, or a token without a request around it
	loggedIn                         // any request
)

// saslLogin is the login of a connection to a SASL listener. It implements api.Login. Only the
// goroutine that reads requests uses it.
type saslLogin struct {
	conn     *conn
	security *login.Listener
	state    loginState

	mechanism  string
	claimed    string        // the principal that the client has named, for the audit trail
	exchange   sasl.Exchange // nil: the client chose another mechanism to log in again
	tokensOnly bool          // after SaslHandshake v0, tokens are sent without SaslAuthenticate

	isRepeated     bool      // the client logs in again (KIP-368)
	firstMechanism string    // the mechanism of the first login
	expires        time.Time // when the client must have logged in again; zero for never
	lastRepeated   time.Time

	refusal error // ends the connection after the response
}

// loginError is the reason why a login failed, for the log.
type loginError struct{ reason string }

func (e *loginError) Error() string { return e.reason }

// failure returns why the login has failed, also if the client has not sent the last message
// of the exchange yet.
func (l *saslLogin) failure() error {
	if l == nil {
		return nil
	}
	if l.refusal != nil {
		return l.refusal
	}
	if e, ok := l.exchange.(interface{ Refused() string }); ok && e.Refused() != "" {
		return &loginError{l.mechanism + ": " + e.Refused()}
	}
	return nil
}

// minReauth is the shortest time between two logins on one connection, as in Kafka.
const minReauth = time.Second

// Handshake implements api.Login.
func (l *saslLogin) Handshake(version int16, mechanism string) (protocol.Code, []string) {
	if l.state == loggedIn {
		now := l.conn.srv.now()
		if l.expires.IsZero() || now.Sub(l.lastRepeated) < minReauth {
			return protocol.IllegalSaslState, nil
		}
		l.isRepeated = true
		l.lastRepeated = now
	}
	enabled := l.security.Mechanisms()
	l.exchange = l.security.Begin(mechanism)
	if l.exchange == nil {
		// The name is the client's: it may be long, or have line breaks.
		l.refusal = &loginError{fmt.Sprintf("the client requested SASL mechanism %.40q; the enabled mechanisms are %v",
			mechanism, enabled)}
		return protocol.UnsupportedSaslMechanism, enabled
	}
	if l.isRepeated && mechanism != l.firstMechanism {
		l.exchange = nil
	}
	l.state = wantsToken
	l.tokensOnly = version == 0
	l.mechanism = mechanism
	return protocol.None, enabled
}

// Authenticate implements api.Login.
func (l *saslLogin) Authenticate(token []byte) ([]byte, int64, *api.LoginRefusal) {
	if l.state == loggedIn {
		return nil, 0, &api.LoginRefusal{
			Code:    protocol.IllegalSaslState,
			Message: "SaslAuthenticate request received after successful authentication",
		}
	}
	answer, lifetimeMs, err := l.takeToken(token)
	if err == nil {
		return answer, lifetimeMs, nil
	}
	message := err.Error()
	var r *sasl.Refusal
	if errors.As(err, &r) {
		message = r.ClientMessage(l.mechanism, l.isRepeated)
	}
	l.refusal = &loginError{l.mechanism + ": " + err.Error()}
	return nil, 0, &api.LoginRefusal{Code: protocol.SaslAuthenticationFailed, Message: message}
}

// takeToken passes a token to the SASL mechanism. After the last token, the client is logged in.
func (l *saslLogin) takeToken(token []byte) (answer []byte, lifetimeMs int64, err error) {
	if l.exchange == nil {
		return nil, 0, fmt.Errorf("SASL mechanism '%s' requested by client is not supported for "+
			"re-authentication of mechanism '%s'", l.mechanism, l.firstMechanism)
	}
	if l.claimed == "" {
		l.claimed = sasl.ClaimedPrincipal(l.mechanism, token)
	}
	answer, who, err := l.exchange.Step(token)
	if err != nil || who == nil {
		return answer, 0, err
	}
	session := &l.conn.session
	principal := "User:" + who.Name
	if l.isRepeated && principal != session.Principal {
		//nolint:staticcheck // clients see this text, and it is Kafka's
		return nil, 0, fmt.Errorf("Cannot change principals during re-authentication from %s: %s",
			dotted(session.Principal), dotted(principal))
	}
	now := l.conn.srv.now()
	lifetimeMs, limited := l.security.LifetimeMs(l.mechanism, who, now.UnixMilli())
	l.expires = time.Time{}
	if limited {
		l.expires = now.Add(time.Duration(lifetimeMs) * time.Millisecond)
	}
	// After a repeated login, earlier requests may still read the session. The principal stays the
	// same.
	if !l.isRepeated {
		session.Principal, session.ByToken = principal, who.ByToken
	}
	l.state = loggedIn
	l.tokensOnly = false
	l.exchange = nil
	l.firstMechanism = l.mechanism
	return answer, lifetimeMs, nil
}

// dotted writes a principal as Kafka does in messages: User.alice.
func dotted(principal string) string { return "User." + principal[len("User:"):] }

// answerToken answers a token that came without a request around it.
func (l *saslLogin) answerToken(frame []byte) error {
	answer, _, err := l.takeToken(frame)
	if err != nil {
		l.conn.delayRefusal()
		return &loginError{l.mechanism + ": " + err.Error()}
	}
	return l.conn.respond(queuedResponse{
		encoded: append(binary.BigEndian.AppendUint32(nil, uint32(len(answer))), answer...),
		memory:  l.conn.srv.memory.emptyResponse(),
	})
}

// errExpired ends the connection of a client that did not log in again in time. Clients then
// connect anew.
var errExpired = errors.New("the client did not re-authenticate in time (connections.max.reauth.ms, or the " +
	"lifetime of its token)")

// checkOrder returns an error for a request that the client may not send now.
func (l *saslLogin) checkOrder(entry *api.Entry, now time.Time) error {
	key := kmsg.Key(entry.Key)
	allowed := false
	switch l.state {
	case loggedIn:
		if !l.expires.IsZero() && now.After(l.expires) && key != kmsg.SASLHandshake {
			return errExpired
		}
		return nil
	case wantsVersions:
		allowed = key == kmsg.ApiVersions || key == kmsg.SASLHandshake
	case wantsHandshake:
		allowed = key == kmsg.SASLHandshake
	case wantsToken:
		allowed = key == kmsg.SASLAuthenticate
	}
	if allowed {
		return nil
	}
	if key == kmsg.SASLAuthenticate || key == kmsg.SASLHandshake || key == kmsg.ApiVersions {
		return &loginError{fmt.Sprintf("the client sent an unexpected %s request during authentication",
			entry.API.Name)}
	}
	return &loginError{fmt.Sprintf("the client sent %s before authenticating: its security.protocol must "+
		"be %s", entry.API.Name, l.security.Protocol())}
}

// finishRequest handles the response to a request of the login. After a refusal, it delays the
// response, so that a client cannot try many passwords quickly.
func (l *saslLogin) finishRequest(resp api.Response) error {
	if l.refusal != nil {
		l.conn.delayRefusal()
		return l.refusal
	}
	if l.state == wantsVersions {
		if r, ok := resp.(*kmsg.ApiVersionsResponse); !ok || r.ErrorCode == 0 {
			l.state = wantsHandshake
		}
	}
	return nil
}

// delayRefusal waits for connection.failed.authentication.delay.ms.
func (c *conn) delayRefusal() {
	t := time.NewTimer(c.security.FailureDelay)
	defer t.Stop()
	select {
	case <-t.C:
	case <-c.ctx.Done():
	}
}

// refuseOutOfOrder ends the connection of a client that has sent a request at the wrong time. As in
// Kafka, if the client should have sent a token, it gets an error response first.
func (c *conn) refuseOutOfOrder(h protocol.Header, reason error) error {
	if c.login.state != wantsToken {
		return reason
	}
	resp := protocol.NewRequest(h).ResponseKind()
	switch r := resp.(type) {
	case *kmsg.SASLHandshakeResponse:
		r.ErrorCode = int16(protocol.IllegalSaslState)
	case *kmsg.ApiVersionsResponse:
		r.ErrorCode = int16(protocol.IllegalSaslState)
	default:
		return reason
	}
	c.delayRefusal()
	q := queuedResponse{
		key:         h.Key,
		version:     h.Version,
		correlation: h.CorrelationID,
		resp:        resp,
		memory:      c.srv.memory.emptyResponse(),
	}
	return errors.Join(reason, c.respond(q))
}
