package shadow

import (
	"bufio"
	"context"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/net/handshake"
	"weir/internal/sys/buffer"
	"weir/protocol"
	"weir/protocol/response"
)

const (
	dialTimeout    = 10 * time.Second
	produceTimeout = 10 * time.Second // for the replicas in the second cluster
	requestTimeout = 30 * time.Second
)

// conn is a connection to a broker of the second cluster.
type conn struct {
	net.Conn
	reader         *bufio.Reader
	sent, answered int32       // the number of requests and of responses
	stopWatching   func() bool // stops watching the copier's context
}

var format = kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID))

// connect opens a connection, which ends with the copier at the latest.
func (c *copier) connect(addr string) (*conn, error) {
	c.mu.Lock()
	dial := c.target.dial
	c.mu.Unlock()
	ctx, cancel := handshake.WithTimeout(c.ctx, dialTimeout)
	defer cancel()
	nc, err := dial(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(c.ctx, func() { nc.Close() })
	return &conn{Conn: nc, reader: bufio.NewReader(nc), stopWatching: stop}, nil
}

func (c *conn) close() {
	c.stopWatching()
	c.Close()
}

// isExpired reports whether the login on the connection is about to end (KIP-368).
func (c *conn) isExpired() bool {
	session, ok := c.Conn.(interface{ RenewAt() time.Time })
	return ok && !time.Now().Before(session.RenewAt())
}

// exchange sends a short request and returns the response.
func (c *conn) exchange(q kmsg.Request) (kmsg.Response, error) {
	if err := c.SetDeadline(time.Now().Add(requestTimeout)); err != nil {
		return nil, err
	}
	if err := c.write(q, 0); err != nil {
		return nil, err
	}
	return c.read(q)
}

// write sends a request of about size bytes.
func (c *conn) write(q kmsg.Request, size int) error {
	c.sent++
	out := buffer.Get(size)
	defer out.Release()
	frame, err := protocol.AppendRequest(out.B[:0], format, q, c.sent)
	if err != nil {
		return err
	}
	_, err = c.Write(frame)
	return err
}

// read returns the next response. The request that it answers has the type and the version of q.
func (c *conn) read(q kmsg.Request) (kmsg.Response, error) {
	c.answered++
	return response.Read(c.reader, q, c.answered, response.MaxSize)
}
