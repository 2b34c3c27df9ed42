package server

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime/debug"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/request/api"
	"weir/broker/internal/request/login"
	"weir/internal/net/socket"
	"weir/internal/report/audit"
	"weir/internal/sys/budget"
	"weir/internal/sys/steady"
	"weir/membership/stream"
	"weir/protocol"
	"weir/security/acl"
)

// conn is the connection of one client. One goroutine, serve, reads requests and runs their
// handlers in order. It also writes the responses, unless an earlier one is not ready: then
// responses are queued, and a second goroutine writes them until the queue is empty
// (response_queue.go). Requests take effect in order (request_order.go), and the responses keep
// the order of the requests.
type conn struct {
	srv             *Server
	api             *api.Server     // nil until the broker is ready, or responds early
	keepOpen        func() bool     // undoes closeAtStart, unless it is too late; may be nil
	nc              net.Conn        // the socket, also under TLS
	tls             *tls.Conn       // nil: the listener has no TLS
	security        *login.Listener // nil: a PLAINTEXT listener
	login           *saslLogin      // nil: the listener has no SASL
	reader          frameReader
	sender          sender
	session         api.Session
	ctx             context.Context // done when the connection is closed
	cancel          context.CancelFunc
	usedMs          atomic.Int64 // when bytes were last read or written, by steady.Ms
	passedBytes     int64        // bytes in both directions when closeIdle last looked
	removed         bool         // Server.removeConn was called; used by serve's goroutine only
	hasValidRequest bool         // the client has sent a request that Kafka's protocol knows
	hasFollowed     bool         // it has sent the Fetch of a follower
	request         requestMemory
	admission       admission
	trace           *traced  // nil unless the request is traced
	lastPending     kmsg.Key // of the last request that returned an api.Pending
	muting          muting
	queue           responseQueue
	late            *lateRoom // nil until a response is queued
}

// newConn creates a connection and its session. Clients are anonymous until they log in.
func newConn(s *Server, nc net.Conn, l *Listener) *conn {
	c := &conn{srv: s, nc: nc, muting: muting{now: s.now}}
	c.queue.setUp(nc, s.memory)
	c.ctx, c.cancel = context.WithCancel(s.ctx)
	raw := descriptorOf(nc)
	socket.Plain(nc)
	c.reader = frameReader{
		transport:   nc,
		raw:         raw,
		max:         s.maxFrame,
		limit:       requestLimit,
		memory:      s.memory,
		ctx:         c.ctx,
		usesReserve: c.usesReserve,
	}
	c.sender = sender{conn: nc, raw: raw, records: s.memory.Records}
	c.session = api.Session{
		ListenerName:     l.Endpoint.Name,
		SecurityProtocol: l.Endpoint.SecurityProtocol(),
		OnController:     l.Endpoint.Controller,
		Principal:        "User:ANONYMOUS",
	}
	if raw != nil {
		c.session.Peer = c
	}
	c.markUsed()
	if caller, ok := nc.(*callerConn); ok {
		c.session.Principal, c.session.Service = caller.principal, caller.service
	} else if c.security = s.logins.Listener(l.Endpoint.Name); c.security != nil {
		c.setUpSecurity()
	}
	return c
}

// serve reads and answers requests until the connection and its writer have ended. It returns true
// if another goroutine must continue to serve the connection.
func (c *conn) serve(begin func() bool) (again bool) {
	defer func() {
		if p := recover(); p != nil {
			c.srv.log.Error("panic while serving a request; closing the connection",
				"remote", c.session.RemoteHost, "panic", p, "stack", string(debug.Stack()))
		}
	}()
	defer func() {
		if !again {
			c.stop()
		}
	}()
	if !begin() {
		return false
	}
	for handled := false; ; handled = true {
		isCrowd := c.srv.open.Load() > c.srv.crowdSize
		if handled && isCrowd && (c.reader.r == c.reader.w || c.mustWait()) {
			return true // the connection has to wait
		}
		// When memory is short, waitForQueue would not notice the request that interrupts a Fetch.
		if c.session.IsInterruptible() && !c.waitForTurn() {
			return false
		}
		if !c.waitForQueue() || !c.waitForTurn() || !c.waitUntilUnmuted() {
			return false
		}
		frame, err := c.reader.nextFrame()
		if err == nil {
			c.markUsed()
			if c.login != nil && c.login.tokensOnly {
				err = c.login.answerToken(frame)
			} else {
				err = c.handleRequest(frame)
			}
			c.reader.releaseFrame()
		}
		if err != nil {
			c.logEnd(cmp.Or(c.login.failure(), err))
			if answersBefore(err) {
				c.finishAnswers()
			}
			return false
		}
	}
}

