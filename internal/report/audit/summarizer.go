package audit

import (
	"net"
	"strings"
	"sync"
	"time"
)

// The length of a window, and the limits on the distinct events and clients in one.
const (
	window       = time.Minute
	maxPerClient = 100
	maxEvents    = 1000
	maxClients   = 1000
)

// The reasons in the summaries of events beyond the limits.
const (
	tooManyEvents  = "too many different events to list each"
	tooManyClients = "too many different clients to list each"
)

// summarizer limits the lines and the memory of events that clients can repeat at will.
//
//  1. Each event is either written immediately, or counted in one summary when the window ends.
//  2. The first event of a client in a window is written, whatever other clients have done, unless
//     there are more than maxClients.
//  3. An event opens a window. Outside of one, there is no timer and no state.
type summarizer struct {
	output

	mu      sync.Mutex
	timer   *time.Timer
	counts  map[Event]int // the events that were not written, by their summary
	written map[client]int
	closed  bool
}

type client struct{ principal, host string }

// add writes or counts an event. principal is empty unless the client has proven it.
func (s *summarizer) add(e Event, principal string) {
	if !s.count(e, principal) {
		s.write(e, 0)
	}
}

// count reports whether a summary will include the event.
func (s *summarizer) count(e Event, principal string) bool {
	if host, _, err := net.SplitHostPort(e.Address); err == nil {
		e.Address = host
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}
	if s.timer == nil {
		s.timer = time.AfterFunc(window, s.flush)
		s.counts, s.written = map[Event]int{}, map[client]int{}
	}
	e = e.mapped(strings.Clone) // a map stores the key of each assignment
	from := client{strings.Clone(principal), e.Address}
	_, isRepeated := s.counts[e]
	switch written := s.written[from]; {
	case isRepeated:
	case written == 0 && len(s.written) >= maxClients:
		e = Event{Result: e.Result, Reason: tooManyClients}
	case written >= maxPerClient, written > 0 && len(s.counts) >= maxEvents:
		e = Event{Principal: from.principal, Address: from.host, Result: e.Result, Reason: tooManyEvents}
	default:
		s.counts[e] = 0
		s.written[from]++
		return false
	}
	s.counts[e]++
	return true
}

// flush ends the window. It writes under the lock, so that no summary is written after close.
func (s *summarizer) flush() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for e, count := range s.counts {
		if count > 0 {
			s.write(e, count)
		}
	}
	if s.timer != nil {
		s.timer.Stop()
	}
	s.timer, s.counts, s.written = nil, nil, nil
}

func (s *summarizer) close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.flush()
}
