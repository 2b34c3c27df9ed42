package web

import (
	"container/list"
	"context"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/net/httpmemory"
	"weir/internal/sys/budget"
)

const (
	// reserved is the number of connections to an address that only serve probes and metrics.
	reserved = 64
	// quietTime is how long a connection must have had no request before it is closed for another.
	quietTime = time.Second
	// extraQuietTime replaces it if all reserved connections are taken too.
	extraQuietTime = 250 * time.Millisecond
	// connectionBytes is the memory of a connection: stacks, buffers and TLS state.
	connectionBytes = 48 << 10
)

// connections are those to one address. If there are too many, the connection that has had no
// request for the longest time is closed. If all of them are in use, further connections can only
// get the pages that are always served. So probes are answered however many pages people have open.
// These extra connections are outside the budget, so Kafka's clients cannot take them either.
type connections struct {
	limit, maxExtra int
	budget          *budget.Budget

	mu    sync.Mutex
	all   map[net.Conn]*connection
	extra int       // connections of all with isExtra
	quiet list.List // of the connections without a request, the longest first
}

type connection struct {
	net.Conn
	all            *connections
	isExtra        bool // it holds no leases
	socket, memory budget.Lease
	quietSince     time.Time     // when its last request ended
	place          *list.Element // in quiet, or nil
}

type connectionKey struct{}

// newConnections lowers the limit to a part of the budget, so that idle connections to all of a
// broker's HTTP services leave at least half to Kafka's clients.
func newConnections(limit int, b *budget.Budget) *connections {
	parts := 6
	if httpmemory.IsStandalone() {
		parts = 2
	}
	sockets := b.ClientSockets.Size()
	return &connections{
		limit:    max(min(limit, sockets/parts, b.Connections.Size()/connectionBytes/parts), 1),
		maxExtra: min(reserved, max(sockets/36, 2)),
		budget:   b, all: map[net.Conn]*connection{},
	}
}

// add is the ConnContext of an http.Server.
func (c *connections) add(ctx context.Context, conn net.Conn) context.Context {
	c.mu.Lock()
	defer c.mu.Unlock()
	added := &connection{Conn: conn, all: c, isExtra: true,
		socket: c.budget.ClientSockets.Empty(), memory: c.budget.Connections.Empty()}
	c.all[conn] = added
	c.extra++
	for !c.admit(added) && c.closeOldest(quietTime) {
	}
	added.rest()
	return context.WithValue(ctx, connectionKey{}, added)
}

// admit makes an extra connection a regular one, if the limit and the budget allow it.
func (c *connections) admit(conn *connection) bool {
	if len(c.all)-c.extra >= c.limit || !conn.socket.TryResize(1) || !conn.memory.TryResize(connectionBytes) {
		conn.socket.Release()
		return false
	}
	conn.isExtra = false
	c.extra--
	return true
}

func (c *connections) remove(conn *connection) {
	conn.wake()
	delete(c.all, conn.Conn)
	conn.socket.Release()
	conn.memory.Release()
	if conn.isExtra {
		c.extra--
	}
}

// makeRoom reports whether another connection may be added.
func (c *connections) makeRoom() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.extra >= c.maxExtra {
		if !c.admitAny() && !c.closeOldest(extraQuietTime) {
			return false
		}
	}
	return true
}

func (c *connections) admitAny() bool {
	for _, conn := range c.all {
		if conn.isExtra {
			return c.admit(conn)
		}
	}
	return false
}

// listener delays a new connection until another one has ended, or was closed for being idle.
type listener struct {
	net.Listener
	all      *connections
	isClosed atomic.Bool
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	for err == nil && !l.all.makeRoom() {
		if l.isClosed.Load() {
			conn.Close()
			return nil, net.ErrClosed
		}
		time.Sleep(10 * time.Millisecond) // until there is capacity; later clients wait in the backlog
	}
	return conn, err
}

// Close implements net.Listener.
func (l *listener) Close() error {
	l.isClosed.Store(true)
	return l.Listener.Close()
}

// closeOldest closes the connection that has been quiet for the longest time. It reports false if
// none has been quiet for the least time.
func (c *connections) closeOldest(least time.Duration) bool {
	first := c.quiet.Front()
	if first == nil || time.Since(first.Value.(*connection).quietSince) < least {
		return false
	}
	old := first.Value.(*connection)
	c.remove(old)
	go old.Close() // with TLS, this writes to the client
	return true
}

// rest notes that the connection has no request.
func (c *connection) rest() {
	c.quietSince = time.Now()
	c.place = c.all.quiet.PushBack(c)
}

func (c *connection) wake() {
	if c.place != nil {
		c.all.quiet.Remove(c.place)
		c.place = nil
	}
}

// follow is the ConnState of an http.Server.
func (c *connections) follow(conn net.Conn, state http.ConnState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	known := c.all[conn]
	if known == nil || state == http.StateNew {
		return
	}
	known.wake()
	switch state {
	case http.StateIdle:
		known.rest()
	case http.StateClosed, http.StateHijacked:
		c.remove(known)
	}
}

// isFull reports whether the connection may only get the pages that are always served.
func (c *connection) isFull() bool {
	c.all.mu.Lock()
	defer c.all.mu.Unlock()
	return c.isExtra && (c.all.all[c.Conn] == nil || !c.all.admit(c))
}

// whenRoom refuses a page on a connection that is only for pages that are always served.
func whenRoom(page http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c, _ := r.Context().Value(connectionKey{}).(*connection)
		if c == nil || !c.isFull() {
			page.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Connection", "close")
		w.Header().Set("Retry-After", "1")
		http.Error(w, "This server has too many clients. Try again later.",
			http.StatusServiceUnavailable)
	})
}