// answersBefore reports whether the client still gets the responses to its earlier requests when
// err ends the connection. Without them, a producer would write the records of those requests
// again.
func answersBefore(err error) bool {
	var refusal *loginError
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, protocol.ErrMalformed) || errors.Is(err, api.ErrInjected) || errors.Is(err, api.ErrOldMetadata) ||
		errors.Is(err, errExpired) || errors.Is(err, budget.ErrTooLarge) || errors.As(err, &refusal)
}

// prepare runs before the first request. On a secured listener, it authenticates the client. If the
// connection is a stream of another node, it passes the stream to Config.Streams. Clients wait
// until the broker is ready to answer. prepare returns false if there will be no request.
func (c *conn) prepare() bool {
	if k := c.admission.candidate; k != nil {
		k.awaitFirstByte()
	}
	if c.security != nil && !c.authenticate() {
		return false
	}
	if _, isCaller := c.nc.(*callerConn); isCaller {
		return c.waitForBroker(false)
	}
	return !c.passStream() && (c.api != nil || c.waitForBroker(c.login == nil)) && !c.passRelay()
}

// waitForBroker waits until the broker can answer clients, or with orEarly until it responds early. It
// returns false when the connection is closed.
//
// A client that speaks TLS on a listener without it need not wait, because serve disconnects it. It
// may be another node, which then tries without TLS.
func (c *conn) waitForBroker(orEarly bool) bool {
	select {
	case <-c.srv.ready:
		c.api = c.srv.api
		return true
	default:
		if k := c.admission.candidate; k != nil { // it would keep its place from the nodes that readiness needs
			c.reject(k.reason)
			return false
		}
		if c.api == nil && c.security == nil && c.reader.beginsTLS() {
			return true
		}
	}
	var early <-chan struct{}
	if orEarly && !c.session.OnController {
		early = c.srv.earlyReady
	}
	select {
	case <-early:
		c.api = c.srv.earlyAPI
		return true
	case <-c.srv.ready:
		c.api = c.srv.api
		return true
	case <-c.ctx.Done():
		return false
	}
}

// passStream passes the connection of another node to Config.Streams, and returns true when that
// connection has ended. For a client's connection, it returns false at once.
func (c *conn) passStream() bool {
	streams := &c.srv.streams
	if streams.Accept == nil || c.session.OnController != streams.OnControllers {
		return false
	}
	first, err := c.reader.peekByte()
	if errors.Is(err, io.EOF) {
		return true // a node that checks whether this process is running must not wait for the broker
	}
	if err != nil || first != streams.Prefix {
		return false // the first read of a request finds the same error
	}
	remote := c.nc.RemoteAddr().String()
	if !c.mayJoin() {
		c.denyStream(remote)
		return true
	}
	c.endCandidacy()
	c.srv.removeConn(c) // the limits on clients do not apply
	if err := streams.Accept(c.transport(), c.reader.takeRest()); err != nil && c.ctx.Err() == nil {
		if stream.IsKeyError(err) {
			c.auditFailure("AuthenticateNode", err)
		}
		c.srv.warnRefused(remote, c.session.ListenerName, err)
	}
	return true
}

// denyStream refuses a stream whose user may not act as a node.
func (c *conn) denyStream(remote string) {
	err := fmt.Errorf("%s is not authorized to act as a node: add it to super.users, or grant it "+
		"ClusterAction on the cluster", c.session.Principal)
	if normal := c.srv.streams.Deny(c.transport(), c.reader.takeRest(), err.Error()); !normal {
		c.srv.audit.Denied(audit.Event{
			Principal: c.session.Principal, Address: remote, Listener: c.session.ListenerName,
			Operation: acl.ClusterAction.String(), Resource: "Cluster:" + acl.ClusterName,
		})
		c.srv.warnRefused(remote, c.session.ListenerName, err)
	}
}

