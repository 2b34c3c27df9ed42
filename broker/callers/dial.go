package callers

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"weir/broker/internal/node"
	"weir/broker/internal/request/login"
	"weir/controller"
	"weir/internal/net/handshake"
	"weir/internal/sys/syserr"
	"weir/security/web"
)

const dialTimeout = 10 * time.Second

func join(host string, port int32) string { return net.JoinHostPort(host, strconv.Itoa(int(port))) }

// ownAddress returns the advertised address of a listener.
func ownAddress(n *node.Node, listener string) string {
	for _, l := range n.Listeners() {
		if l.Endpoint.Name == listener {
			return join(l.Endpoint.AdvertisedHost, l.Endpoint.AdvertisedPort)
		}
	}
	return ""
}

// Address returns where clients of the first followed listener reach the broker, which has started.
func (a *Authenticator) Address() string { return ownAddress(a.node(), a.Policy().followed[0].Name) }

// dialer returns a Dial for the advertised addresses of the caller's listener. They only identify the
// brokers, and need not be reachable from here.
func (a *Authenticator) dialer(p proof) web.Dial {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		nc, err := a.dial(ctx, p, address)
		if err != nil { // Kafka clients try another broker after this kind of error
			return nil, &net.OpError{Op: "dial", Net: network, Err: fmt.Errorf("the broker at %s: %w", address, err)}
		}
		if a.Policy().limitsAddresses {
			nc = &limitedConn{Conn: nc}
		}
		return nc, nil
	}
}

func (a *Authenticator) dial(ctx context.Context, p proof, address string) (net.Conn, error) {
	n := a.node()
	var to *controller.Broker
	for _, b := range n.Raft().Image().Brokers() {
		if e, ok := b.Endpoint(p.Listener); ok && join(e.Host, int32(e.Port)) == address && (to == nil || to.Fenced) {
			to = b
		}
	}
	if address == ownAddress(n, p.Listener) || to != nil && to.ID == n.ID() { // advertised.listeners can be altered
		if n.Context().Err() != nil {
			return nil, syserr.ErrRefused
		}
		return n.DialCaller(p.Caller)
	}
	ctx, cancel := handshake.WithTimeout(ctx, dialTimeout)
	defer cancel()
	// Without an authorizer, the address grants nothing. A direct connection then also replaces a relay
	// that fails because this broker is stopped, or its metadata is stale.
	isEquivalent := p.isRepeatable && !hasAuthorizer(n)
	switch {
	case p.isShared:
	case to == nil && !isEquivalent:
		return nil, errors.New("it is not in this broker's metadata yet")
	case to != nil:
		if nc, err := relay(ctx, n, to, p.Caller); err == nil || !isEquivalent {
			return nc, err
		}
	}
	nc, err := n.Config().Dial(ctx, "tcp", address)
	if l := n.Logins().Listener(p.Listener); err == nil && l != nil {
		return l.AsClient(p.mechanism, p.key).Secure(ctx, nc, address)
	}
	return nc, err
}

func relay(ctx context.Context, n *node.Node, to *controller.Broker, who login.Caller) (net.Conn, error) {
	e, ok := to.Endpoint(n.Logins().InterBrokerListener())
	if !ok {
		return nil, errors.New("it does not have the inter-broker listener " + n.Logins().InterBrokerListener())
	}
	nc, err := n.Logins().Brokers(n.Config().Dial)(ctx, "tcp", join(e.Host, int32(e.Port)))
	if err != nil {
		return nil, err
	}
	if err := n.Logins().OpenRelay(ctx, nc, who); err != nil {
		nc.Close()
		return nil, err
	}
	return nc, nil
}

// Provide lets the DialService of other brokers reach an HTTP server, whose URL is url(). Start must
// have been called.
func (a *Authenticator) Provide(url func() string, serve func(net.Conn, *web.Caller)) {
	node.SetServices(a.broker, func(wanted string) func(net.Conn, login.Caller) {
		if wanted != url() {
			return nil
		}
		return func(nc net.Conn, who login.Caller) {
			c := a.newCaller(proof{Caller: who})
			c.Credentials.Service = who.Via
			serve(nc, c)
		}
	})
}

// DialService returns a connection for plain HTTP as the caller, to the broker that provides a URL. It
// returns nil if no broker in service says that it does.
func (a *Authenticator) DialService(ctx context.Context, url string, who *web.Caller) net.Conn {
	n := a.node()
	var others []*controller.Broker
	for _, b := range n.Raft().Image().Brokers() {
		if b.ID != n.ID() && !b.Fenced {
			others = append(others, b)
		}
	}
	if i := slices.IndexFunc(others, func(b *controller.Broker) bool { return b.ID == a.lastProvider.Load() }); i > 0 {
		others[0], others[i] = others[i], others[0]
	}
	for _, b := range others {
		attempt, cancel := handshake.WithTimeout(ctx, dialTimeout/2)
		nc, err := relay(attempt, n, b, login.Caller{Principal: who.Principal, Address: who.Address, Service: url, Via: who.Credentials.Service})
		cancel()
		if err == nil {
			a.lastProvider.Store(b.ID)
			return nc
		}
	}
	return nil
}
