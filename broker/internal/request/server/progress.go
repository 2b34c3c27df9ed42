package server

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"weir/internal/sys/budget"
)

// While requests wait for memory, each client that holds memory must make progress: at least
// stallBytes of its request or response in every stallTime. The server disconnects a client that
// makes less progress.
const (
	stallTime  = 5 * time.Second
	stallBytes = 16 << 10
	stallTick  = time.Second
	maxExcused = 20 * time.Second // see frameReader.reserve
)

// progress measures one direction of a connection.
type progress struct {
	passedBytes atomic.Int64 // bytes
	// What is held until the client takes or sends more bytes: a part of a pool, and records.
	pool         atomic.Pointer[budget.Pool]
	records      atomic.Bool
	released     atomic.Bool // a whole response was written since the last check
	excusedUntil atomic.Pointer[time.Time]

	// Used by watchStalls only: the value of passed when progress was last found, and the time.
	lastPassed int64
	progressAt time.Time
}

// hold notes what is held. pool may be nil.
func (f *progress) hold(pool *budget.Pool, records bool) {
	f.pool.Store(pool)
	f.records.Store(records)
}

func (f *progress) holdNothing() { f.hold(nil, false) }

// poolOf returns the pool of a lease, or nil if it holds nothing.
func poolOf(l *budget.Lease) *budget.Pool {
	if l.Held() == 0 {
		return nil
	}
	return l.Pool()
}

// stuck reports whether the client has made no progress for stallTime, while it held memory. unread
// is the number of bytes that have arrived but were not read. first is set if the time of the last
// progress is unknown.
func (f *progress) stuck(now time.Time, first bool, unread int) bool {
	passed := f.passedBytes.Load() + int64(unread)
	holds := f.pool.Load() != nil || f.records.Load()
	if until := f.excusedUntil.Load(); until != nil && time.Now().Before(*until) {
		holds = false
	}
	if f.released.Swap(false) || first || !holds || f.progressAt.IsZero() || passed-f.lastPassed >= stallBytes {
		f.lastPassed = passed
		f.progressAt = now
		return false
	}
	return now.Sub(f.progressAt) >= stallTime
}

// hasUnreadTLS reports whether encrypted bytes wait for the broker, which is then the slow side.
func (c *conn) hasUnreadTLS() bool {
	return c.tls != nil && c.reader.progress.pool.Load() != nil &&
		(&frameReader{raw: descriptorOf(c.nc)}).unreadBytes() >= stallBytes
}

// blocksOthers reports whether the client holds memory that is short.
func (f *progress) blocksOthers(m *memory) bool {
	pool := f.pool.Load()
	return pool != nil && pool.IsShort() || f.records.Load() && m.Records.Waiting()+m.Remote.Waiting() > 0
}

// heldByClients returns the pools whose leases or loans last as long as a client takes.
func (m *memory) heldByClients() []*budget.Pool {
	return []*budget.Pool{m.Connections, m.Nodes, m.Requests, m.Responses, m.Records, m.Remote}
}

// watchPools looks for stalled clients whenever memory is short, until the server is closed. The
// request that waits may be one of another broker in this process.
func (s *Server) watchPools() {
	for _, p := range s.memory.heldByClients() {
		context.AfterFunc(s.ctx, p.Watch(s.startWatchingStalls))
	}
}

// startWatchingStalls starts watchStalls if it is not running.
func (s *Server) startWatchingStalls() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wasShort = true
	if s.closed || s.watchingStalls {
		return
	}
	s.watchingStalls = true
	s.wg.Add(1)
	go s.watchStalls()
}

// watchStalls disconnects clients that hold memory but make no progress, while other requests wait
// for memory. It ends when none has waited for stallTime.
func (s *Server) watchStalls() {
	defer s.wg.Done()
	t := time.NewTicker(stallTick)
	defer t.Stop()
	var shortAt time.Time
	for first := true; ; first = false {
		s.mu.Lock()
		if s.wasShort || slices.ContainsFunc(s.memory.heldByClients(), (*budget.Pool).IsShort) {
			s.wasShort, shortAt = false, time.Now()
		}
		if time.Since(shortAt) > stallTime || s.ctx.Err() != nil {
			s.watchingStalls = false
			s.mu.Unlock()
			return
		}
		for c := range s.conns {
			in := c.reader.progress.stuck(s.now(), first || c.hasUnreadTLS(), c.reader.unreadBytes())
			out := c.sender.progress.stuck(s.now(), first, 0)
			var reason string
			switch {
			case in && c.reader.progress.blocksOthers(s.memory):
				reason = "the client is not sending the rest of its request"
			case out && c.sender.progress.blocksOthers(s.memory):
				reason = "the client is not reading its response"
			default:
				continue
			}
			s.log.Warn("connection closed", "remote", c.nc.RemoteAddr().String(),
				"listener", c.session.ListenerName,
				"error", reason+", and other requests are waiting for memory")
			c.abort()
		}
		s.mu.Unlock()
		select {
		case <-s.ctx.Done():
		case <-t.C:
		}
	}
}
