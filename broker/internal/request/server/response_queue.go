package server

import (
	"encoding/binary"
	"errors"
	"net"
	"os"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/request/api"
	"weir/internal/sys/buffer"
	"weir/internal/sys/steady"
	"weir/protocol"
)

// Limits of one connection's queue.
const (
	maxQueued      = 128      // requests whose responses are not written yet
	maxQueuedBytes = 32 << 20 // and the approximate bytes that they hold
	queuedCost     = 1 << 10  // memory for each request in addition to its data
)

// responseQueue holds the responses of a connection that wait for earlier ones. The reader of the
// connection adds them, and the writer removes them.
type responseQueue struct {
	// pending counts the responses that later requests wait for. It changes under mu.
	pending atomic.Int32

	mu        sync.Mutex // guards all other fields
	shrank    sync.Cond  // the queue has become shorter
	responses []queuedResponse
	bytes     int    // approximate bytes that the responses hold
	pace      *pacer // set by the first response with a load, so consumers have none
	memory    *memory
	socket    net.Conn
	writing   bool // the writer goroutine exists, and only it writes
	// the reader waits for the queue and for the client's end; a read deadline wakes it
	watching bool
	ended    bool // the reader waits until the queue is empty, not for room
	draining bool // the reader waits until no response is pending
	failed   bool // no further response is written
}

// queuedResponse is a response that is not written yet.
type queuedResponse struct {
	trace        *traced // nil unless the request is traced
	key, version int16
	correlation  int32
	resp         api.Response
	encoded      []byte         // the frame of the response, instead of resp
	pooled       *buffer.Buffer // the buffer of encoded, unless encoded outgrew it
	heldBytes    int            // approximate bytes that it holds
	memory       responseMemory
	throttleMs   int32 // the throttle time that a pending response has to carry
	load         load  // of a Produce request
	received     time.Time
	multiplexed  bool // later requests do not wait for it
	follower     bool // the client is another broker that copies records
}

func (x *responseQueue) setUp(socket net.Conn, m *memory) {
	x.shrank.L = &x.mu
	x.socket = socket
	x.memory = m
}

// add appends a response. The caller holds the lock.
func (x *responseQueue) add(q *queuedResponse) {
	x.responses = append(x.responses, *q)
	x.countBytes(q.heldBytes)
}

// countBytes counts n more bytes for the queue.
func (x *responseQueue) countBytes(n int) {
	x.bytes += n
	x.memory.queued.Add(-int64(n))
}

// removeFirst moves the first response to q. It returns false when the writer has to end.
func (x *responseQueue) removeFirst(q *queuedResponse) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if len(x.responses) == 0 || x.failed {
		x.writing = false
		x.wakeReader()
		return false
	}
	*q = x.responses[0]
	x.responses[0] = queuedResponse{}
	x.responses = x.responses[1:]
	if len(x.responses) == 0 {
		x.responses = nil
	}
	x.countBytes(-q.heldBytes)
	x.wakeReader()
	return true
}

// keepPace waits until the pacer lets the next response go.
func (x *responseQueue) keepPace(clock func() time.Time) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if wait := x.pace.delay(clock()); wait > 0 {
		x.mu.Unlock()
		time.Sleep(wait) // the pacer never asks for more than a millisecond
		x.mu.Lock()
	}
	x.pace.noteResponse(clock(), len(x.responses))
}

// mustWait reports whether the reader must wait for the writer. The caller holds the lock.
func (x *responseQueue) mustWait() bool {
	if x.ended {
		return x.writing
	}
	return x.isFull() || x.draining && x.pending.Load() > 0
}

// isFull reports whether further requests stay unread. When all connections together have queued
// too much, each still has one request in progress. In Kafka it never has more.
func (x *responseQueue) isFull() bool {
	return len(x.responses) >= maxQueued || x.bytes >= maxQueuedBytes ||
		x.writing && x.memory.isTight()
}

