package proxy

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/net/handshake"
	"weir/protocol"
)

// directForwarder forwards all requests of a client to the broker that the client connected to. One
// goroutine forwards requests and another forwards responses (direct_responses.go). The queue
// between them matches each response with its request.
//
// Some responses are made by the proxy itself. Such a response waits until the queue is empty. This
// keeps responses in order, and ensures that only one goroutine writes to the client at a time.
type directForwarder struct {
	conn  *conn
	queue requestQueue

	// The connection to the broker; nil until the first request.
	upstream       *upstreamConn
	toBroker       *sink
	fromBroker     *source
	responsesEnded chan struct{} // closed when the response goroutine has ended
	verifiedAt     time.Time     // see verifyBroker
	hasListed      bool          // a Metadata request has passed verifyBroker
	stopWatching   func() bool   // stops watching the client connection
}

func newDirectForwarder(c *conn) *directForwarder {
	d := &directForwarder{conn: c}
	d.queue.changed.L = &d.queue.mu
	return d
}

// connect opens the connection to the broker if there is none. If the SASL session of an open
// connection is about to expire, connect authenticates again.
func (d *directForwarder) connect() error {
	c := d.conn
	if d.upstream != nil {
		if d.upstream.mustRenewLogin(c.proxy.cfg.Now) {
			return d.reauthenticate()
		}
		return nil
	}
	upstream, err := c.dialUpstream(c.cluster, c.brokerID)
	if err != nil {
		return fmt.Errorf("%w: %w", errDial, err)
	}
	d.upstream = upstream
	d.toBroker = c.proxy.connections.newSink(upstream.Conn)
	d.fromBroker = newSource(upstream.Conn, c.toClient)
	c.fromClient.sink = d.toBroker
	// If the client connection has ended in the meantime, this closes the new one at once.
	d.stopWatching = context.AfterFunc(c.ctx, d.disconnect)
	d.responsesEnded = make(chan struct{})
	go func() {
		defer close(d.responsesEnded)
		defer c.endAfterPanic()
		c.reportFailure("upstream", d.forwardResponses())
		c.end()
	}()
	return nil
}

// disconnect ends the response goroutine, and everything that waits for it.
func (d *directForwarder) disconnect() {
	d.queue.close()
	d.upstream.Close()
}

// reauthenticate authenticates again, between two requests of the client.
func (d *directForwarder) reauthenticate() error {
	d.upstream.renewLogin = time.Time{} // otherwise askBroker would call reauthenticate again
	credentials := d.conn.cluster.config().upstreamLogin()
	if credentials == nil {
		return nil // the configuration has changed; the broker will close the connection
	}
	ctx, cancel := handshake.WithTimeout(d.conn.ctx, d.conn.proxy.cfg.DialTimeout)
	defer cancel()
	err := d.upstream.authenticate(ctx, credentials, d.conn.proxy.cfg.Now, d.askBroker)
	if err != nil {
		return fmt.Errorf("%w: SASL re-authentication: %w", errDial, err)
	}
	return nil
}

// awaitRoom implements forwarder. It bounds the memory of the queue.
func (d *directForwarder) awaitRoom() error {
	if d.queue.isFull() { // the responses that make room need their requests
		if err := d.conn.fromClient.flush(); err != nil {
			return err
		}
	}
	if !d.queue.awaitRoom() {
		return errClosing
	}
	return nil
}

// forwardUnread implements forwarder.
func (d *directForwarder) forwardUnread(request pendingRequest, size int) (done bool, err error) {
	if request.key == int16(kmsg.Produce) && !request.undecodable {
		if request.exchange != nil && request.exchange.Changes() {
			return d.forwardFilteredProduce(request, size)
		}
		request.noResponse, err = d.conn.producesWithoutResponse(size)
		if err != nil {
			return false, err
		}
	}
	if err := d.verifyBroker(&request); err != nil {
		return false, err
	}
	if !request.noResponse && !d.queue.push(request) {
		return false, errClosing
	}
	if err := d.conn.fromClient.forward(4 + size); err != nil {
		return false, err
	}
	if request.noResponse {
		return true, d.conn.finishRequest(&request, 0)
	}
	return true, nil
}

// saslTokenCount is the number of tokens that a client sends after SaslHandshake v0. These tokens
// have no request header.
var saslTokenCount = map[string]int32{
	"PLAIN": 1, "OAUTHBEARER": 1, "SCRAM-SHA-256": 2, "SCRAM-SHA-512": 2,
}

