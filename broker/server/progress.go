package server

import (
	"sync/atomic"
	"time"
)

// While requests wait for memory, each client that holds memory must make progress: at least
// stallBytes of its request or response in every stallTime. The server disconnects a client that
// makes less progress, early enough for the waiting requests to continue (waitForMemory).
const (
	stallTime  = 5 * time.Second
	stallBytes = 16 << 10
	stallTick  = time.Second
)

// progress measures one direction of a connection.
type progress struct {
	passedBytes atomic.Int64 // bytes
	holding     atomic.Bool  // memory is held until the client takes or sends more bytes

	// Used by watchStalls only: the value of passed when progress was last found, and the time.
	lastPassed int64
	progressAt time.Time
}

// stuck reports whether the client holds memory and has made no progress for stallTime. first is
// set if no request was waiting for memory at the previous check. unread is the number of bytes
// that have arrived but were not read.
func (f *progress) stuck(now time.Time, first bool, unread int) bool {
	passed := f.passedBytes.Load() + int64(unread)
	if first || !f.holding.Load() || f.progressAt.IsZero() || passed-f.lastPassed >= stallBytes {
		f.lastPassed = passed
		f.progressAt = now
		return false
	}
	return now.Sub(f.progressAt) >= stallTime
}

// startWatchingStalls starts watchStalls if it is not running.
func (s *Server) startWatchingStalls() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.watchingStalls {
		return
	}
	s.watchingStalls = true
	s.wg.Add(1)
	go s.watchStalls()
}

// watchStalls disconnects clients that hold memory but make no progress, while other requests wait
// for memory. It ends when no request waits.
func (s *Server) watchStalls() {
	defer s.wg.Done()
	t := time.NewTicker(stallTick)
	defer t.Stop()
	for first := true; ; first = false {
		requests, responses := s.memory.waitingFor()
		s.mu.Lock()
		if !requests && !responses || s.ctx.Err() != nil {
			s.watchingStalls = false
			s.mu.Unlock()
			return
		}
		for c := range s.conns {
			in := c.reader.progress.stuck(s.now(), first, c.reader.unreadBytes())
			out := c.sender.progress.stuck(s.now(), first, 0)
			var reason string
			switch {
			case requests && in:
				reason = "the client is not sending the rest of its request"
			case responses && out:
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