// finishAnswers waits until the requests before the end of the connection are answered. A client
// that stops sending, or sends an invalid request, may still read. Kafka reads a request only after
// the one before it is answered, so it sees the end no earlier. A client that has closed the
// connection looks the same here. It is noticed when a response is written, or by the kernel's
// keep-alive.
func (c *conn) finishAnswers() {
	c.reader.releaseAll()
	c.request.release()
	c.queue.end()
	c.waitForQueue()
}

// HasClosed implements api.Session.Peer.
func (c *conn) HasClosed() (closed bool) {
	err := descriptorOf(c.nc).Control(func(fd uintptr) { closed = stoppedSending(fd) })
	return closed || err != nil
}

// abort closes the connection. Its goroutines end soon after.
func (c *conn) abort() {
	c.cancel()
	c.nc.Close()
}

// stop closes the connection, waits for the writer, and gives all memory back.
func (c *conn) stop() {
	c.abort()
	for _, q := range c.queue.stop() {
		c.dropResponse(&q)
	}
	if c.api != nil {
		c.api.Disconnected(&c.session)
	}
	c.reader.releaseAll()
	c.request.release()
	c.releaseConnection()
}

// logEnd logs why the connection ends: nothing for an orderly end, one line for a client's fault. A
// client that never sent a valid request is a port scanner or speaks another protocol. Such clients
// return often and send other bytes each time, so each host is logged once a minute.
func (c *conn) logEnd(err error) {
	var refusal *loginError
	if errors.As(err, &refusal) {
		c.logRefusal(err)
		return
	}
	if errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) || c.ctx.Err() != nil {
		return
	}
	remote := c.nc.RemoteAddr().String()
	if errors.Is(err, budget.ErrTooLarge) { // clients retry such a request until it expires
		if c.srv.refusals.IsNew(c.srv.now(), remote, "too large") {
			c.srv.log.Warn("request rejected: send smaller requests, or raise the limit", "remote", remote,
				"listener", c.session.ListenerName, "error", err.Error())
		}
		return
	}
	if errors.Is(err, protocol.ErrMalformed) {
		if c.hasValidRequest || c.srv.refusals.IsNew(c.srv.now(), remote, "no request") {
			c.srv.log.Warn("connection closed", "remote", remote,
				"listener", c.session.ListenerName, "error", err.Error())
		}
		return
	}
	c.srv.log.Debug("connection lost", "remote", remote, "error", err.Error())
}

func (c *conn) markUsed() { c.usedMs.Store(steady.Ms(c.srv.now())) }

// noteProgress reports whether bytes have passed since closeIdle last called it, at the time last.
// If so, the connection counts as used at that time or later, even if no request or response is
// complete.
func (c *conn) noteProgress(last int64) bool {
	read := c.reader.progress.passedBytes.Load() + int64(c.reader.unreadBytes())
	passed := read + c.sender.progress.passedBytes.Load()
	if passed == c.passedBytes {
		return false
	}
	c.passedBytes = passed
	if used := c.usedMs.Load(); used < last {
		c.usedMs.CompareAndSwap(used, last)
	}
	return true
}

// serves reports whether the client may use this version of an API key.
func (c *conn) serves(entry *api.Entry, h protocol.Header) bool {
	return c.api.Serves(&c.session, entry, h.Version, isNode(h.ClientID))
}

// isNode reports whether a client id is that of another node, such as broker-1-fetcher. Any client
// can have such a name, so it must not give permissions.
func isNode(clientID []byte) bool {
	id, isBroker := bytes.CutPrefix(clientID, []byte("broker-"))
	rest := bytes.TrimLeft(id, "0123456789")
	return isBroker && len(rest) < len(id) && bytes.HasPrefix(rest, []byte("-")) ||
		string(clientID) == login.NodeClientID
}

