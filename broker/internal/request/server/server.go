package server

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/request/api"
	"weir/broker/internal/request/logging"
	"weir/broker/internal/request/login"
	"weir/broker/metrics"
	"weir/broker/otel"
	"weir/broker/trace"
	"weir/config"
	"weir/controller"
	"weir/internal/net/socket"
	"weir/internal/report/audit"
	"weir/internal/report/status"
	"weir/internal/sys/budget"
	"weir/internal/sys/steady"
)

// Config has the settings and dependencies of a Server.
type Config struct {
	Settings  *config.Static
	Listeners []*Listener // from Listen
	Logins    *login.Logins
	Streams   Streams
	Budget    *budget.Budget // nil for a part of the process's budget
	Log       *slog.Logger
	Audit     *audit.Log // nil means that Log gets the audit lines
	Now       func() time.Time
	Spans     *otel.Exporter // nil if requests have no spans
	SharedTap *trace.Tap     // also gets the requests, and outlasts the server; may be nil
}

// Streams tells how to recognize connections from other nodes of the cluster, which share a
// listener with clients. With the zero value, no other node can connect.
type Streams struct {
	// OnControllers is set if nodes connect to the controller listeners. Otherwise they connect to
	// the listeners for clients: each node uses the listener with the same name as its own
	// inter-broker listener.
	OnControllers bool
	Keyed         bool // streams are authenticated with cluster.key
	Prefix        byte // the first byte of each such connection; no Kafka request begins with it
	// Accept handles such a connection. read has the bytes that were already read, including
	// Prefix. Accept returns when the connection has ended. If it has refused the connection, the
	// error says why.
	Accept func(nc net.Conn, read []byte) error
	// Deny does the same for a connection whose user may not act as a node, and tells the other
	// end the reason. It returns true if this is normal, because this node is starting.
	Deny func(nc net.Conn, read []byte, reason string) bool
}

// Server accepts connections on all listeners and serves them. It is safe for concurrent use.
type Server struct {
	Tap trace.Tap // copies the requests of a watched client to its watchers

	api           *api.Server  // set before ready is closed
	earlyAPI      *api.Server  // set before earlyReady is closed
	entries       []*api.Entry // by key
	streams       Streams
	listeners     []*Listener
	services      atomic.Pointer[Services]
	logins        *login.Logins
	log           *slog.Logger
	audit         *audit.Log
	now           func() time.Time
	memory        *memory
	maxFrame      int  // socket.request.max.bytes
	sizesSockets  bool // the budget limits socket buffers, because no config does
	sizesSends    bool // socket.send.buffer.bytes is not set
	candidates    candidates
	connQuotas    *connQuotas
	clientQuotas  *clientQuotas
	listenerNames []string      // of the listeners
	maxIdle       time.Duration // connections.max.idle.ms; with 0, idle connections stay open
	ctx           context.Context
	cancel        context.CancelFunc
	ready         chan struct{} // closed by Serve
	earlyReady    chan struct{} // closed by ServeEarly
	crowdSize     int32         // the constant crowdSize, except in tests
	readyConns    chan *conn    // connections of a crowd that have a request
	spareCount    atomic.Int32  // goroutines that receive from readyConns
	queuedConns   chan *conn    // connections that need a writer
	spareWriters  atomic.Int32  // goroutines that receive from queuedConns
	refusals      logging.Repeats
	requests      metrics.Requests
	spans         *otel.Exporter
	outdated      atomic.Bool // see SetOutdated

	mu             sync.Mutex
	conns          map[*conn]struct{}
	open           atomic.Int32 // the size of conns
	closed         bool
	watchingStalls bool
	wasShort       bool // a reservation has waited since watchStalls last looked
	wg             sync.WaitGroup
}

// Start starts to accept connections. It passes streams of other nodes to Config.Streams at once.
// Clients wait until Serve is called. The caller must close the listeners before it calls Close.
func Start(c Config) *Server {
	s := newServer(c)
	s.watchPools()
	s.wg.Add(1 + len(c.Listeners))
	go s.closeIdle()
	for _, l := range c.Listeners {
		go s.acceptFrom(l)
	}
	return s
}

