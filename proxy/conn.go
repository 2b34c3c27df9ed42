package proxy

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime/debug"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/net/socket"
	"weir/internal/sys/syserr"
	"weir/protocol"
	"weir/proxy/filter"
	"weir/proxy/recording"
	"weir/security"
)

// conn is a client connection. Its goroutine reads the requests (request.go), and leaves them to a
// forwarder.
type conn struct {
	proxy   *Proxy
	cluster *cluster
	// The broker whose address the client connected to; -1 for the bootstrap address.
	brokerID     int32
	mayBeUnknown bool // brokerID is from a server name
	view         clientView
	ctx          context.Context
	cancel       context.CancelFunc

	clientConn net.Conn
	recorded   net.Conn // clientConn, wrapped by the recorder; nil if nothing is recorded
	fromClient *source
	toClient   *sink
	forwarder  forwarder // nil until the client may send requests
	// The method of the forwarder, bound once: binding it for each request would allocate memory.
	askBroker func(kmsg.Request) (kmsg.Response, error)
	// peekProduceStart for the next request, of produceSize bytes; also bound once.
	peekProduce func() (protocol.ProduceStart, error)
	produceSize int

	client   filter.Client
	clientID string // of the latest request
	// The client can see only one broker at an address: see showOneBroker.
	seesOneBroker atomic.Bool
	isNotKafkaJS  bool         // see recognizeKafkaJS
	splitWaitMs   atomic.Int32 // see leaveSession
	login         clientLogin
	passing       passingLogin
	// SASL tokens without headers that are still to come (SaslHandshake v0)
	saslTokens atomic.Int32
	// A SASL exchange has begun, and is not known to be complete: see noteAuthentication.
	isAuthenticating atomic.Bool
	sessions         openSessions

	mu     sync.Mutex
	ended  bool
	failed bool // the reason for the end was logged

	gate     gate // see finish
	lifetime lifetime
}

// forwarder carries the requests of one client to brokers, and the responses back in the order of
// the requests. directForwarder does so for clients that connect to each broker. router does so if
// all brokers share one address.
//
// Only the goroutine that reads the client's requests calls these methods.
type forwarder interface {
	// awaitRoom waits until the client may send another request.
	awaitRoom() error
	// forwardUnread forwards the client's next request, of size bytes, without decoding it as a
	// whole. If that is impossible, it takes no bytes and returns false.
	forwardUnread(request pendingRequest, size int) (done bool, err error)
	// forwardDecoded forwards a request that was read into frame and decoded.
	forwardDecoded(request pendingRequest, decoded kmsg.Request, frame *heldFrame) error
	// respond answers a request with a response that the proxy has made.
	respond(request pendingRequest, resp kmsg.Response) error
	// askBroker sends a request of the proxy itself to a broker, and waits for the response.
	askBroker(req kmsg.Request) (kmsg.Response, error)
	// awaitResponses waits for the responses to all requests. No request may follow.
	awaitResponses()
	// close ends the connections to brokers. The client connection has ended already.
	close()
}

func newConn(l *listener, nc net.Conn) *conn {
	socket.Plain(nc)
	c := &conn{
		proxy: l.cluster.proxy, cluster: l.cluster, brokerID: l.brokerID,
		clientConn: nc, fromClient: newSource(nc, nil), toClient: l.cluster.proxy.connections.newSink(nc),
		client: filter.Client{Remote: nc.RemoteAddr().String()},
		view:   clientView{cluster: l.cluster, generation: l.cluster.generation.Load(), host: localHost(nc)},
	}
	c.splitWaitMs.Store(maxSplitWaitMs)
	c.fromClient.gate = &c.gate
	c.gate.isHeld = c.isInConversation
	c.lifetime = newLifetime(c.proxy.cfg.Now())
	c.ctx, c.cancel = context.WithCancel(c.proxy.ctx)
	return c
}