// forwardDecoded implements forwarder.
func (d *directForwarder) forwardDecoded(
	request pendingRequest, decoded kmsg.Request, frame *heldFrame,
) error {
	d.conn.readLogin(&request, decoded)
	if s, ok := decoded.(*kmsg.SASLHandshakeRequest); ok && request.version == 0 {
		request.saslTokens = saslTokenCount[s.Mechanism]
		if request.saslTokens == 0 {
			return fmt.Errorf("%w: SaslHandshake v0 with mechanism %q is not supported; use version 1",
				protocol.ErrMalformed, s.Mechanism)
		}
	}
	if err := d.verifyBroker(&request); err != nil {
		return err
	}
	if q, ok := decoded.(*kmsg.ApiVersionsRequest); ok && (d.conn.cluster.config().Standby != nil || d.upstream.isGuess) {
		// After a switch, or if it is another one, the broker would answer with REBOOTSTRAP_REQUIRED. Java clients
		// 4.4 throw an exception from poll if another response arrives together with that error.
		removeExpectedBroker(q)
		frame.outdated = true
	}
	if request.exchange != nil && request.exchange.Twice {
		duplicate := request
		duplicate.exchange = nil
		duplicate.size = 0
		duplicate.ownResponse = make(chan kmsg.Response, 1) // its response is discarded
		if err := d.sendDecoded(duplicate, decoded, frame); err != nil {
			return err
		}
	}
	if err := d.sendDecoded(request, decoded, frame); err != nil {
		return err
	}
	if request.noResponse {
		return d.conn.finishRequest(&request, 0)
	}
	return nil
}

// sendDecoded sends the original bytes of a request, or a new encoding if the request was changed.
func (d *directForwarder) sendDecoded(
	request pendingRequest, decoded kmsg.Request, frame *heldFrame,
) error {
	if !request.noResponse && !d.queue.push(request) {
		return errClosing
	}
	if !frame.outdated {
		return frame.write(d.toBroker, frame.withLength)
	}
	_, err := frame.writeMessage(d.toBroker, frame.header, decoded)
	return err
}

// respond implements forwarder.
func (d *directForwarder) respond(request pendingRequest, resp kmsg.Response) error {
	d.queue.awaitEmpty()
	if d.conn.ctx.Err() != nil {
		return errClosing
	}
	b, err := encodeResponse(make([]byte, 0, 256), &request, resp)
	if err != nil {
		return err
	}
	if err := d.conn.toClient.write(b); err != nil {
		return err
	}
	return d.conn.finishRequest(&request, len(b))
}

// askBroker implements forwarder. A client's request that is being filtered stays in its source.
func (d *directForwarder) askBroker(req kmsg.Request) (kmsg.Response, error) {
	if err := d.connect(); err != nil {
		return nil, err
	}
	if err := d.conn.fromClient.flush(); err != nil {
		return nil, err
	}
	const correlation = -2 // matches no client request; responses come in order anyway
	frame, err := d.conn.encodeAskedRequest(req, correlation)
	if err != nil {
		return nil, err
	}
	own := pendingRequest{
		key: req.Key(), version: req.GetVersion(), correlation: correlation,
		ownResponse: make(chan kmsg.Response, 1),
	}
	if !d.queue.push(own) {
		return nil, errClosing
	}
	if err := d.toBroker.write(frame); err != nil {
		return nil, err
	}
	select {
	case resp := <-own.ownResponse:
		return resp, nil
	case <-d.conn.ctx.Done():
		return nil, errClosing
	}
}

// awaitResponses implements forwarder.
//
// A client that closed both directions cannot be told apart until the proxy writes to it. The proxy
// therefore also closes its sending side upstream, so that the broker may close first, and waits no
// longer than DrainTimeout. If the proxy itself ends the connection, the client is still there, and
// the sending side stays open: Kafka would not send the response to records that it is replicating.
func (d *directForwarder) awaitResponses() {
	if d.upstream == nil || d.conn.fromClient.flush() != nil {
		return
	}
	half, ok := d.upstream.Conn.(interface{ CloseWrite() error })
	if ok && !d.conn.gate.isClosed() {
		_ = half.CloseWrite() // the response goroutine meets the same error
	}
	t := time.AfterFunc(d.conn.proxy.cfg.DrainTimeout, d.conn.end)
	defer t.Stop()
	d.queue.awaitEmpty()
}

// close implements forwarder.
func (d *directForwarder) close() {
	if d.upstream == nil {
		return
	}
	d.stopWatching()
	d.disconnect()
	<-d.responsesEnded
	d.fromBroker.releaseBuffer()
}
