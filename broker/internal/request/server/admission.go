package server

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/sys/budget"
	"weir/protocol"
)

// A connection reserves a descriptor and its memory when it is accepted. Nodes may share a listener
// with clients, so a connection that finds the clients' share exhausted is not closed immediately.
// It becomes a candidate for the nodes' descriptors, and stays only if it turns out to be a node's.

// The memory of a busy connection: two stacks, and the buffers below uncountedBytes.
const (
	plainConnBytes = 24 << 10
	tlsConnBytes   = 48 << 10
)

const (
	// silentGrace is how long a candidate that has sent nothing keeps its place from a newer one. A
	// node's first bytes follow the last packet of the TCP handshake, whatever the round trip.
	silentGrace = 20 * time.Millisecond
	// candidateTimeout is how long a candidate has to authenticate and identify itself.
	candidateTimeout = 10 * time.Second
)

// errRejected closes a connection that the limits of the process leave no capacity for.
var errRejected = errors.New("too many connections")

// admission holds what a connection has reserved.
type admission struct {
	socket, memory budget.Lease
	candidate      *candidate // nil once the connection may stay
	isNode         bool       // mayJoin has returned true
}

type candidate struct {
	conn     *conn
	reason   error // why it is no client
	accepted time.Time
	timeout  *time.Timer
	hasSent  atomic.Bool
}

// candidates lists a server's candidates, oldest first.
type candidates struct {
	mu   sync.Mutex
	list []*candidate
}

// reserveAsClient reserves the descriptor and the memory of a client's connection.
func (c *conn) reserveAsClient() error {
	m := c.srv.memory
	socket, ok := m.ClientSockets.TryReserve(1)
	if !ok {
		return fmt.Errorf("%w: %s of %d allows %d; raise it, or close unused clients", errRejected,
			m.ClientSockets.Source(), m.Limits.Files, m.ClientSockets.Size())
	}
	cost, memory := plainConnBytes, m.Connections.Empty()
	if c.tls != nil {
		cost = tlsConnBytes
	}
	if c.srv.connQuotas.isConfigured(c.session.ListenerName) {
		memory.Resize(cost)
	} else if !memory.TryResize(cost) {
		socket.Release()
		return fmt.Errorf("%w: %s allows %d; raise it, or close unused clients", errRejected,
			m.Connections.Source(), m.Connections.Size()/cost)
	}
	c.admission.socket.Release()
	c.admission.socket, c.admission.memory = socket, memory
	return nil
}

// reserveConnection admits a new connection as a client or as a candidate, or returns false.
func (c *conn) reserveConnection() bool {
	reason := c.reserveAsClient()
	if reason == nil {
		return true
	}
	s, ok := c.srv, false
	// Most of the pool remains for nodes that have identified themselves.
	if s.streams.Accept != nil && s.candidates.makeRoom(max(s.memory.NodeSockets.Size()/3, 1)) {
		c.admission.socket, ok = s.memory.NodeSockets.TryReserve(1)
	}
	if !ok {
		c.reject(reason)
		return false
	}
	k := &candidate{conn: c, reason: reason, accepted: time.Now()}
	k.timeout = time.AfterFunc(candidateTimeout, func() { s.candidates.evict(k) })
	c.admission.candidate = k
	s.candidates.mu.Lock()
	defer s.candidates.mu.Unlock()
	s.candidates.list = append(s.candidates.list, k)
	return true
}

// makeRoom reports whether there are fewer than limit candidates, after evicting a silent one if
// necessary.
func (x *candidates) makeRoom(limit int) bool {
	const most = 64 // their memory is not reserved
	for {
		x.mu.Lock()
		list := slices.Clone(x.list)
		x.mu.Unlock()
		if len(list) < min(limit, most) {
			return true
		}
		i := slices.IndexFunc(list, (*candidate).isSilent)
		if i < 0 {
			return false
		}
		time.Sleep(silentGrace - time.Since(list[i].accepted)) // later connections wait in the backlog
		if list[i].isSilent() {
			x.evict(list[i])
		}
	}
}

func (x *candidates) evict(k *candidate) {
	if x.remove(k) {
		k.conn.reject(k.reason)
	}
}

// remove reports whether k was still a candidate.
func (x *candidates) remove(k *candidate) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	n := len(x.list)
	x.list = slices.DeleteFunc(x.list, func(other *candidate) bool { return other == k })
	return len(x.list) < n
}

// isSilent reports whether no byte has arrived. It asks the kernel too, because the connection's
// goroutine may not have run yet.
func (k *candidate) isSilent() bool {
	socket := frameReader{raw: descriptorOf(k.conn.nc)}
	return socket.unreadBytes() == 0 && !k.hasSent.Load()
}

// awaitFirstByte waits until the peer has sent something, without consuming it. For TLS without a
// descriptor that is impossible, and the candidate counts as not silent.
func (k *candidate) awaitFirstByte() {
	if c := k.conn; c.tls == nil && c.reader.raw == nil {
		_, _ = c.reader.peekByte() // the next read finds the error
	} else {
		socket := frameReader{raw: descriptorOf(c.nc)}
		socket.waitUntilReadable()
	}
	k.hasSent.Store(true)
}

// judgeCandidate decides by a request whether a candidate may stay.
func (c *conn) judgeCandidate(h protocol.Header) error {
	if c.login != nil && c.login.state != loggedIn && isNode(h.ClientID) {
		return nil // its principal is not known yet
	}
	if !c.isFromNode(h) {
		if err := c.reserveAsClient(); err != nil {
			c.reject(err)
			return err
		}
	}
	c.endCandidacy()
	return nil
}

// isFromNode reports whether a request has a node's client id, and its principal may act as a node.
func (c *conn) isFromNode(h protocol.Header) bool {
	if !isNode(h.ClientID) || c.login != nil && c.login.state != loggedIn {
		return false
	}
	c.admission.isNode = c.admission.isNode || c.mayJoin()
	return c.admission.isNode
}

func (c *conn) endCandidacy() {
	if k := c.admission.candidate; k != nil {
		k.timeout.Stop()
		c.srv.candidates.remove(k)
		c.admission.candidate = nil
	}
}

// releaseConnection returns the reservations of a closed connection.
func (c *conn) releaseConnection() {
	c.endCandidacy()
	c.admission.socket.Release()
	c.admission.memory.Release()
}

// reject closes the connection, and logs the reason at most once a minute for each host.
func (c *conn) reject(reason error) {
	if remote := c.nc.RemoteAddr().String(); c.srv.refusals.IsNew(c.srv.now(), remote, reason.Error()) {
		c.srv.log.Warn("connection rejected", "remote", remote, "listener", c.session.ListenerName,
			"error", reason.Error())
	}
	c.abort()
}
