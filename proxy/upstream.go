package proxy

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/net/handshake"
	"weir/internal/net/socket"
	"weir/protocol"
	"weir/protocol/response"
	"weir/security"
	"weir/security/connect"
)

// upstreamConn is a connection to a broker. If SASL is configured, the proxy has authenticated on
// it.
type upstreamConn struct {
	net.Conn
	cluster    *cluster  // logs rejections; may be nil
	addr       string    // host:port that the broker advertises
	renewLogin time.Time // when to authenticate again (KIP-368); zero means never

	isGuess bool // addr was not known to be that of the client's broker

	versionKnown bool  // authVersion is set
	authVersion  int16 // of SaslAuthenticate

	release func() // returns the leases; nil for a connection of the proxy itself
}

// Close implements net.Conn.
func (u *upstreamConn) Close() error {
	if u.release != nil {
		defer u.release()
	}
	return u.Conn.Close()
}

// dialWith connects to an address: through another proxy, with TLS and with SASL, as configured.
func (c *cluster) dialWith(ctx context.Context, config *Cluster, addr string) (*upstreamConn, error) {
	ctx, cancel := handshake.WithTimeout(ctx, c.proxy.cfg.DialTimeout)
	defer cancel()
	first, _ := config.dialAddress(addr)
	if config.Via != nil {
		first = config.Via.Host
	}
	var nc net.Conn
	err := handshake.Step(ctx, func() (err error) { nc, err = c.proxy.cfg.Dial(ctx, "tcp", first); return err })
	if err != nil {
		return nil, err
	}
	socket.Plain(nc)
	stop := context.AfterFunc(ctx, func() { nc.Close() })
	upstream, err := c.prepareUpstream(ctx, config, nc, addr)
	if !stop() && err == nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		nc.Close()
		return nil, err
	}
	return upstream, nil
}

// prepareUpstream does on a new connection what precedes the first request of a client.
func (c *cluster) prepareUpstream(
	ctx context.Context, config *Cluster, nc net.Conn, addr string,
) (*upstreamConn, error) {
	if c.proxy.endsAtOwnListener(nc) {
		return nil, fmt.Errorf("upstream address %s belongs to this proxy; connecting would create a loop", addr)
	}
	to, serverName := config.dialAddress(addr)
	if config.Via != nil {
		if err := connectThroughProxy(ctx, nc, config.Via, to); err != nil {
			return nil, fmt.Errorf("connect to %s through proxy %s: %w", to, config.Via.Host, err)
		}
	}
	upstream := &upstreamConn{Conn: nc, cluster: c, addr: addr}
	if config.UpstreamTLS != nil {
		secured, err := config.upstreamTLS(addr, serverName)
		if err != nil {
			return nil, err
		}
		tc := tls.Client(nc, secured)
		if err := handshake.Step(ctx, func() error { return tc.HandshakeContext(ctx) }); err != nil {
			return nil, fmt.Errorf("TLS with %s: %w", addr, err)
		}
		upstream.Conn = tc
	}
	if credentials := config.upstreamLogin(); credentials != nil {
		err := upstream.authenticate(ctx, credentials, c.proxy.cfg.Now, upstream.roundTrip)
		if err != nil {
			return nil, fmt.Errorf("SASL with %s: %w", addr, err)
		}
	}
	return upstream, nil
}

// roundTripper sends a request of the proxy itself to a broker and returns the response.
type roundTripper = connect.Send

// roundTrip is the roundTripper for a connection that no other goroutine reads.
func (u *upstreamConn) roundTrip(req kmsg.Request) (kmsg.Response, error) {
	frame, err := encodeOwnRequest(req, 0)
	if err != nil {
		return nil, err
	}
	if _, err := u.Write(frame); err != nil {
		return nil, err
	}
	resp, err := response.Read(u, req, 0, response.MaxEarlySize)
	return resp, unexpectedEOF(err)
}

// encodeOwnRequest encodes a request of the proxy itself as a frame.
func encodeOwnRequest(req kmsg.Request, correlation int32) ([]byte, error) {
	format := kmsg.NewRequestFormatter(kmsg.FormatterClientID("weir-proxy"))
	return protocol.AppendRequest(nil, format, req, correlation)
}

// encodeAskedRequest is like encodeOwnRequest. A heartbeat is sent on behalf of the client, and keeps
// its client id, which the group shows. Only the request goroutine may send one.
func (c *conn) encodeAskedRequest(req kmsg.Request, correlation int32) ([]byte, error) {
	if !isHeartbeat(req.Key()) {
		return encodeOwnRequest(req, correlation)
	}
	format := kmsg.NewRequestFormatter(kmsg.FormatterClientID(c.clientID))
	return protocol.AppendRequest(nil, format, req, correlation)
}

// isHeartbeat reports whether responses with an API key assign topics by their ids.
func isHeartbeat(key int16) bool {
	return key == int16(kmsg.ConsumerGroupHeartbeat) || key == int16(kmsg.ShareGroupHeartbeat)
}

// mustRenewLogin reports whether the proxy must authenticate again.
func (u *upstreamConn) mustRenewLogin(now func() time.Time) bool {
	return !u.renewLogin.IsZero() && !now().Before(u.renewLogin)
}

// authenticate authenticates the proxy to the broker, for the first time or again.
func (u *upstreamConn) authenticate(
	ctx context.Context, credentials security.Mechanism, now func() time.Time, roundTrip roundTripper,
) error {
	if err := u.findAuthVersion(roundTrip); err != nil {
		return err
	}
	lifetime, err := connect.LogIn(ctx, credentials, u.addr, u.authVersion, roundTrip)
	if refused, ok := errors.AsType[*connect.RefusedError](err); ok && u.cluster != nil {
		u.cluster.warnLimited("rejected", "a broker rejected the proxy's credentials", "broker", u.addr,
			"mechanism", credentials.Name(), "error", refused.Error())
	}
	if err != nil {
		return explainLogin(credentials.Name(), err)
	}
	u.scheduleRenewal(lifetime, now())
	return nil
}

// explainLogin adds what an operator needs to know to the error of a broker.
func explainLogin(mechanism string, err error) error {
	if mechanismError, ok := errors.AsType[*connect.MechanismError](err); ok {
		return fmt.Errorf("%w: mechanism %s is not enabled; the broker offers %.200q", mechanismError.Code, mechanism,
			mechanismError.Offered)
	}
	if refusedError, ok := errors.AsType[*connect.RefusedError](err); ok {
		return fmt.Errorf("%w: %.200q", refusedError.Code, refusedError.Message)
	}
	return err
}

// findAuthVersion asks the broker which version of SaslAuthenticate it supports. It does so only
// once: after a session has expired, brokers accept only SaslHandshake.
func (u *upstreamConn) findAuthVersion(roundTrip roundTripper) error {
	if u.versionKnown {
		return nil
	}
	version, err := connect.AskVersion(roundTrip)
	if err != nil {
		return err
	}
	u.authVersion = version
	u.versionKnown = true
	return nil
}

// scheduleRenewal sets the time of the next login to a little before the session ends. A lifetime
// of 0 means that it does not end.
func (u *upstreamConn) scheduleRenewal(lifetime time.Duration, now time.Time) {
	u.renewLogin = time.Time{}
	if lifetime > 0 {
		u.renewLogin = now.Add(lifetime * 9 / 10)
	}
}