func newServer(c Config) *Server {
	if c.Budget == nil {
		c.Budget = budget.ForNode()
	}
	maxFrame := c.Settings.Int("socket.request.max.bytes")
	slots, names := newConnQuotas(c)
	s := &Server{
		entries:       api.Entries(),
		streams:       c.Streams,
		listeners:     c.Listeners,
		logins:        c.Logins,
		log:           c.Log,
		audit:         cmp.Or(c.Audit, audit.New(c.Log)),
		now:           c.Now,
		spans:         c.Spans,
		memory:        newMemory(c.Budget, c.Settings),
		sizesSends:    !c.Settings.IsSet("socket.send.buffer.bytes"),
		sizesSockets:  !c.Settings.IsSet("socket.receive.buffer.bytes"),
		maxFrame:      maxFrame,
		connQuotas:    slots,
		clientQuotas:  newClientQuotas(c.Settings),
		listenerNames: names,
		maxIdle:       c.Settings.Duration("connections.max.idle.ms"),
		conns:         map[*conn]struct{}{},
		ready:         make(chan struct{}),
		earlyReady:    make(chan struct{}),
		crowdSize:     crowdSize,
		readyConns:    make(chan *conn),
		queuedConns:   make(chan *conn),
	}
	s.Tap.Shared = c.SharedTap
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Serve starts to answer clients, with the settings in a's metadata image. Subscribe Apply
// afterwards, so that the server applies later images.
func (s *Server) Serve(a *api.Server) {
	s.api = a
	img := a.Image()
	s.Apply(nil, img, controller.FullDelta(img))
	close(s.ready)
}

// Apply applies client quotas, and the dynamic settings that limit connections. It is a
// raft.Subscriber. Package broker/internal/replication/replica applies the dynamic settings of logs and producers, and
// handlers read their settings from the image.
func (s *Server) Apply(_, img *controller.Image, delta *controller.Delta) {
	if delta.Quotas {
		s.clientQuotas.setLimits(img)
	}
	changed := func(r controller.Resource) bool { return r.Type == controller.BrokerConfig }
	if !slices.ContainsFunc(delta.Configs, changed) {
		return
	}
	layers := img.Layers(s.api.Config, s.api.NodeID)
	s.connQuotas.setLimits(connLimitsOf(&layers, s.listenerNames))
	s.closeExcess()
}

// SetOutdated tells the server whether the metadata of this node is too old for clients. The server
// then closes their connections, so that they use other brokers. It still answers ApiVersions and
// logins: if a connection ends before that, clients suspect a wrong security protocol.
func (s *Server) SetOutdated(outdated bool) {
	s.outdated.Store(outdated)
	if outdated {
		s.CloseConnections()
	}
}

// CloseConnections closes the connections of all clients, and does not wait for their requests.
func (s *Server) CloseConnections() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		c.abort()
	}
}

// errOutdated ends the connection of a client, see SetOutdated.
var errOutdated = errors.New("this node's metadata is too stale to serve clients")

// needsMetadata reports whether the answer to a request may depend on the metadata.
func needsMetadata(key int16) bool {
	switch kmsg.Key(key) {
	case kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate:
		return false
	}
	return true
}

// isSurvey reports whether a request asks for the health of the nodes. An operator needs that most
// from a node that is sick.
func isSurvey(q kmsg.Request) bool {
	describe, ok := q.(*kmsg.DescribeQuorumRequest)
	return ok && status.WantsSurvey(describe)
}

// Close ends all connections and waits for their goroutines.
func (s *Server) Close() {
	s.cancel()
	s.mu.Lock()
	s.closed = true
	for c := range s.conns {
		c.nc.Close()
	}
	s.mu.Unlock()
	s.wg.Wait()
}

// entryOf returns the table entry of an API key, or nil if the key is not served.
func (s *Server) entryOf(key int16) *api.Entry {
	if key < 0 || int(key) >= len(s.entries) {
		return nil
	}
	return s.entries[key]
}

// Pauses of accept after an error.
const (
	minAcceptPause = 5 * time.Millisecond
	maxAcceptPause = time.Second
)

// acceptFrom takes connections from a listener until it is closed.
func (s *Server) acceptFrom(l *Listener) {
	defer s.wg.Done()
	pause := minAcceptPause
	for {
		nc, err := l.Accept()
		if err == nil {
			pause = minAcceptPause
			s.admit(nc, l)
			continue
		}
		if s.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
			return
		}
		// The process is out of descriptors, or the client reset the connection before it was
		// accepted.
		s.log.Warn("cannot accept a connection", "listener", l.Endpoint.Name, "error", err.Error())
		select {
		case <-time.After(pause):
		case <-s.ctx.Done():
			return
		}
		pause = min(2*pause, maxAcceptPause)
	}
}

