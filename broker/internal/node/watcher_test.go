package node_test

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"weir/broker"
	"weir/broker/internal/node"
	"weir/membership/stream"
)

// A process that cannot be reached at an address, but is heard by gossip, is alive. It is not
// fenced again by each new controller, and its end is noticed when it comes.
func TestUnreachableIsNotGone(t *testing.T) {
	t.Parallel()
	c, ctx := ownCluster(t, 2, broker.Config{})
	watcher, other := node.Of(c.Broker(1)).Watcher(), node.Of(c.Broker(2)).Incarnation()
	// Gossip may not have started yet, and on a busy machine it loses a process for a moment.
	waitUntil(ctx, t, "a process that gossip hears counts as gone", func() bool {
		if !watcher.Hears(2, other) {
			return false
		}
		watcher.Suspect(2, other, "127.0.0.1:1") // nothing listens there
		return !watcher.IsGone(2, other)
	})
}

// A process that answers only the third check, because its machine is busy, is not fenced.
func TestSlowProcessIsNotGone(t *testing.T) {
	t.Parallel()
	for {
		fenced, tooLate := suspectSlowProcess(t)
		if tooLate {
			t.Log("this machine is so busy that the third answer took too long, too")
			continue
		}
		if fenced {
			t.Error("the controller has fenced a broker that answers slowly")
		}
		return
	}
}

// suspectSlowProcess checks a process that answers only the third time, and reports whether it is
// fenced then. tooLate is set if the third answer did not come in time either.
func suspectSlowProcess(t *testing.T) (fenced, tooLate bool) {
	t.Helper()
	const slow = "127.0.0.1:1"
	var dials atomic.Int32
	var address atomic.Value // string, of the slow process
	third := make(chan context.Context, 100)
	c, _ := ownCluster(t, 2, broker.Config{
		Dial: func(ctx context.Context, network, target string) (net.Conn, error) {
			var d net.Dialer
			if target != slow {
				return d.DialContext(ctx, network, target)
			}
			if dials.Add(1) < 3 {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			third <- ctx
			return d.DialContext(ctx, network, address.Load().(string))
		},
	})
	defer c.Close()
	controller := node.Of(c.Broker(1))
	other := node.Of(c.Broker(2))
	if !controller.Raft().Serving() {
		controller, other = other, controller
	}
	address.Store(other.Calls().Address())
	controller.Watcher().Suspect(other.ID(), other.Incarnation(), slow)
	fenced = controller.Raft().Image().Broker(other.ID()).Fenced
	select {
	case ctx := <-third:
		return fenced, ctx.Err() == context.DeadlineExceeded
	default:
		return fenced, false
	}
}

// absence makes connections to one address time out, as where a container was stopped and its name
// leads nowhere.
type absence struct {
	of       atomic.Value // string
	watched  atomic.Int32 // the number of streams to that address which watch its process
	watching atomic.Int32 // the number of such streams to all other addresses
}

// helloConn counts the connection if it begins with the hello of a stream that watches a process.
type helloConn struct {
	net.Conn
	hello   sync.Once
	watches *atomic.Int32
}

func (c *helloConn) Write(b []byte) (int, error) {
	c.hello.Do(func() {
		if len(b) > 6 && stream.Kind(b[6]) == stream.Watch {
			c.watches.Add(1)
		}
	})
	return c.Conn.Write(b)
}

func (a *absence) dial(ctx context.Context, network, address string) (net.Conn, error) {
	var d net.Dialer
	if a.of.Load() != address {
		nc, err := d.DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &helloConn{Conn: nc, watches: &a.watching}, nil
	}
	mine, other := net.Pipe()
	go func() {
		defer other.Close()
		var hello [7]byte
		if _, err := io.ReadFull(other, hello[:]); err == nil && stream.Kind(hello[6]) == stream.Watch {
			a.watched.Add(1)
		}
	}()
	return mine, nil
}

// A node that has disappeared is looked for less and less often.
func TestDisappearedNodeIsSeldomDialed(t *testing.T) {
	t.Parallel()
	var a absence
	c, ctx := ownCluster(t, 2, broker.Config{Dial: a.dial})
	waitUntil(ctx, t, "each broker watches the other", func() bool { return a.watching.Load() >= 2 })
	<-time.After(100 * time.Millisecond) // for the answers
	a.of.Store(node.Of(c.Broker(1)).Calls().Address())
	if err := c.Stop(1); err != nil {
		t.Fatal(err)
	}
	waitUntil(ctx, t, "the node is looked for", func() bool { return a.watched.Load() > 0 })
	<-time.After(time.Second)
	if n := a.watched.Load(); n > 20 {
		t.Errorf("the node was dialed %d times in a second", n)
	}
}

// slowCallConn loses what is written to a stream for calls while slow is set.
type slowCallConn struct {
	net.Conn
	slow   *atomic.Bool
	lost   *atomic.Int32
	hello  sync.Once
	isCall bool
}

func (c *slowCallConn) Write(b []byte) (int, error) {
	c.hello.Do(func() { c.isCall = len(b) > 6 && stream.Kind(b[6]) == stream.Call })
	if c.isCall && c.slow.Load() {
		c.lost.Add(1)
		return len(b), nil
	}
	return c.Conn.Write(b)
}

// On an overloaded cluster, new connections time out first. A node that still hears the active
// controller is not cut off, so it keeps its clients and does not ask the other nodes. Raft's streams
// stay fast, because a heartbeat needs a new one whenever entries are in flight on the only one.
func TestSlowConnectionsAreNoCutOff(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for most of a session")
	}
	t.Parallel()
	var slow atomic.Bool
	var timedOut atomic.Int32
	c, ctx := ownCluster(t, 3, broker.Config{Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		nc, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &slowCallConn{Conn: nc, slow: &slow, lost: &timedOut}, nil
	}})
	slow.Store(true)
	defer slow.Store(false)
	end := time.Now().Add(node.Of(c.Broker(1)).Config().Settings.Duration("broker.session.timeout.ms"))
	waitUntil(ctx, t, "a session has passed", func() bool {
		for id := int32(1); id <= 3; id++ {
			if b := node.Of(c.Broker(id)); b.IsOutdated() {
				t.Fatalf("broker %d drops its clients", b.ID())
			}
		}
		return time.Now().After(end) && timedOut.Load() > 0
	})
}
