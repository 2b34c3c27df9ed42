package connect

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"weir/internal/net/handshake"
	"weir/security"
)

// Dial opens a connection to host:port.
type Dial = func(ctx context.Context, network, address string) (net.Conn, error)

// New returns a Dial that connects to brokers with the settings of a Kafka client:
// security.protocol, ssl.* and sasl.*. It reads the files that they name, and opens no connection.
// The connections of the Dial are ready for requests.
//
// If a broker limits how long a login is valid (connections.max.reauth.ms, or the end of a bearer
// token), the connection has the method RenewAt() time.Time. At that time, the caller has to
// replace the connection by a new one.
//
// dial opens the connections below TLS. If it is nil, they are TCP connections.
func New(get security.Setting, dial Dial) (Dial, error) {
	c, err := Read(get)
	if err != nil {
		return nil, err
	}
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		nc, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return c.Secure(ctx, nc, address)
	}, nil
}

// Client secures connections to brokers. The zero value uses neither TLS nor SASL.
type Client struct {
	TLS       func(host string) *tls.Config // nil: no TLS
	Mechanism security.Mechanism            // nil: no SASL
	ClientID  string                        // of the requests for the login
	// Version is the version of SaslAuthenticate that the brokers support. If it is 0, the client
	// asks each broker.
	Version int16
	Now     func() time.Time // nil: time.Now
}

// Secure does the TLS handshake and the login on the connection nc to address, and returns the
// secured connection. If there is an error, it closes nc.
func (c *Client) Secure(ctx context.Context, nc net.Conn, address string) (net.Conn, error) {
	stop := context.AfterFunc(ctx, func() { nc.SetDeadline(time.Unix(1, 0)) })
	out, err := c.secure(ctx, nc, address)
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		nc.Close()
		return nil, err
	}
	return out, nil
}

func (c *Client) secure(ctx context.Context, nc net.Conn, address string) (net.Conn, error) {
	if c.TLS != nil {
		host, _, _ := net.SplitHostPort(address)
		secured := tls.Client(nc, c.TLS(host))
		if err := handshake.Step(ctx, func() error { return secured.HandshakeContext(ctx) }); err != nil {
			return nil, fmt.Errorf("TLS to %s: %w", address, err)
		}
		nc = secured
	}
	if c.Mechanism == nil {
		return nc, nil
	}
	lifetime, err := c.logIn(ctx, nc, address)
	if err != nil {
		return nil, fmt.Errorf("cannot authenticate to %s with %s: %w", address, c.Mechanism.Name(), err)
	}
	if lifetime == 0 {
		return nc, nil
	}
	now := time.Now
	if c.Now != nil {
		now = c.Now
	}
	return &session{nc, now().Add(lifetime / 100 * 85)}, nil
}

func (c *Client) logIn(ctx context.Context, nc net.Conn, address string) (time.Duration, error) {
	send := Requests(nc, c.ClientID)
	version := c.Version
	if version == 0 {
		var err error
		if version, err = AskVersion(inSteps(ctx, send)); err != nil {
			return 0, err
		}
	}
	return LogIn(ctx, c.Mechanism, address, version, send)
}

// session is a connection whose login expires.
type session struct {
	net.Conn
	renewAt time.Time
}

// RenewAt returns when to connect again, a while before the broker refuses further requests. Java
// clients begin to log in again at the same time.
func (s *session) RenewAt() time.Time { return s.renewAt }
