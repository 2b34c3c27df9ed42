package server

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"time"

	"weir/broker/internal/request/login"
	"weir/internal/net/socket"
)

// Services returns what serves the connections for the HTTP service at a URL, or nil if this broker
// does not have it. The service closes the connection.
type Services func(url string) func(net.Conn, login.Caller)

// SetServices lets relays reach HTTP services.
func (s *Server) SetServices(find Services) { s.services.Store(&find) }

// callerConn is a connection whose client was authenticated elsewhere.
type callerConn struct {
	net.Conn
	principal, service string
}

// DialCaller returns an in-memory connection that the server treats like the caller's connection to its
// listener, after TLS and SASL.
func (s *Server) DialCaller(who login.Caller) (net.Conn, error) {
	serve, err := s.serverFor(who)
	if err != nil {
		return nil, err
	}
	near, far := socket.Pipe()
	serve(far, who)
	return near, nil
}

func (s *Server) serverFor(who login.Caller) (func(net.Conn, login.Caller), error) {
	if who.Service != "" {
		if find := s.services.Load(); find != nil {
			if serve := (*find)(who.Service); serve != nil {
				return serve, nil
			}
		}
		return nil, fmt.Errorf("it does not serve %s", who.Service)
	}
	for _, l := range s.listeners {
		if l.Endpoint.Name == who.Listener && !l.Endpoint.Controller {
			return func(nc net.Conn, who login.Caller) {
				s.admitCaller(&callerConn{socket.From(nc, who.Address), who.Principal, who.Via}, l)
			}, nil
		}
	}
	return nil, fmt.Errorf("it has no client listener %s", who.Listener)
}

func (s *Server) admitCaller(nc *callerConn, l *Listener) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		nc.Close()
		return
	}
	s.wg.Go(func() { s.admit(nc, l) })
}

// passRelay serves a relay from another broker, and returns true when it has ended. For any other
// connection, it returns false immediately.
func (c *conn) passRelay() bool {
	if c.srv.logins == nil {
		return false
	}
	if first, err := c.reader.peekByte(); err != nil || first != login.RelayPrefix {
		return false // the first read of a request finds the same error
	}
	if c.isEarly() && !c.waitForBroker(false) {
		return true
	}
	var serve func(net.Conn, login.Caller)
	var who login.Caller
	_ = c.nc.SetDeadline(time.Now().Add(loginTimeout)) // a read reports a closed connection
	// The peer waits for the verdict, so the reader has no byte of a request.
	from := io.MultiReader(bytes.NewReader(c.reader.takeRest()), c.transport())
	err := c.srv.logins.AcceptRelay(from, c.transport(), func(found login.Caller) (err error) {
		who = found
		serve, err = c.srv.serverFor(who)
		return err
	})
	if err != nil && !connectionLost(err) && c.ctx.Err() == nil {
		c.auditFailure("AuthenticateNode", err)
	}
	if err != nil || serve == nil {
		return true
	}
	_ = c.nc.SetDeadline(time.Time{})
	if who.Service == "" { // it is admitted again, under the caller's listener and address
		c.releaseConnection()
		c.srv.removeConn(c)
	}
	serve(&relayConn{c.transport(), c}, who)
	<-c.ctx.Done()
	return true
}

// relayConn is the rest of a relay. Closing it never waits for the peer, unlike closing a tls.Conn.
type relayConn struct {
	net.Conn
	outer *conn
}

func (r *relayConn) Close() error {
	r.outer.abort()
	return nil
}
