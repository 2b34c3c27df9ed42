package proxy

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/net/handshake"
	"weir/protocol"
)

// brokerConn is a connection from a router to one broker. A client connection has several if all
// brokers share one address. A brokerConn's requests are answered in order, so requests from one
// client to one broker keep their order.
type brokerConn struct {
	client          *conn
	cluster         *cluster // of the broker
	brokerID        int32    // -1 for any broker
	upstream        *upstreamConn
	fromBroker      *source
	toBroker        *sink
	lastCorrelation int32

	mu         sync.Mutex
	unanswered []*brokerCall // oldest first
	// The newest request without a response, and when it was sent; 0 after a response to a later
	// request.
	lastSilent   int32
	lastSilentAt time.Time
	err          error // why the connection has ended
	watch        watch

	ended        chan struct{} // closed when the goroutine that reads responses has ended
	stopWatching func() bool   // stops watching the client connection, whose end closes this one
}

// dialBrokerConn connects to a broker of a cluster, or to any of its brokers if id is -1.
func dialBrokerConn(c *conn, to *cluster, id int32) (*brokerConn, error) {
	upstream, err := c.dialUpstream(to, id)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errDial, err)
	}
	b := &brokerConn{
		client: c, cluster: to, brokerID: id, upstream: upstream, ended: make(chan struct{}),
		toBroker: c.proxy.connections.newSink(upstream.Conn), fromBroker: newSource(upstream.Conn, c.toClient),
	}
	b.stopWatching = context.AfterFunc(c.ctx, func() { upstream.Close() })
	go b.readResponses()
	return b, nil
}

// send writes a request with the correlation id of the connection. An error ends the connection.
// The connection then also fails the call, unless it had ended before.
func (b *brokerConn) send(call *brokerCall, frame []byte, stallTimeout time.Duration) error {
	err := b.register(call)
	if err == nil {
		binary.BigEndian.PutUint32(frame[8:], uint32(call.correlation))
		err = b.toBroker.writeWithin(frame, stallTimeout)
	}
	if err != nil {
		b.upstream.Close()
		<-b.ended
	}
	return err
}

// register assigns a correlation id to a call and registers it for the next response. After that
// the connection either completes the call or fails it.
func (b *brokerConn) register(call *brokerCall) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.err != nil {
		return b.err
	}
	b.lastCorrelation++
	call.correlation = b.lastCorrelation
	call.connection = b
	if call.noResponse {
		b.lastSilent = call.correlation
		b.lastSilentAt = b.client.proxy.cfg.Now()
	} else {
		b.unanswered = append(b.unanswered, call)
		b.startWatch()
	}
	return nil
}

// readResponses reads responses until an error occurs.
func (b *brokerConn) readResponses() {
	defer close(b.ended)
	defer func() {
		if p := recover(); p != nil {
			b.end(fmt.Errorf("panic: %v", p))
		}
	}()
	for {
		if err := b.readResponse(); err != nil {
			b.end(err)
			return
		}
	}
}

// readResponse reads the response to the oldest call.
func (b *brokerConn) readResponse() error {
	size, err := b.fromBroker.peekFrameSize(4, maxResponseBytes)
	if err != nil {
		return err
	}
	call := b.oldestCall()
	if call == nil {
		return fmt.Errorf("%w: response of %d bytes without a request", protocol.ErrMalformed, size)
	}
	if err := b.fromBroker.checkCorrelation(size, call.correlation); err != nil {
		return err
	}
	if call.streamLarge && size > peekBytes-4 || call.readTogether && size > freeBytes {
		return b.leaveToWriter(call, size)
	}
	if err := call.readFrame(b.fromBroker, size); err != nil {
		return err
	}
	b.completeOldest(call)
	return nil
}

func (b *brokerConn) oldestCall() *brokerCall {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.unanswered) == 0 {
		return nil
	}
	return b.unanswered[0]
}

// completeOldest completes the oldest call.
func (b *brokerConn) completeOldest(call *brokerCall) {
	b.mu.Lock()
	b.unanswered = b.unanswered[1:]
	if call.correlation > b.lastSilent {
		b.lastSilent = 0
	}
	b.mu.Unlock()
	close(call.done)
}

// leaveToWriter leaves a large response to the writer of the client connection, and waits until the
// writer has taken it.
func (b *brokerConn) leaveToWriter(call *brokerCall, size int) error {
	call.large = b.fromBroker
	call.largeSize = size
	call.largeTaken = make(chan error, 1)
	b.completeOldest(call)
	select {
	case err := <-call.largeTaken:
		return err
	case <-call.ctx.Done():
		return errClosing
	}
}

// refusedWithin is the time in which a broker refuses records with acks=0. A connection that the
// broker closes later was idle.
const refusedWithin = time.Minute

// end ends the connection and fails all its calls. It also closes the client connection if records
// with acks=0 were sent just before: a broker refuses such records by closing the connection, and
// the client must notice it.
func (b *brokerConn) end(err error) {
	b.upstream.Close()
	b.mu.Lock()
	lost := b.unanswered
	refused := b.lastSilent != 0 && b.client.proxy.cfg.Now().Sub(b.lastSilentAt) < refusedWithin
	b.unanswered = nil
	b.err = err
	b.mu.Unlock()

	closedEarly := len(lost) > 0 && (errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF))
	invalid := errors.Is(err, protocol.ErrMalformed) || errors.Is(err, errBudget)
	if (closedEarly || invalid) && b.client.ctx.Err() == nil {
		b.cluster.warnLimited("lost "+err.Error(), "upstream connection lost with requests in flight",
			"broker", b.brokerID, "client", b.client.client.Remote, "error", err.Error())
	}
	if refused && b.client.ctx.Err() == nil {
		b.cluster.metadata.doubt(b.brokerID) // it may no longer be the leader
		b.client.reportFailure("upstream", err)
		b.client.end()
	}
	for _, call := range lost {
		call.err = err
		close(call.done)
	}
}

// hasEnded reports whether the connection has ended.
func (b *brokerConn) hasEnded() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.err != nil
}

// reauthenticate authenticates again, between two requests. If it fails, it ends the connection.
func (b *brokerConn) reauthenticate() error {
	credentials := b.cluster.config().upstreamLogin()
	if credentials == nil {
		return nil // the configuration has changed; the broker will close the connection
	}
	ctx, cancel := handshake.WithTimeout(b.client.ctx, b.client.proxy.cfg.DialTimeout)
	defer cancel()
	err := b.upstream.authenticate(ctx, credentials, b.client.proxy.cfg.Now, b.roundTrip)
	if err != nil {
		b.upstream.Close()
		<-b.ended
	}
	return err
}

// roundTrip sends a request of the proxy itself and waits for the response.
func (b *brokerConn) roundTrip(req kmsg.Request) (kmsg.Response, error) {
	frame, err := encodeOwnRequest(req, 0)
	if err != nil {
		return nil, err
	}
	call := newBrokerCall(b.client, part{brokerID: b.brokerID, request: req})
	if err := b.send(call, frame, 0); err != nil {
		return nil, err
	}
	<-call.done
	return call.takeResponse()
}

// close closes the connection and waits for its goroutine.
func (b *brokerConn) close() {
	b.stopWatching()
	b.upstream.Close()
	<-b.ended
	b.fromBroker.releaseBuffer()
}
