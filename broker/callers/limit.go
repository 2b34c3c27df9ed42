package callers

import (
	"errors"
	"net"
	"os"
	"sync/atomic"

	"weir/broker/internal/node"
	"weir/security/web"
)

const perAddress = "max.connections.per.ip"

// limitedConn is a connection that the broker may close before its first response, because of perAddress.
// Kafka clients would retry the plain error until their timeout, or blame TLS.
type limitedConn struct {
	net.Conn
	isSettled atomic.Bool // the broker has responded, or this end has closed the connection
}

func (c *limitedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.isSettled.Store(true)
	}
	return n, c.explain(err)
}

func (c *limitedConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	return n, c.explain(err)
}

func (c *limitedConn) Close() error {
	c.isSettled.Store(true)
	return c.Conn.Close()
}

func (c *limitedConn) explain(err error) error {
	if err == nil || c.isSettled.Load() || errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	return &net.OpError{Op: "connect", Err: web.ErrConnectionLimit} // clients still try another broker
}

// boundHost returns the address from which this process would connect to its own listener.
func boundHost(n *node.Node, listener string) string {
	for _, l := range n.Listeners() {
		if bound, ok := l.Addr().(*net.TCPAddr); ok && l.Endpoint.Name == listener && !bound.IP.IsUnspecified() {
			return bound.IP.String()
		}
	}
	return "127.0.0.1"
}