// wakeReader wakes the reader if it waits for the queue. The caller holds the lock.
func (x *responseQueue) wakeReader() {
	x.shrank.Broadcast()
	if x.watching && (!x.mustWait() || x.failed) {
		x.socket.SetReadDeadline(time.Unix(1, 0)) // in the past: the read returns at once
	}
}

func (x *responseQueue) setDraining(draining bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.draining = draining
}

// resolve notes that a pending response is ready.
func (x *responseQueue) resolve() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.pending.Add(-1)
	x.wakeReader()
}

// end notes that there will be no further request.
func (x *responseQueue) end() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.ended = true
}

// fail notes that the writer has ended because it could not write.
func (x *responseQueue) fail() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.failed = true
	x.writing = false
	x.wakeReader()
}

// stop waits for the writer, and returns the responses that it did not write.
func (x *responseQueue) stop() []queuedResponse {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.failed = true
	for x.writing {
		x.shrank.Wait()
	}
	left := x.responses
	x.countBytes(-x.bytes)
	x.responses = nil
	return left
}

// respond writes a response, or queues it behind earlier ones.
func (c *conn) respond(q queuedResponse) error {
	_, pending := q.resp.(*api.Pending)
	c.queue.mu.Lock()
	if c.queue.failed {
		c.queue.mu.Unlock()
		c.cancel()
		c.dropResponse(&q)
		return net.ErrClosed
	}
	if q.load.bytes > 0 && c.queue.pace == nil {
		c.queue.pace = new(pacer)
	}
	if !pending && !c.queue.pace.mustWait(q.load, c.srv.now, c.queue.writing) {
		c.queue.mu.Unlock()
		return c.writeResponse(&q)
	}
	defer c.queue.mu.Unlock()
	c.prepareLateRoom(&q)
	c.queue.add(&q)
	if pending && !q.multiplexed {
		c.queue.pending.Add(1)
		c.lastPending = kmsg.Key(q.key)
	}
	if !c.queue.writing {
		c.queue.writing = true
		c.srv.startWriter(c)
	}
	return nil
}

// waitForQueue waits while responseQueue.mustWait is true. It returns false if there will be no
// further request. In the meantime, the connection is not read. So waitForQueue also checks whether
// the client has disconnected, because the waiting requests of such a client must end.
func (c *conn) waitForQueue() bool {
	c.queue.mu.Lock()
	defer c.queue.mu.Unlock()
	for blind := false; c.queue.mustWait() && !c.queue.failed; {
		if blind {
			c.queue.shrank.Wait()
			continue
		}
		c.queue.watching = true
		c.queue.mu.Unlock()
		err := c.reader.waitForDisconnect(c.queue.ended)
		c.queue.mu.Lock()
		c.queue.watching = false
		c.nc.SetReadDeadline(time.Time{})
		// A client that closed its socket resets the connection when it gets a response. The
		// requests that it sent before still count if their turn has come.
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) && c.queue.mustWait() {
			c.logEnd(err)
			return false
		}
		blind = err == nil
	}
	return !c.queue.failed
}

// dropResponse releases a response that will not be written. The connection's context is done. A
// pending response notices that in Wait, and takes the request from where it waits, such as a
// partition.
func (c *conn) dropResponse(q *queuedResponse) {
	if p, ok := q.resp.(*api.Pending); ok {
		q.memory.poll.Return()
		q.resp, _ = p.Wait(c.ctx)
	}
	q.revoke()
	q.release()
}

