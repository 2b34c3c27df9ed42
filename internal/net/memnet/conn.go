package memnet

import (
	"bytes"
	"cmp"
	"io"
	"net"
	"os"
	"time"

	"weir/internal/sys/syserr"
)

// bufferSize limits the bytes that one end has written and the other has not read.
const bufferSize = 1 << 20

// Go's default keep-alive: 15 idle seconds, then 9 probes that are 15 seconds apart.
const (
	keepAliveInterval = 15 * time.Second
	keepAliveTimeout  = 10 * keepAliveInterval
)

// signal is a TCP flag that ends a stream.
type signal uint8

const (
	none signal = iota
	fin
	rst
)

// conn is one end of a stream connection.
type conn struct {
	endpoint
	peer   *conn
	out    *link  // to the peer
	dialed *link  // from the end that has dialed
	port   uint16 // that was dialed

	// written has the bytes that the peer has not read: first peer.readable bytes that have arrived,
	// then those in flight, then the unsent ones.
	written bytes.Buffer
	unsent  int
	signal  signal // follows the unsent bytes
	queued  bool   // in out.senders
	writing bool   // a Write waits for space, and others must not interleave with it

	readable int
	eof      bool
	failure  error // why the host has dropped the connection

	timeoutAt time.Time // zero while the peer is reachable
	probeAt   time.Time // zero unless a probe would be answered with a reset
	alarm     alarm
}

func (c *conn) RemoteAddr() net.Addr { return c.peer.local }
func (c *conn) Close() error         { return c.process.closeSocket(c, c.local) }

func (c *conn) opError(op string, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Source: c.local, Addr: c.peer.local, Err: err}
}

func (c *conn) Read(b []byte) (int, error) {
	c.process.net.mu.Lock()
	defer c.process.net.mu.Unlock()
	for {
		switch err := c.readers.err(); {
		case err != nil:
			return 0, c.opError("read", err)
		case c.readable > 0 || len(b) == 0:
			n := copy(b, c.peer.written.Next(min(len(b), c.readable)))
			c.readable -= n
			c.peer.writers.changed.Broadcast()
			return n, nil
		case c.eof:
			return 0, io.EOF
		case c.failure != nil:
			return 0, c.opError("read", os.NewSyscallError("read", c.failure))
		}
		c.readers.wait()
	}
}

func (c *conn) Write(b []byte) (int, error) {
	c.process.net.mu.Lock()
	defer c.process.net.mu.Unlock()
	for c.writing {
		c.writers.changed.Wait() // the other Write has the same deadline
	}
	c.writing = true
	defer func() {
		c.writing = false
		c.writers.changed.Broadcast()
	}()
	for done := 0; ; {
		n := min(len(b)-done, bufferSize-c.written.Len())
		switch err := c.writers.err(); {
		case err != nil:
			return done, c.opError("write", err)
		case c.failure != nil:
			return done, c.opError("write", os.NewSyscallError("write", c.failure))
		case n == 0 && len(b) > 0:
			c.writers.wait()
			continue
		}
		c.written.Write(b[done : done+n])
		c.unsent += n
		c.flush()
		if done += n; done == len(b) {
			return done, nil
		}
	}
}

// CloseWrite ends the peer's input, like that of a *net.TCPConn. No Write may follow.
func (c *conn) CloseWrite() error {
	c.process.net.mu.Lock()
	defer c.process.net.mu.Unlock()
	if err := cmp.Or(c.writers.err(), c.failure); err != nil {
		return c.opError("close", err)
	}
	c.signal = fin
	c.flush()
	return nil
}

func (c *conn) release() {
	c.close(c)
	c.alarm.stop()
	delete(c.process.net.conns, c)
	switch {
	case c.failure != nil:
	case c.readable > 0: // RFC 2525, section 2.17
		c.reset()
	default:
		c.signal = fin
		c.flush()
	}
}

// abort drops the connection at this end without telling the peer.
func (c *conn) abort(cause error) {
	if c.failure == nil {
		c.failure = cause
	}
	c.unsent, c.signal = 0, none
	c.readers.changed.Broadcast()
	c.writers.changed.Broadcast()
}

// reset drops the connection at this end and tells the peer.
func (c *conn) reset() {
	c.abort(syserr.ErrReset)
	c.signal = rst
	c.flush()
}

// cutOff reports whether this end's packets cannot reach the peer.
func (c *conn) cutOff() bool {
	return c.out.Blocked || c.dialed.blocksDials(c.port) || c.process.host.off || c.peer.process.host.off
}

func (c *conn) canSend() bool { return (c.unsent > 0 || c.signal != none) && !c.cutOff() }

func (c *conn) flush() {
	c.out.enqueue(c)
	c.out.advance()
}

func (c *conn) nextPacket(limit int) packet {
	p := packet{to: c.peer, size: min(c.unsent, limit)}
	if c.unsent -= p.size; c.unsent == 0 {
		p.signal, c.signal = c.signal, none
	}
	return p
}

func (c *conn) receive(p packet) {
	switch {
	case p.signal == rst:
		c.abort(syserr.ErrReset)
	case c.failure != nil || c.readers.closed:
		c.reset()
	default:
		c.readable += p.size
		c.eof = p.signal == fin
		c.readers.changed.Broadcast()
	}
}

// keepAlive has the effects of keep-alive probes. It runs when the network changes and when one of
// its times is due, so a healthy connection needs no timer.
func (c *conn) keepAlive() {
	switch {
	case c.failure != nil || c.readers.closed:
	case c.cutOff() || c.peer.cutOff():
		c.probeAt = time.Time{}
		if c.due(&c.timeoutAt, keepAliveTimeout) {
			c.abort(syserr.ErrTimedOut)
		}
	default:
		c.timeoutAt = time.Time{}
		if c.peer.failure != nil && c.due(&c.probeAt, keepAliveInterval) {
			c.peer.reset()
		}
	}
}

// due starts a countdown unless it is running, and reports whether it has ended.
func (c *conn) due(at *time.Time, after time.Duration) bool {
	if at.IsZero() {
		*at = time.Now().Add(after)
	}
	if time.Until(*at) <= 0 {
		return true
	}
	c.alarm.ringBy(*at)
	return false
}
