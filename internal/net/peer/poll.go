package peer

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/sys/budget"
	"weir/internal/sys/buffer"
	"weir/protocol"
	"weir/protocol/response"
)

// Poll is a request that may wait at the other broker, and whose response may be large.
type Poll struct {
	Request kmsg.Request
	// Memory is held only while the response arrives and is used. A response may exceed the pool,
	// because a stored batch must be replicated whatever its size.
	Memory *budget.Pool
	// Share, if set, limits what the responses of this broker hold together, so that a slow one cannot
	// exhaust Memory. Lender, if set, is used instead of Memory while it can lend.
	Share, Lender *budget.Pool
	// Timeout limits each silence. A response that progresses may take any time, unless others wait
	// for its memory.
	Timeout time.Duration

	// IsOutdated, if set, tells whether to end the wait. Call Conn.Wake when it becomes true. It has
	// no effect once the response has begun.
	IsOutdated func() bool
	// Interrupter is sent to end the wait, and its small response is discarded. IsOutdated requires it.
	Interrupter kmsg.Request
}

// Timing describes how a response arrived.
type Timing struct {
	FirstByte time.Duration // since the start of the request
	Transfer  time.Duration // from the first byte to the last, without the wait for memory
	Bytes     int
}

// ExchangeWithin is a Poll that cannot be interrupted.
func (c *Conn) ExchangeWithin(pool *budget.Pool, q kmsg.Request, timeout time.Duration, use func([]byte) error) error {
	_, err := c.Poll(&Poll{Request: q, Memory: pool, Timeout: timeout}, use)
	return err
}

// Poll sends a request, and calls use with the body of the response. The connection cannot be used
// after an error.
func (c *Conn) Poll(p *Poll, use func([]byte) error) (t Timing, err error) {
	began := time.Now()
	if err := c.send(p.Request, p.Timeout); err != nil {
		return t, err
	}
	correlation := c.next
	if t.Bytes, err = c.awaitSize(p, began); err != nil {
		return t, err
	}
	t.FirstByte = time.Since(began)
	from := &yieldingReader{conn: c, timeout: p.Timeout}
	if t.Bytes > firstBytes {
		held, err := p.reserve(c.closed, t.Bytes)
		defer held.release()
		if err != nil {
			return t, net.ErrClosed
		}
		from.pool, from.share, from.began = held.lease.Pool(), p.Share, time.Now()
	}
	began = time.Now()
	buf := buffer.Get(t.Bytes)
	defer buf.Release()
	frame, err := c.receive(from, buf.B)
	if err != nil {
		return t, err
	}
	t.Transfer = time.Since(began)
	body, err := response.Body(p.Request, correlation, frame)
	if err != nil {
		return t, err
	}
	return t, use(body)
}

// pollMemory is what the response to a Poll holds.
type pollMemory struct {
	share, lease budget.Lease
	loan         budget.Loan
}

// reserve waits for the memory of a response. The result must also be released after an error.
func (p *Poll) reserve(ctx context.Context, n int) (m pollMemory, err error) {
	if p.Share != nil {
		if m.share, err = p.Share.ReserveAny(ctx, n); err != nil {
			return m, err
		}
	}
	if p.Lender != nil {
		if m.loan = p.Lender.EmptyLoan(); m.loan.TryResize(n) {
			return m, nil
		}
	}
	m.lease, err = p.Memory.ReserveAny(ctx, n)
	return m, err
}

func (m *pollMemory) release() {
	m.loan.Return()
	m.lease.Release()
	m.share.Release()
}

// Wake makes a concurrent Poll call IsOutdated again. It does not block.
func (c *Conn) Wake() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isWakeable {
		_ = c.nc.SetReadDeadline(time.Unix(1, 0)) // fails only if the read does too
	}
}

func (c *Conn) setWakeable(is bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.isWakeable = is
}

// awaitSize waits for the start of the response. It calls IsOutdated after each change of the read
// deadline, which may have undone a Wake.
func (c *Conn) awaitSize(p *Poll, began time.Time) (size int, err error) {
	c.setWakeable(true)
	defer c.setWakeable(false)
	for {
		mayInterrupt := p.IsOutdated != nil && !c.unread && c.reader.Buffered() == 0
		if mayInterrupt && p.IsOutdated() {
			err = c.send(p.Interrupter, p.Timeout-time.Since(began))
			c.unread = true
		}
		if err != nil {
			return 0, err
		}
		head, err := c.reader.Peek(4)
		if err == nil {
			if size = int(int32(binary.BigEndian.Uint32(head))); size < 4 || size > c.maxFrame {
				return 0, protocol.ResponseSizeError(uint32(size))
			}
			return size, nil
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(began) >= p.Timeout {
			return 0, err
		}
		if err := c.nc.SetReadDeadline(began.Add(p.Timeout)); err != nil {
			return 0, err
		}
	}
}

// stallTime is how long a response may pause while others wait for its memory. It is far below
// replica.lag.time.max.ms, so that one cut link does not cost the replicas of other leaders their ISR.
const stallTime = 5 * time.Second

// yieldingReader reads a response until it pauses for too long.
type yieldingReader struct {
	conn    *Conn
	pool    *budget.Pool // nil if the response holds none of its memory
	share   *budget.Pool // likewise; its waiters use the same link, so only a silence counts for them
	timeout time.Duration
	began   time.Time // to hold memory
}

func (r *yieldingReader) Read(b []byte) (int, error) {
	if r.conn.reader.Buffered() > 0 {
		return r.conn.reader.Read(b)
	}
	if r.pool != nil && time.Since(r.began) > r.timeout && r.pool.Waiting() > 0 {
		return 0, os.ErrDeadlineExceeded
	}
	for left := r.timeout; ; left -= stallTime {
		if err := r.conn.nc.SetReadDeadline(time.Now().Add(min(left, stallTime))); err != nil {
			return 0, err
		}
		n, err := r.conn.reader.Read(b)
		if n > 0 || !errors.Is(err, os.ErrDeadlineExceeded) || left <= stallTime ||
			r.pool != nil && r.pool.Waiting() > 0 || r.share != nil && r.share.Waiting() > 0 {
			return n, err
		}
	}
}
