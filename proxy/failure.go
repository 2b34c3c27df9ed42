package proxy

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"

	"weir/protocol"
	"weir/security"
)

var (
	errDial   = errors.New("cannot connect to the upstream broker")
	errFilter = errors.New("a filter closed the connection")
	// errClosing reports that the proxy or a connection is being closed.
	errClosing = errors.New("closing")
	// errWrongBroker ends a connection after the broker that it is for turned out to have
	// another address.
	errWrongBroker = errors.New("the broker's address has changed")
)

// filterError marks an error as caused by a filter. It returns nil for nil.
func filterError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", errFilter, err)
}

// reportFailure logs and counts the reason for the end of the connection. Only the first call does
// so, and only if the connection did not end in order.
//
// If the upstream connection is lost, reportFailure resets the client's connection, which is what a
// client sees of a broker that has died. If a connection is closed in order before the first
// response, clients assume that the listener requires TLS or SASL, and may give up. The linger
// option is set under the lock, so that the connection is reset even if another goroutine closes it
// first.
func (c *conn) reportFailure(side string, err error) {
	c.mu.Lock()
	if c.failed || c.ended {
		c.failed = true
		c.mu.Unlock()
		return
	}
	c.failed = true
	if nc := c.clientTCP(); upstreamLost(err) && nc != nil && nc.SetLinger(0) == nil {
		defer nc.Close() // after the reason is logged
	}
	c.mu.Unlock()
	if why := failureReason(err); why != "" {
		c.proxy.meters.failed.WithLabelValues(c.cluster.name, why).Inc()
	}
	c.logFailure(side, err)
}

func (c *conn) logFailure(side string, err error) {
	var unanswered *unansweredError
	var revoked *security.RevocationError
	client := c.client.Remote
	switch {
	case err == nil, errors.Is(err, errClosing), errors.Is(err, errWrongBroker),
		errors.Is(err, errFinished), errors.Is(err, net.ErrClosed):
	case errors.As(err, &unanswered):
		c.cluster.warnLimited("lost", err.Error(), "client", client, "upstream",
			unanswered.broker.String())
	case errors.Is(err, io.EOF):
	case errors.As(err, &revoked):
		if !revoked.Repeated {
			c.cluster.warnLimited(revoked.Error(), "client rejected", "client", client, "reason", revoked.Error())
		}
	case errors.Is(err, errLogin): // in the audit trail
	case errors.Is(err, protocol.ErrMalformed), errors.Is(err, errBudget), errors.Is(err, errFilter):
		c.cluster.log.Warn("connection closed", "side", side, "client", client, "error",
			err.Error())
	case errors.Is(err, errDial):
		c.cluster.warnLimited("dial "+err.Error(),
			"upstream broker unreachable; closing the client connection",
			"client", client, "error", err.Error())
	default:
		c.cluster.log.Debug("connection lost", "side", side, "client", client, "error", err.Error())
	}
}

// upstreamLost reports whether the upstream connection could not be opened or was lost.
// net.ErrClosed counts too: the goroutine that reads from the broker may notice the loss first, and
// close the connection while the request goroutine writes to it.
func upstreamLost(err error) bool {
	return errors.Is(err, errDial) || errors.Is(err, net.ErrClosed) || errors.As(err, new(syscall.Errno))
}

// clientTCP returns the client's TCP connection, or nil if there is none.
func (c *conn) clientTCP() *net.TCPConn {
	nc := c.clientConn
	if tc, ok := nc.(*tls.Conn); ok {
		nc = tc.NetConn() // tls.Conn would send close_notify
	}
	tcp, _ := nc.(*net.TCPConn)
	return tcp
}
