package proxy

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
	"weir/security"
	"weir/security/sasl"
)

const (
	// The largest login request of an unauthenticated client, as in Kafka.
	maxLoginBytes = 512 << 10
	// The delay before a failed login is answered, as in Kafka.
	failedLoginDelay = 100 * time.Millisecond
)

// errLogin reports that authentication failed. The client has received an error response or lost
// its session.
var errLogin = errors.New("not authenticated")

// SASL configures how a virtual cluster authenticates its clients.
type SASL struct {
	// Users log in with passwords. It may be nil if there are other mechanisms.
	Users *security.Users
	// Mechanisms are further mechanisms by name, such as OAUTHBEARER. Each function begins a login.
	// They take precedence over Users.
	Mechanisms map[string]func() sasl.Exchange
	// Session is the time after which a client must authenticate again (KIP-368); 0 means
	// never.
	Session time.Duration
}

// clientLogin is the SASL state of a connection whose client authenticates at the proxy. Only the
// request goroutine uses it.
type clientLogin struct {
	mechanism  string
	claimed    string    // the principal that the client has named
	isAudited  bool      // the failure of the ongoing login is in the audit trail
	ongoing    login     // nil if no login is in progress
	user       string    // empty until the client has authenticated
	sessionEnd time.Time // the end of the session; zero means never
}

// terminatesSASL reports whether the proxy handles SASL requests itself instead of forwarding them:
// it either authenticates clients, or authenticates to the brokers in their place.
func (v *Cluster) terminatesSASL() bool { return v.SASL != nil || v.upstreamLogin() != nil }

// checkLogin returns an error if the client has to authenticate before it may send this request.
func (c *conn) checkLogin(h protocol.Header, size int) error {
	login := &c.login
	if c.cluster.config().SASL == nil {
		return nil
	}
	api, _ := protocol.Lookup(h.Key)
	authenticated := login.user != ""
	switch {
	case filter.Begins(h.Key) && (authenticated || size <= maxLoginBytes):
		return nil
	case filter.Begins(h.Key):
		return fmt.Errorf("%w: %s of %d bytes from a client that is not authenticated",
			protocol.ErrMalformed, api.Name, size)
	case !authenticated:
		return fmt.Errorf("%w: %s from a client that is not authenticated",
			protocol.ErrMalformed, api.Name)
	case !login.sessionEnd.IsZero() && c.proxy.cfg.Now().After(login.sessionEnd):
		err := fmt.Errorf("%w: the session of user %q has expired without re-authentication",
			errLogin, login.user)
		c.auditFailure(err)
		return err
	}
	return nil
}

// noteAuthentication notes whether a request is part of an authentication. Any other request shows
// that it is complete, also if the proxy cannot read the mechanism.
func (c *conn) noteAuthentication(key int16) {
	switch {
	case key == int16(kmsg.SASLAuthenticate):
	case key == int16(kmsg.SASLHandshake), c.login.user == "" && c.cluster.config().SASL != nil:
		c.isAuthenticating.Store(true)
	case c.isAuthenticating.Load():
		c.isAuthenticating.Store(false)
	}
}

// handleSASL answers SASL requests. The response is nil for all other requests. If handleSASL
// returns an error, the connection is closed after the response, or without one.
func (c *conn) handleSASL(req kmsg.Request) (kmsg.Response, error) {
	if !c.cluster.config().terminatesSASL() {
		return nil, nil
	}
	switch r := req.(type) {
	case *kmsg.SASLHandshakeRequest:
		return c.startLogin(r)
	case *kmsg.SASLAuthenticateRequest:
		return c.continueLogin(r)
	}
	return nil, nil
}

// startLogin answers SaslHandshake, which begins a login. A client may log in again on the same
// connection.
func (c *conn) startLogin(r *kmsg.SASLHandshakeRequest) (kmsg.Response, error) {
	resp := r.ResponseKind().(*kmsg.SASLHandshakeResponse)
	config := c.cluster.config().SASL
	switch {
	case config == nil: // as Kafka does on a listener without SASL
		resp.ErrorCode = int16(protocol.IllegalSaslState)
		return resp, nil
	case r.Version == 0:
		resp.ErrorCode = int16(protocol.UnsupportedVersion)
		return resp, fmt.Errorf("%w: SaslHandshake v0 is not supported; use version 1", errLogin)
	}
	resp.SupportedMechanisms = config.names()
	c.login.claimed, c.login.isAudited = "", false
	c.login.mechanism = r.Mechanism
	c.login.ongoing = config.begin(r.Mechanism)
	if c.login.ongoing == nil {
		resp.ErrorCode = int16(protocol.UnsupportedSaslMechanism)
		return resp, fmt.Errorf("%w: SASL mechanism %.40q is not enabled", errLogin, r.Mechanism)
	}
	return resp, nil
}

// continueLogin answers SaslAuthenticate, one step of a login.
func (c *conn) continueLogin(r *kmsg.SASLAuthenticateRequest) (kmsg.Response, error) {
	resp := r.ResponseKind().(*kmsg.SASLAuthenticateResponse)
	config := c.cluster.config().SASL
	login := &c.login
	if config == nil || login.ongoing == nil {
		resp.ErrorCode = int16(protocol.IllegalSaslState)
		resp.ErrorMessage = kmsg.StringPtr("SaslAuthenticate does not follow a SaslHandshake.")
		return resp, nil
	}
	if login.claimed == "" {
		login.claimed = sasl.ClaimedPrincipal(login.mechanism, r.SASLAuthBytes)
	}
	answer, err := login.ongoing.Step(r.SASLAuthBytes)
	if errors.Is(err, sasl.ErrUnavailable) {
		return nil, fmt.Errorf("%w: %w", errLogin, err)
	}
	user := login.ongoing.User() // empty until the last step
	expires := login.ongoing.Expires()
	if e, ok := login.ongoing.(*exchange); ok && e.refused() != "" && !login.isAudited {
		c.auditFailure(errors.New("rejected a client's bearer token: " + e.refused()))
		login.isAudited = true
	}
	if err == nil && user != "" && login.user != "" && user != login.user {
		err = fmt.Errorf("user %q cannot re-authenticate as %q", login.user, user)
	}
	if err != nil {
		login.ongoing = nil
		select {
		case <-time.After(failedLoginDelay):
		case <-c.ctx.Done():
		}
		resp.ErrorCode = int16(protocol.SaslAuthenticationFailed)
		resp.ErrorMessage = kmsg.StringPtr(login.explain(err))
		return resp, fmt.Errorf("%w: %s: %w", errLogin, login.mechanism, err)
	}
	resp.SASLAuthBytes = answer
	if user == "" {
		return resp, nil
	}
	c.client.Identify(filter.Identity{
		User: user, LoginName: login.ongoing.LoginName(), Groups: login.ongoing.Groups(),
		HasUnknownGroups: login.ongoing.HasUnknownGroups(), PossibleGroups: login.ongoing.PossibleGroups(),
	})
	login.user = user
	c.isAuthenticating.Store(false)
	login.ongoing = nil
	login.sessionEnd = expires
	now := c.proxy.cfg.Now()
	if end := now.Add(config.Session); config.Session > 0 && (expires.IsZero() || end.Before(expires)) {
		login.sessionEnd = end
	}
	if !login.sessionEnd.IsZero() {
		resp.SessionLifetimeMillis = max(1, login.sessionEnd.Sub(now).Milliseconds())
	}
	return resp, nil
}