// serve forwards requests and responses until the connection ends.
func (c *conn) serve() {
	defer c.close()
	defer c.endAfterPanic()
	if err := c.readPreamble(); err != nil {
		c.reportFailure("client", err)
		return
	}
	if r := c.proxy.cfg.Recorder; r != nil {
		about := recording.Record{Broker: c.brokerID, Cluster: c.cluster.name, Remote: c.client.Remote}
		c.recorded = r.Tape(c.clientConn, about)
		c.fromClient = newSource(c.recorded, nil)
		c.fromClient.gate = &c.gate
		c.toClient = c.proxy.connections.newSink(c.recorded)
	}
	switch s := c.cluster.topicSites(); {
	case s != nil:
		c.forwarder = newTopicRouter(c, s)
	case c.cluster.config().Single:
		c.forwarder = newRouter(c)
	default:
		c.forwarder = newDirectForwarder(c)
	}
	c.askBroker = c.forwarder.askBroker
	c.peekProduce = func() (protocol.ProduceStart, error) {
		start, err := c.peekProduceStart(c.produceSize)
		return start.ProduceStart, err
	}
	err := c.handleRequests()
	c.reportFailure("client", err)
	// Like Kafka, answer the requests that precede the end of the connection or an invalid
	// request. A producer that misses a response sends its records again.
	for _, target := range []error{io.EOF, protocol.ErrMalformed, errLogin, errWrongBroker, errFinished} {
		if errors.Is(err, target) {
			c.forwarder.awaitResponses()
			break
		}
	}
	if errors.Is(err, errFinished) {
		c.part()
	}
}

// readPreamble reads what precedes the first request: the header of a load balancer and the TLS
// handshake.
func (c *conn) readPreamble() error {
	if c.cluster.config().ProxyProtocol {
		if err := c.readBalancerHeader(); err != nil {
			return err
		}
	}
	tc, ok := c.clientConn.(*tls.Conn)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.ctx, c.proxy.cfg.DialTimeout)
	defer cancel()
	if err := tc.HandshakeContext(ctx); err != nil {
		// Load balancers connect and reset the connection to find out whether the port is open.
		sentNothing := tc.ConnectionState().Version == 0 && syserr.IsReset(err)
		if errors.Is(err, io.EOF) || sentNothing || c.ctx.Err() != nil {
			return errClosing
		}
		c.auditFailure(fmt.Errorf("TLS handshake: %w", err))
		return fmt.Errorf("%w: TLS: %w", protocol.ErrMalformed, err)
	}
	state := tc.ConnectionState()
	if len(state.PeerCertificates) > 0 {
		who, err := nameCertificate(state.PeerCertificates[0], c.cluster.config().CertificateNames)
		if err != nil {
			c.auditFailure(err)
			return err
		}
		c.passing.certificate = who
		c.client.Identify(who)
	}
	var err error
	if c.cluster.config().SNI {
		c.brokerID, err = c.cluster.brokerByServerName(state.ServerName)
		c.mayBeUnknown = c.brokerID >= 0
	}
	if state.ServerName != "" && !security.Covers(c.cluster.config().TLS, c.view.host) {
		c.view.host = state.ServerName // the client could not verify the address
	}
	return err
}

// meteredBroker returns the broker in the metrics of a request. Clients can invent ids in server names, and
// each id would be a time series.
func (c *conn) meteredBroker() int32 {
	if c.mayBeUnknown {
		if c.mayBeUnknown = c.cluster.offeredBroker(c.brokerID) == nil; c.mayBeUnknown {
			return -1
		}
	}
	return c.brokerID
}

// endAfterPanic recovers from a panic, and ends only the connection that caused it.
func (c *conn) endAfterPanic() {
	if p := recover(); p != nil {
		c.cluster.log.Error("panic while serving a connection; closing the connection",
			"client", c.client.Remote, "panic", p, "stack", string(debug.Stack()))
		c.end()
	}
}

// end closes the client connection. The end of c.ctx closes the connections to brokers. All their
// goroutines then end by themselves.
func (c *conn) end() {
	c.mu.Lock()
	c.ended = true // before other goroutines meet closed connections: see reportFailure
	c.mu.Unlock()
	c.cancel()
	c.clientConn.Close()
}

// close ends the connection, and waits until its goroutines have ended and its buffers are
// released.
func (c *conn) close() {
	c.end()
	if c.forwarder != nil {
		c.forwarder.close()
	}
	c.fromClient.releaseBuffer()
	if c.recorded != nil {
		c.recorded.Close()
	}
}
