package consumer

import (
	"context"
	"encoding/binary"
	"net"
	"sync/atomic"

	"weir/internal/net/httpmemory"
)

// uncountedBytes is the size up to which a response does not count.
const uncountedBytes = 256 << 10

// DialFunc connects to a broker.
type DialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// meteredDialer returns a function that connects like dial, and reserves memory for large
// responses before the Kafka client reads them. A response has at least one batch, whatever its
// size.
func meteredDialer(dial DialFunc, memory *httpmemory.Unpacked) DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &countedConn{Conn: conn, memory: memory}, nil
	}
}

// countedConn is a connection to a broker. Only one goroutine reads.
type countedConn struct {
	net.Conn
	memory *httpmemory.Unpacked
	prefix []byte       // the length of the next response, as far as it was read
	left   int          // bytes of the current response
	held   atomic.Int64 // reserved for a buffer that the Kafka client has not shown yet
}

// clientBuffer is the size of the buffer into which the Kafka client reads the beginning of a
// response. It reads the rest into a buffer that the records refer to.
const clientBuffer = 4 << 10

// Read implements net.Conn.
func (c *countedConn) Read(p []byte) (int, error) {
	if len(p) > clientBuffer {
		c.memory.ReleaseWith(p, int(c.held.Swap(0)))
	}
	n, err := c.Conn.Read(p)
	for data := p[:n]; len(data) > 0; {
		if c.left > 0 {
			skipped := min(c.left, len(data))
			c.left -= skipped
			data = data[skipped:]
			continue
		}
		c.prefix = append(c.prefix, data[0])
		data = data[1:]
		if len(c.prefix) < 4 {
			continue
		}
		c.left = int(binary.BigEndian.Uint32(c.prefix))
		c.prefix = c.prefix[:0]
		if busy := c.reserve(); busy != nil {
			return 0, busy // the Kafka client connects again, and repeats its request
		}
	}
	return n, err
}

func (c *countedConn) reserve() error {
	if c.left <= uncountedBytes {
		return nil
	}
	size := min(c.left, c.memory.TotalBytes()) // a larger response has to be read, too
	if err := c.memory.Reserve(size); err != nil {
		return err
	}
	c.held.Add(int64(size))
	return nil
}

// Close implements net.Conn.
func (c *countedConn) Close() error {
	c.memory.Release(int(c.held.Swap(0)))
	return c.Conn.Close()
}