// writeQueue writes the queued responses in order, and waits for those that are not ready. It ends
// when the queue is empty.
func (c *conn) writeQueue() {
	var q queuedResponse
	defer func() {
		if p := recover(); p != nil {
			c.srv.log.Error("panic while handling a request; closing the connection",
				"remote", c.session.RemoteHost, "panic", p, "stack", string(debug.Stack()))
			c.writerFailed(&q)
		}
	}()
	for c.queue.removeFirst(&q) {
		var err error
		if q.load.bytes > 0 {
			c.queue.keepPace(c.srv.now)
		}
		if p, ok := q.resp.(*api.Pending); ok {
			q.resp, err = c.late.wait(p, &q.memory)
			c.muting.setThrottle(q.resp, q.throttleMs)
			if err == nil && !q.multiplexed { // after an error, no later request may start
				c.queue.resolve()
			}
		}
		switch {
		case err != nil:
		case q.resp == nil && q.encoded == nil:
			c.endWithoutResponse(&q)
		default:
			err = c.writeResponse(&q)
		}
		if err != nil {
			c.logEnd(err)
			c.writerFailed(&q)
			return
		}
	}
}

// writerFailed closes the connection after the writer could not write q. The reader then ends too.
func (c *conn) writerFailed(q *queuedResponse) {
	q.release()
	c.abort()
	c.queue.fail()
}

// endWithoutResponse ends a request that gets no response: a Produce with acks=0.
func (c *conn) endWithoutResponse(q *queuedResponse) {
	c.srv.requests.CountAnswered(q.key, q.follower, c.srv.now().Sub(q.received))
	q.release()
}

// writeResponse sends one response and releases it.
func (c *conn) writeResponse(q *queuedResponse) (err error) {
	defer q.release()
	if c.sender.tlsSocket == nil {
		err = c.writeParts(q)
	} else {
		c.sender.tlsSocket.collect()
		err = errors.Join(c.writeParts(q), c.sender.tlsSocket.flush())
	}
	if err != nil {
		q.revoke()
	}
	return err
}

func (q *queuedResponse) revoke() {
	if r, ok := q.resp.(api.Revocable); ok {
		r.Revoke()
	}
}

func (c *conn) writeParts(q *queuedResponse) error {
	switch r := q.resp.(type) {
	case api.Streamed:
		q.memory.count(r.Held())
		c.sender.progress.hold(q.memory.pool(), r.Records() > uncountedBytes)
		if err := q.streamBody(r, &c.sender); err != nil {
			return err
		}
		if err := c.sender.flush(false); err != nil {
			return err
		}
	default:
		if q.encoded == nil {
			if err := q.encode(q.resp.(kmsg.Response)); err != nil {
				return err
			}
		}
		c.sender.progress.hold(q.memory.pool(), false)
		if err := c.sender.write(q.encoded); err != nil {
			return err
		}
	}
	c.sender.progress.holdNothing()
	c.sender.progress.released.Store(true)
	now := c.srv.now()
	c.usedMs.Store(steady.Ms(now))
	c.srv.requests.CountAnswered(q.key, q.follower, now.Sub(q.received))
	return nil
}

// encode makes the frame of a response.
func (q *queuedResponse) encode(r kmsg.Response) error {
	q.trace.addResponse(r)
	// start with half of the reserved memory, which is about the encoded size, because a growing
	// buffer is copied often
	q.pooled = buffer.Get(max(1, q.memory.held()/2))
	dst := append(q.pooled.B[:0], 0, 0, 0, 0)
	dst = protocol.AppendResponseHeader(dst, q.key, r.GetVersion(), q.correlation)
	dst, err := protocol.Append(dst, r)
	if err != nil {
		return err
	}
	binary.BigEndian.PutUint32(dst, uint32(len(dst)-4))
	q.encoded = dst
	q.resp = nil
	if len(q.pooled.B) > 2*max(len(dst), uncountedBytes) { // the estimate was too high
		q.encoded = slices.Clone(dst)
		q.pooled.Release()
		q.pooled = nil
	}
	q.memory.count(len(dst))
	return nil
}

func (q *queuedResponse) release() {
	q.trace.finish()
	q.trace = nil
	q.memory.release()
	q.pooled.Release()
	q.pooled, q.encoded = nil, nil
	if r, ok := q.resp.(api.Streamed); ok {
		r.Release()
	}
	q.resp = nil
}
