package web

import (
	"container/list"
	"context"
	"net"
	"net/http"
	"sync"
	"time"
)

const (
	// reserved is the number of connections to an address that only serve probes and metrics.
	reserved = 64
	// quietTime is how long a connection must have had no request before it is closed for another.
	quietTime = time.Second
)

// connections are those to one address. If there are too many, the connection that has had no
// request for the longest time is closed. If all of them are in use, further connections can only
// get the pages that are always served. So probes are answered however many pages people have open.
type connections struct {
	limit int

	mu    sync.Mutex
	all   map[net.Conn]*connection
	quiet list.List // of the connections without a request, the longest first
}

type connection struct {
	net.Conn
	all        *connections
	isExtra    bool          // there were too many when it was opened
	quietSince time.Time     // when its last request ended
	place      *list.Element // in quiet, or nil
}

type connectionKey struct{}

func newConnections(limit int) *connections {
	return &connections{limit: limit, all: map[net.Conn]*connection{}}
}

// add is the ConnContext of an http.Server.
func (c *connections) add(ctx context.Context, conn net.Conn) context.Context {
	c.mu.Lock()
	defer c.mu.Unlock()
	added := &connection{Conn: conn, all: c}
	for len(c.all) >= c.limit && c.closeOldest() {
	}
	added.isExtra = len(c.all) >= c.limit
	c.all[conn] = added
	added.rest()
	return context.WithValue(ctx, connectionKey{}, added)
}

// closeOldest closes the connection that has been quiet for the longest time. It reports false if
// there is none.
func (c *connections) closeOldest() bool {
	first := c.quiet.Front()
	if first == nil || time.Since(first.Value.(*connection).quietSince) < quietTime {
		return false
	}
	old := first.Value.(*connection)
	old.wake()
	delete(c.all, old.Conn)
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
		delete(c.all, conn)
	}
}

// isFull reports whether the connection may only get the pages that are always served.
func (c *connection) isFull() bool {
	c.all.mu.Lock()
	defer c.all.mu.Unlock()
	c.isExtra = c.isExtra && len(c.all.all) > c.all.limit
	return c.isExtra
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
