package stream

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"weir/internal/net/handshake"
)

// Listener passes the accepted streams of one kind to a library that needs a net.Listener.
type Listener struct {
	hub   *Hub
	kind  Kind
	queue chan *lentStream
	ctx   context.Context // ends with Close
	end   context.CancelFunc
}

// Listen returns a listener for a kind of stream. Its method Deliver belongs in Config.Handle.
func Listen(kind Kind) *Listener {
	l := &Listener{kind: kind, queue: make(chan *lentStream, 16)}
	l.ctx, l.end = context.WithCancel(context.Background())
	return l
}

// Serve sets the hub through which the listener opens streams.
func (l *Listener) Serve(h *Hub) { l.hub = h }

// lentStream is a stream that the library closes. The goroutine that accepted it waits until then.
type lentStream struct {
	net.Conn
	once   sync.Once
	closed chan struct{}
}

// Close closes the stream.
func (c *lentStream) Close() error {
	c.once.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

// Deliver passes a stream to a caller of Accept, and returns when the stream is closed.
func (l *Listener) Deliver(nc net.Conn, _ Identity) {
	c := &lentStream{Conn: nc, closed: make(chan struct{})}
	select {
	case l.queue <- c:
	case <-l.ctx.Done():
		return
	}
	select {
	case <-c.closed:
	case <-l.ctx.Done(): // no one closes the streams that are still in the queue
	}
}

// Accept waits for the next stream.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.queue:
		return c, nil
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Streams returns a channel with the streams that Accept would return. The channel is never closed.
func (l *Listener) Streams() <-chan net.Conn {
	out := make(chan net.Conn)
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			select {
			case out <- c:
			case <-l.ctx.Done():
				c.Close()
				return
			}
		}
	}()
	return out
}

// Close ends Accept, all streams that it returned, and all calls of Dial.
func (l *Listener) Close() error {
	l.end()
	return nil
}

// Addr returns the address at which other nodes reach this one.
func (l *Listener) Addr() net.Addr { return address(l.hub.Address()) }

// Dial opens a stream of the listener's kind.
func (l *Listener) Dial(to string, timeout time.Duration) (net.Conn, error) {
	return l.DialNode(-1, to, timeout)
}

// DialNode opens a stream to a certain node. It returns an error if another node answers; -1
// accepts any node.
func (l *Listener) DialNode(node int32, to string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := handshake.WithTimeout(l.ctx, timeout)
	defer cancel()
	nc, who, err := l.hub.Open(ctx, l.kind, to)
	if err == nil && node >= 0 && who.Node != node {
		nc.Close()
		return nil, fmt.Errorf("node %d responded at %s, want node %d", who.Node, to, node)
	}
	return nc, err
}

// address is a net.Addr for a host and port that need not be resolved.
type address string

// Network returns "tcp".
func (a address) Network() string { return "tcp" }

// String returns host:port.
func (a address) String() string { return string(a) }
