package client

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/sys/buffer"
)

// RecycleFetches returns an option of New that makes Client.RequestOnce read large Fetch responses into recycled buffers.
// kgo allocates each response, and fresh memory is a fifth of the cost of printing a topic. Such a client must send
// all its fetches with RequestOnce.
func RecycleFetches() kgo.Opt { return recycleOption{kgo.WithHooks()} }

type recycleOption struct{ kgo.Opt }

// The sizes of the responses that are recycled. kgo checks a larger one against its limit.
const minRecycled, maxRecycled = 128 << 10, 16 << 20

// RequestOnce sends a request to a broker once. If the buffer is not nil, the response points into it, and the caller may
// release it after its last use of the response.
func (c *Client) RequestOnce(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, *buffer.Buffer, error) {
	resp, err := c.Broker(int(broker)).Request(ctx, req)
	f, isFetch := resp.(*kmsg.FetchResponse)
	if err != nil || !isFetch || c.bodies == nil {
		return resp, nil, err
	}
	stored, ok := c.bodies.LoadAndDelete(f.SessionID)
	if !ok {
		return resp, nil, nil
	}
	b := stored.(body)
	return f, b.Buffer, f.ReadFrom(b.B[:b.size])
}

// bodies has the responses for which kgo got a stand-in, by the number that replaces the stand-in's session id.
type bodies struct {
	sync.Map
	count atomic.Int32
}

type body struct {
	*buffer.Buffer
	size int
}

// divert returns a function that connects like dial, and keeps the large responses to Fetch requests from kgo.
func (b *bodies) divert(dial dialFunc) dialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &fetchConn{Conn: conn, bodies: b}, nil
	}
}

// fetchConn follows the responses from its first Fetch request on. kgo fetches over connections of their own, and has
// no other request in flight at that time.
type fetchConn struct {
	net.Conn
	bodies     *bodies
	hasFetched atomic.Bool
	pending    sync.Map // the correlation ids of fetches

	ahead []byte // what kgo reads next
	left  int    // bytes of the current response that kgo then reads from Conn
}

// Write implements net.Conn. kgo writes a whole request at once: the size, the key, the version, the correlation id.
func (c *fetchConn) Write(b []byte) (int, error) {
	const firstFlexible = 12
	if len(b) >= 12 && kmsg.Key(binary.BigEndian.Uint16(b[4:])) == kmsg.Fetch && binary.BigEndian.Uint16(b[6:]) >= firstFlexible {
		c.pending.Store(binary.BigEndian.Uint32(b[8:]), true)
		c.hasFetched.Store(true)
	}
	return c.Conn.Write(b)
}

// Read implements net.Conn. kgo closes the connection after any error, so a partial response needs no care.
func (c *fetchConn) Read(b []byte) (n int, err error) {
	if !c.hasFetched.Load() {
		return c.Conn.Read(b)
	}
	if len(c.ahead) == 0 && c.left <= 0 {
		if err := c.beginResponse(); err != nil {
			return 0, err
		}
	}
	if len(c.ahead) > 0 {
		n = copy(b, c.ahead)
		c.ahead = c.ahead[n:]
		return n, nil
	}
	n, err = c.Conn.Read(b[:min(len(b), c.left)])
	c.left -= n
	return n, err
}

// beginResponse reads a header, and of a large Fetch response also the body. The stand-in for that has the original's
// throttle time and error code, and no topics.
func (c *fetchConn) beginResponse() error {
	header := make([]byte, 9) // the size, the correlation id, and the number of tagged fields or the first byte of a body
	if _, err := io.ReadFull(c.Conn, header); err != nil {
		return err
	}
	c.ahead, c.left = header, int(binary.BigEndian.Uint32(header))-5
	_, isFetch := c.pending.LoadAndDelete(binary.BigEndian.Uint32(header[4:]))
	if !isFetch || header[8] != 0 || c.left < minRecycled || c.left > maxRecycled {
		return nil
	}
	b := body{buffer.Get(c.left), c.left}
	if _, err := io.ReadFull(c.Conn, b.B[:b.size]); err != nil {
		return err
	}
	id := -c.bodies.count.Add(1) // the ids of sessions are not negative
	c.bodies.Store(id, b)
	c.ahead, c.left = append(binary.BigEndian.AppendUint32(append(header, b.B[:6]...), uint32(id)), 1, 0), 0
	binary.BigEndian.PutUint32(c.ahead, uint32(len(c.ahead)-4))
	return nil
}