// admit starts to serve a new connection if the limits on connections allow it. If it has to wait
// for a free slot, the listener accepts no other connections.
func (s *Server) admit(socket net.Conn, l *Listener) {
	host, port := addressOf(socket)
	if wait := s.clientQuotas.countConnection(host, s.now()); wait > 0 {
		s.closeLater(socket, wait)
		return
	}
	if err := s.connQuotas.addConnection(s.ctx, l.Endpoint.Name, host); err != nil {
		socket.Close()
		if s.ctx.Err() == nil {
			s.log.Warn("connection rejected", "remote", socket.RemoteAddr().String(),
				"listener", l.Endpoint.Name, "error", err.Error())
		}
		return
	}
	c := newConn(s, socket, l)
	c.session.RemoteHost = host
	c.session.RemotePort = port
	if !c.reserveConnection() || !s.addConn(c) {
		s.connQuotas.removeConnection(l.Endpoint.Name, host)
		c.abort()
		c.releaseConnection()
		return
	}
	if s.sizesSockets {
		s.memory.Limits.LimitSocket(socket, s.memory.ClientSockets.Used())
	}
	if s.connQuotas.protected[l.Endpoint.Name] {
		s.closeExcess()
	}
	go s.serveConns(c, c.prepare)
}

// closeLater closes a connection from an address that connects too often. It first waits, because
// the client would otherwise reconnect at once.
func (s *Server) closeLater(nc net.Conn, wait time.Duration) {
	descriptor, ok := s.memory.ClientSockets.TryReserve(1)
	if !ok {
		nc.Close()
		return
	}
	s.wg.Add(1)
	go func() {
		defer s.wg.Done()
		defer descriptor.Release()
		defer nc.Close()
		t := time.NewTimer(wait)
		defer t.Stop()
		select {
		case <-t.C:
		case <-s.ctx.Done():
		}
	}()
}

func (s *Server) addConn(c *conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}
	s.conns[c] = struct{}{}
	s.open.Add(1)
	s.wg.Add(1)
	return true
}

// removeConn removes a connection from the server. For a stream, passStream has already called it.
func (s *Server) removeConn(c *conn) {
	if c.removed {
		return
	}
	c.removed = true
	s.mu.Lock()
	delete(s.conns, c)
	s.mu.Unlock()
	s.open.Add(-1)
	s.connQuotas.removeConnection(c.session.ListenerName, c.session.RemoteHost)
	s.wg.Done()
}

// closeIdle closes connections that were idle for longer than connections.max.idle.ms. As in Kafka,
// a connection is not idle while bytes of a request or a response pass.
func (s *Server) closeIdle() {
	defer s.wg.Done()
	if s.maxIdle <= 0 {
		return
	}
	t := time.NewTicker(max(s.maxIdle/4, 10*time.Millisecond))
	defer t.Stop()
	for last := steady.Ms(s.now()); ; {
		select {
		case <-s.ctx.Done():
			return
		case <-t.C:
		}
		now := steady.Ms(s.now())
		s.mu.Lock()
		for c := range s.conns {
			if !c.noteProgress(last) && now-c.usedMs.Load() > s.maxIdle.Milliseconds() {
				c.abort()
			}
		}
		s.mu.Unlock()
		last = now
	}
}

// closeExcess closes connections if there are more than max.connections, starting with the least
// recently used. It keeps connections of protected listeners.
func (s *Server) closeExcess() {
	n := s.connQuotas.excess()
	if n <= 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []*conn
	for c := range s.conns {
		if !s.connQuotas.protected[c.session.ListenerName] {
			all = append(all, c)
		}
	}
	slices.SortFunc(all, func(a, b *conn) int { return cmp.Compare(a.usedMs.Load(), b.usedMs.Load()) })
	for _, c := range all[:min(n, len(all))] {
		c.abort()
	}
}

// warnRefused logs that a stream of another node was refused, each reason once a minute for a host.
func (s *Server) warnRefused(remote, listener string, err error) {
	var op *net.OpError
	if errors.As(err, &op) { // its text has the remote port, which differs each time
		err = socket.Cause(err)
	}
	if s.refusals.IsNew(s.now(), remote, err.Error()) {
		s.log.Warn("rejected a stream from another node", "remote", remote, "listener", listener,
			"error", err.Error())
	}
}
