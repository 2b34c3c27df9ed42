package server

import (
	"context"
	"errors"
	"net"

	"weir/broker/internal/request/api"
	"weir/protocol"
)

// A broker that waits for other nodes can respond to health checks before it has started, from metadata that may be
// outdated. Invariants:
//
//  1. Only clients get early responses, and only on client listeners. Other nodes would take them for readiness.
//  2. Any other request waits for the start, and is then served on the same connection.
//  3. An early SASL authentication does not outlast the start, because the user may have been deleted. An early failure
//     only closes the connection, because the user may have been created, and clients give up after an error response.
//  4. The start closes a connection that is idle after an early description of the cluster. Its client then refreshes
//     its metadata, which it could otherwise keep for minutes.

var errEarlyLogin = errors.New("the client has authenticated before the broker started, and must do so again")

// ServeEarly lets a respond to the keys of api.ServedEarly until Serve is called. It may be called once.
func (s *Server) ServeEarly(a *api.Server) {
	s.earlyAPI = a
	close(s.earlyReady)
}

func isServedEarly(h protocol.Header) bool { return api.ServedEarly(h.Key) && !isNode(h.ClientID) }

// isEarly reports whether the connection has the handlers of ServeEarly.
func (c *conn) isEarly() bool { return c.api != nil && c.api.Starting != nil }

// awaitHandlers precedes each request of an early connection. It switches to the handlers of Serve if they exist, or
// if the request must wait for them.
func (c *conn) awaitHandlers(h protocol.Header) error {
	if c.keepOpen != nil && !c.keepOpen() {
		return net.ErrClosed
	}
	c.keepOpen = nil
	if !c.waitForBroker(isServedEarly(h)) {
		return net.ErrClosed
	}
	if !c.isEarly() && c.login != nil && c.login.state >= wantsToken {
		return errEarlyLogin
	}
	return nil
}

// closeAtStart closes the connection when the broker has started, unless another request arrives first.
func (c *conn) closeAtStart() {
	ctx, cancel := context.WithCancel(c.ctx)
	closed := make(chan bool, 1)
	go func() {
		select {
		case <-c.srv.ready:
			c.abort()
			closed <- true
		case <-ctx.Done():
			closed <- false
		}
	}()
	c.keepOpen = func() bool { cancel(); return !<-closed }
}
