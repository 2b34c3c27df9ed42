package peer

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/protocol/response"
)

// Dialer connects to a broker and authenticates if its listener requires that. It fails after
// timeout.
type Dialer = func(broker int32, timeout time.Duration) (net.Conn, error)

// Conn is a connection to a broker with at most one request in flight. It is not safe for
// concurrent use, except for Close and Wake.
type Conn struct {
	nc       net.Conn
	reader   *bufio.Reader
	format   *kmsg.RequestFormatter
	maxFrame int
	next     int32
	out      []byte
	in       []byte
	small    int // consecutive responses that needed only a small part of the buffer

	// For Poll.
	closed     context.Context
	cancel     context.CancelFunc
	unread     bool // the response to a Poll.Interrupter precedes that of the next request
	mu         sync.Mutex
	isWakeable bool // Wake may change the read deadline; guarded by mu
}

// NewConn returns a Conn that uses nc. clientID appears in the other broker's logs. A response of
// more than maxFrame bytes is an error.
func NewConn(nc net.Conn, clientID string, maxFrame int) *Conn {
	closed, cancel := context.WithCancel(context.Background())
	return &Conn{
		closed:   closed,
		cancel:   cancel,
		nc:       nc,
		reader:   bufio.NewReaderSize(nc, readBytes),
		format:   kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)),
		maxFrame: maxFrame,
	}
}

// Close closes the connection. A concurrent Exchange fails.
func (c *Conn) Close() error {
	c.cancel()
	return c.nc.Close()
}

// Exchange sends a request and returns the body of the response, which is valid until the next
// call. The connection cannot be used after an error.
func (c *Conn) Exchange(q kmsg.Request, timeout time.Duration) ([]byte, error) {
	if err := c.send(q, timeout); err != nil {
		return nil, err
	}
	if c.in == nil {
		c.in = make([]byte, firstBytes)
	}
	frame, err := c.receive(c.reader, c.in)
	if err != nil {
		return nil, err
	}
	c.keepBuffer(frame)
	return response.Body(q, c.next, frame)
}

// send writes a request, and discards the response to a preceding Poll.Interrupter.
func (c *Conn) send(q kmsg.Request, timeout time.Duration) (err error) {
	if err := c.nc.SetDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	c.next++
	if c.out, err = protocol.AppendRequest(c.out[:0], c.format, q, c.next); err != nil {
		return err
	}
	if _, err = c.nc.Write(c.out); err == nil && c.unread {
		c.unread = false
		_, err = response.ReadFrame(c.reader, nil, firstBytes)
	}
	return err
}

// receive reads a frame, into b if it fits.
func (c *Conn) receive(from io.Reader, b []byte) ([]byte, error) {
	frame, err := response.ReadFrame(from, b, c.maxFrame)
	if extra := c.reader.Buffered(); err == nil && extra > 0 && !c.unread {
		return nil, fmt.Errorf("%w: %d extra bytes after a response", protocol.ErrMalformed, extra)
	}
	return frame, err
}

const (
	firstBytes = 16 << 10 // initial size of the buffer
	keepRounds = 64       // number of small responses after which a large buffer is released
)

// keepBuffer keeps the buffer of a response for the next one, but releases a large buffer after it
// has not been needed for a while.
func (c *Conn) keepBuffer(frame []byte) {
	if len(frame) > len(c.in) {
		c.in = frame
	}
	if len(c.in) <= firstBytes || len(frame) > len(c.in)/4 {
		c.small = 0
		return
	}
	c.small++
	if c.small >= keepRounds {
		c.in = nil
		c.small = 0
	}
}

// Read decodes the body of a response to q.
func Read(q kmsg.Request, body []byte) (kmsg.Response, error) {
	return response.Decode(q.Key(), q.GetVersion(), body, nil)
}
