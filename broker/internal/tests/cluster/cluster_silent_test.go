package cluster_test

import (
	"context"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
)

// silence makes connections that from some time on receive nothing from certain addresses, not even
// the end of the connection.
type silence struct {
	of atomic.Value // []string
}

func (s *silence) dial(ctx context.Context, network, address string) (net.Conn, error) {
	var d net.Dialer
	nc, err := d.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return &silentConn{Conn: nc, s: s, to: address}, nil
}

type silentConn struct {
	net.Conn
	s  *silence
	to string

	mu     sync.Mutex
	limit  time.Time
	closed bool
}

func (c *silentConn) silent() bool {
	of, _ := c.s.of.Load().([]string)
	return slices.Contains(of, c.to)
}

func (c *silentConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if !c.silent() {
		return n, err
	}
	t := time.NewTicker(time.Millisecond)
	defer t.Stop()
	for ; ; <-t.C {
		c.mu.Lock()
		limit, closed := c.limit, c.closed
		c.mu.Unlock()
		if closed {
			return 0, net.ErrClosed
		}
		if !limit.IsZero() && time.Now().After(limit) {
			return 0, os.ErrDeadlineExceeded
		}
	}
}

func (c *silentConn) Write(b []byte) (int, error) {
	if c.silent() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c *silentConn) SetDeadline(t time.Time) error {
	if err := c.SetReadDeadline(t); err != nil {
		return err
	}
	return c.SetWriteDeadline(t)
}

func (c *silentConn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	c.limit = t
	c.mu.Unlock()
	return c.Conn.SetReadDeadline(t)
}

func (c *silentConn) Close() error {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	return c.Conn.Close()
}

// A broker does not wait for a heartbeat whose response was lost, although the controller is the
// same. With a third node, the controller would resign.
func TestLostHeartbeat(t *testing.T) {
	t.Parallel()
	var s silence
	c, _ := testbed.StartClusterOf(t, 2, broker.ClusterConfig{Dir: t.TempDir(), Config: broker.Config{Dial: s.dial},
		Set: []string{"broker.session.timeout.ms=1000", "broker.heartbeat.interval.ms=100"}})
	var leader int32
	testbed.AwaitQuorum(t, c.Broker(1), "leader", func(p *kmsg.DescribeQuorumResponseTopicPartition) bool { leader = p.LeaderID; return true })
	s.of.Store([]string{c.Broker(leader).Addr()})
	ctx, cancel := context.WithTimeout(context.Background(), testbed.Patience)
	defer cancel()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for fenced := false; !fenced; <-tick.C {
		q := kmsg.NewPtrMetadataRequest()
		q.SetVersion(12)
		r := testbed.AskBroker[*kmsg.MetadataResponse](t, c.Broker(leader), q)
		fenced = len(r.Brokers) < 2
		if ctx.Err() != nil {
			t.Fatal("nobody was fenced")
		}
	}
	s.of.Store([]string{})
	// a heartbeat that still waits for its response waits forever
	if err := c.Wait(ctx); err != nil {
		t.Error(err)
	}
}