// decodeBody decodes the body of a request. It reserves the memory for it in c.
func (c *conn) decodeBody(entry *api.Entry, h protocol.Header, body []byte) (kmsg.Request, error) {
	if c.serves(entry, h) {
		q := protocol.NewRequest(h)
		if err := protocol.Decode(q, body, c); err != nil {
			return nil, fmt.Errorf("a request of %d bytes: %w", len(body), err)
		}
		return q, nil
	}
	if h.Key == int16(kmsg.ApiVersions) {
		// KIP-511: the response has version 0 and the supported versions
		return kmsg.NewPtrApiVersionsRequest(), nil
	}
	return nil, fmt.Errorf("%w: %s v%d is not supported", protocol.ErrMalformed, entry.API.Name,
		h.Version)
}

// handleRequest decodes one request, calls its handler, and writes or queues the response. An error
// ends the connection.
func (c *conn) handleRequest(frame []byte) error {
	h, body, err := protocol.ParseHeader(frame)
	if err != nil {
		return err
	}
	if c.isEarly() {
		if err := c.awaitHandlers(h); err != nil {
			return err
		}
	}
	if c.admission.candidate != nil {
		if err := c.judgeCandidate(h); err != nil {
			return err
		}
	}
	entry := c.srv.entryOf(h.Key)
	if entry == nil || !entry.Served(c.session.OnController) {
		return fmt.Errorf("%w: API key %d is not supported on this listener", protocol.ErrMalformed, h.Key)
	}
	c.hasValidRequest = c.hasValidRequest || c.serves(entry, h)
	call := api.Call{Header: h, Session: &c.session, Received: c.srv.now(), Room: (*answerRoom)(c)}
	if c.login != nil {
		if err := c.login.checkOrder(entry, call.Received); err != nil {
			return c.refuseOutOfOrder(h, err)
		}
	}
	c.beginRequest(h)
	if call.Body, err = c.decodeBody(entry, h, body); err != nil {
		return err
	}
	if c.srv.outdated.Load() && needsMetadata(h.Key) && !isSurvey(call.Body) {
		return errOutdated
	}
	if err := c.reserveLikelyResponse(call.Body); err != nil {
		return err
	}
	charge := c.beginCharge(&call)
	resp, err := c.callHandler(entry, &call)
	if err != nil {
		return err
	}
	var refused error
	if c.login != nil {
		if refused = c.login.finishRequest(resp); refused != nil && c.isEarly() {
			return refused
		}
	}
	q := queuedResponse{
		trace:       c.trace,
		key:         h.Key,
		version:     h.Version,
		correlation: h.CorrelationID,
		resp:        resp,
		memory:      c.takeResponse(),
		received:    call.Received,
		multiplexed: isMultiplexed(h),
		follower:    fromFollower(call.Body),
		load:        loadOf(call.Body, len(frame)),
	}
	if q.follower {
		c.enlargeSendBuffer(h)
	}
	if charge != nil {
		q.throttleMs = charge.countRequest(&call, len(frame))
		c.muting.setThrottle(resp, q.throttleMs)
	}
	if resp == nil {
		c.endWithoutResponse(&q)
		c.request.release()
		return nil
	}
	err = c.measureResponse(&q, entry)
	c.request.release()
	if err != nil {
		q.release()
		return err
	}
	if err := c.respond(q); err != nil {
		return err
	}
	if c.isEarly() && needsMetadata(h.Key) {
		c.closeAtStart()
	}
	return refused
}

// measureResponse sets how many bytes a response holds while it is queued. It encodes the response
// if that takes no further data.
func (c *conn) measureResponse(q *queuedResponse, entry *api.Entry) (err error) {
	switch r := q.resp.(type) {
	case *api.Pending:
		q.heldBytes = queuedCost + max(c.request.decodedBytes, r.Held)
		c.muting.mayMute = c.muting.mayMute || entry.API.Answers == protocol.Controller
		c.parkResponse(&q.memory, r)
	case kmsg.Response:
		// It may alias the frame and the request, which must not stay in memory for a slow reader.
		err = q.encode(r)
		q.heldBytes = queuedCost + len(q.encoded)
	case api.Streamed:
		q.memory.count(r.Held())
		q.heldBytes = queuedCost + r.Held() + r.Records()
	}
	return err
}

// addressOf returns the host and the port of the client.
func addressOf(nc net.Conn) (host, port string) {
	address := nc.RemoteAddr().String()
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return address, "" // not an IP address
	}
	return host, port
}
