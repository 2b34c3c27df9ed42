package callers

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"weir/broker/internal/node"
	"weir/broker/internal/request/api"
	"weir/broker/internal/request/login"
	"weir/config"
	"weir/controller"
	"weir/security"
	"weir/security/acl"
	"weir/security/connect"
	"weir/security/sasl"
	"weir/security/web"
)

// Authenticator implements web.Authenticator with the users, principal mapping and validators of a broker.
type Authenticator struct {
	started chan struct{}
	broker  node.Handle // set before started is closed
	policy  atomic.Pointer[readPolicy]
	hashing chan struct{} // one password at a time, so that wrong ones take at most one CPU

	lastProvider atomic.Int32 // the broker that DialService has reached last
}

// readPolicy is the policy with the dynamic configs of an image.
type readPolicy struct {
	*Policy
	image *controller.Image
}

// New returns an Authenticator whose callers wait until Start is called.
func New(s *config.Static) (*Authenticator, error) {
	p, err := ReadPolicy(&config.Layers{Static: s})
	if err != nil {
		return nil, err
	}
	a := &Authenticator{started: make(chan struct{}), hashing: make(chan struct{}, 1)}
	a.policy.Store(&readPolicy{Policy: p})
	return a, nil
}

// Start provides the *broker.Broker.
func (a *Authenticator) Start(b node.Handle) {
	a.broker = b
	close(a.started)
}

// node returns the broker's latest run, or nil before Start.
func (a *Authenticator) node() *node.Node {
	select {
	case <-a.started:
		return node.Of(a.broker)
	default:
		return nil
	}
}

func (a *Authenticator) await(ctx context.Context) (*node.Node, error) {
	select {
	case <-a.started:
		return a.node(), nil
	case <-ctx.Done():
		return nil, errors.New("the broker is starting")
	}
}

// Policy returns the current policy. The pointer changes only if the policy does.
func (a *Authenticator) Policy() *Policy {
	last, n := a.policy.Load(), a.node()
	if n == nil || n.Raft().Image() == last.image {
		return last.Policy
	}
	now := &readPolicy{last.Policy, n.Raft().Image()}
	layers := now.image.Layers(n.Config().Settings, n.ID())
	// Only static configs can be invalid, and New has checked them.
	if p, err := ReadPolicy(&layers); err == nil && (!slices.Equal(p.all, last.all) || p.limitsAddresses != last.limitsAddresses) {
		now.Policy = p
	}
	a.policy.Store(now)
	return now.Policy
}

// Methods implements web.Authenticator.
func (a *Authenticator) Methods() web.Methods { return a.Policy().Methods }

// proof is how a listener has accepted a caller.
type proof struct {
	login.Caller
	expires   time.Time
	mechanism security.Mechanism // nil without SASL
	key       *tls.Certificate   // nil unless it was uploaded
	// isRepeatable is set if the mechanism and the key are enough to authenticate to another broker.
	isRepeatable bool
	isShared     bool // the connections have the broker's address
}

// Authenticate implements web.Authenticator. A password or token takes precedence over a certificate.
// Credentials of a kind that no listener asks for are ignored.
func (a *Authenticator) Authenticate(ctx context.Context, c web.Credentials) (*web.Caller, error) {
	n, err := a.await(ctx)
	if err != nil {
		return nil, err
	}
	policy, stored := a.Policy(), storedKeys(n, c.User)
	rules := policy.rulesFor(c.Address)
	bySASL := func(r rule) bool { return r.hasSASL() && (c.HasPassword() || c.Token != "") }
	byCertificate := func(r rule) bool {
		return len(c.Certificates) > 0 && (r.Certificate || c.Verified && r.Protocol == config.SSL)
	}
	applies := func(r rule) bool { return r.Anonymous }
	if slices.ContainsFunc(rules, bySASL) {
		applies = bySASL
	} else if slices.ContainsFunc(rules, byCertificate) {
		applies = byCertificate
	} else {
		c.Certificates = nil
	}
	var failures []error
	for _, r := range rules {
		if !applies(r) {
			continue
		}
		p, err := a.check(ctx, n.Logins().Listener(r.Name), r, c)
		if err == nil {
			who := a.newCaller(p)
			who.IsStale = func() bool { return a.Policy() != policy || storedKeys(a.node(), c.User) != stored }
			return who, nil
		}
		failures = append(failures, fmt.Errorf("listener %s: %w", r.Name, err))
	}
	switch err := errors.Join(failures...); {
	case err != nil && (errors.Is(err, sasl.ErrUnavailable) || ctx.Err() != nil):
		return nil, sasl.ErrUnavailable
	case err != nil:
		return nil, policy.Reject(err.Error())
	case c.HasPassword() || c.Token != "":
		return nil, policy.Reject(errNoCertificate.Error())
	}
	return nil, policy.Reject("")
}

