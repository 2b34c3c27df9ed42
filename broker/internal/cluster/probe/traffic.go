package probe

import (
	"errors"
	"net"
	"os"
	"sync/atomic"
)

// traffic is what has happened on the connections to a node since the Prober last looked.
type traffic struct {
	received, failed atomic.Bool
	waiting          atomic.Int32 // reads and writes in progress
}

func (p *Prober) trafficOf(id int32) *traffic {
	t, ok := p.traffic.Load(id)
	if !ok {
		t, _ = p.traffic.LoadOrStore(id, new(traffic))
	}
	return t.(*traffic)
}

// Doubt reports that a connection to a node has failed. It causes a probe. p may be nil.
func (p *Prober) Doubt(id int32) {
	if p != nil {
		p.trafficOf(id).failed.Store(true)
	}
}

// Observe returns a connection whose bytes prove that a node is reachable, and whose silence causes a
// probe. Its user must read only while it expects a response. p may be nil.
func (p *Prober) Observe(id int32, nc net.Conn) net.Conn {
	if p == nil {
		return nc
	}
	return observedConn{nc, p.trafficOf(id)}
}

type observedConn struct {
	net.Conn
	traffic *traffic
}

func (c observedConn) Read(b []byte) (int, error) {
	c.traffic.waiting.Add(1)
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.traffic.received.Store(true)
	}
	c.traffic.endWait(err)
	return n, err
}

func (c observedConn) Write(b []byte) (int, error) {
	c.traffic.waiting.Add(1)
	n, err := c.Conn.Write(b)
	c.traffic.endWait(err)
	return n, err
}

func (t *traffic) endWait(err error) {
	t.waiting.Add(-1)
	// Followers interrupt their reads with deadlines. A real timeout counts as silence.
	if err != nil && !errors.Is(err, net.ErrClosed) && !errors.Is(err, os.ErrDeadlineExceeded) {
		t.failed.Store(true)
	}
}