// storedKeys returns a value that changes with a user's SCRAM credentials.
func storedKeys(n *node.Node, user string) (keys [2]string) {
	for i := range keys {
		if c, ok := n.Raft().Image().SCRAMCredential(user, int8(i+1)); ok {
			keys[i] = string(c.StoredKey)
		}
	}
	return keys
}

var errNoCertificate = errors.New("the client presented no certificate, but ssl.client.auth=required")

// check applies the rule of one listener. l is nil for PLAINTEXT.
func (a *Authenticator) check(ctx context.Context, l *login.Listener, r rule, c web.Credentials) (p proof, err error) {
	p = proof{Caller: login.Caller{Listener: r.Name, Principal: web.Anonymous, Address: c.Address, Via: c.Service}, isRepeatable: true}
	if r.NeedsCertificate || !r.hasSASL() && len(c.Certificates) > 0 {
		if len(c.Certificates) == 0 {
			return p, errNoCertificate
		}
		if !c.Verified {
			if err := l.CheckCertificate(c.Certificates); err != nil {
				return p, err
			}
		}
		p.expires = c.Certificates[0].NotAfter
		if p.isRepeatable = c.Key != nil; p.isRepeatable {
			p.key = &tls.Certificate{PrivateKey: c.Key}
			for _, certificate := range c.Certificates {
				p.key.Certificate = append(p.key.Certificate, certificate.Raw)
			}
		}
		if !r.hasSASL() {
			p.Principal, err = l.Principal(c.Certificates)
		}
	}
	if !r.hasSASL() {
		return p, err
	}
	var who *sasl.Identity
	if who, p.mechanism, err = a.checkSASL(ctx, l, c); err != nil {
		return p, err
	}
	p.Principal = "User:" + who.Name
	if who.ExpiresMs > 0 {
		p.expires = time.UnixMilli(who.ExpiresMs)
	}
	return p, nil
}

func (a *Authenticator) checkSASL(ctx context.Context, l *login.Listener, c web.Credentials) (*sasl.Identity, security.Mechanism, error) {
	if c.Token != "" {
		// Anybody can write such a token, so this listener is not as strict as the others.
		if l.AcceptsUnsignedTokens() && len(a.Policy().Listeners()) > 1 {
			return nil, nil, errors.New("unsigned tokens count only if " + ListenerNames + " has just this listener")
		}
		who, err := l.Authenticate(ctx, connect.Token(c.Token))
		return who, connect.Token(c.Token), err
	}
	select {
	case a.hashing <- struct{}{}:
		defer func() { <-a.hashing }()
		return l.FindPassword(ctx, c.User, c.Password)
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
}

func (a *Authenticator) newCaller(p proof) *web.Caller {
	who := &web.Caller{
		Principal: p.Principal, Address: p.Address, User: p.Principal, Expires: p.expires,
		ID:        p.Listener + " " + p.Address + " " + p.Principal,
		Bootstrap: ownAddress(a.node(), p.Listener), Dial: a.dialer(p),
	}
	if hasAuthorizer(a.node()) {
		session := &api.Session{ListenerName: p.Listener, Principal: p.Principal, RemoteHost: p.Address}
		who.Allows = func(op acl.Operation, kind acl.Resource, name string) bool {
			return a.node().Authorizer().Authorize(session, op, kind, name)
		}
	} else if policy := a.Policy(); p.Principal == web.Anonymous && policy.Anonymous && policy.limitsAddresses {
		// Otherwise a visit to the console would lock out the Kafka clients on the visitor's machine.
		p.Address, p.isShared = boundHost(a.node(), p.Listener), true
		who.ID, who.Dial = p.Listener, a.dialer(p)
	} else if p.Principal == web.Anonymous && p.Address != unknownAddress {
		p.Address = unknownAddress
		who.Unaddressed = a.newCaller(p)
	}
	return who
}

const unknownAddress = "0.0.0.0"

func hasAuthorizer(n *node.Node) bool {
	_, none := n.Authorizer().(api.AllowAll)
	return !none
}

// Waived returns the Authenticator of a service whose configs disable authentication. Its callers are
// anonymous, unless they have a valid certificate. The authorizer still applies.
func (a *Authenticator) Waived() web.Authenticator { return waived{a} }

type waived struct{ *Authenticator }

func (waived) Methods() web.Methods { return web.Methods{Anonymous: true} }

func (w waived) Authenticate(ctx context.Context, c web.Credentials) (*web.Caller, error) {
	c.User, c.Password, c.Token = "", "", ""
	if who, err := w.Authenticator.Authenticate(ctx, c); !web.IsRejection(err) {
		return who, err
	}
	r := slices.MinFunc(w.Policy().all, func(a, b rule) int { return a.factors - b.factors })
	anonymous := login.Caller{Listener: r.Name, Principal: web.Anonymous, Address: c.Address, Via: c.Service}
	return w.newCaller(proof{Caller: anonymous, isRepeatable: r.Anonymous}), nil
}
