package fault

import (
	"maps"
	"slices"
	"sync"

	"weir/internal/report/findings"
)

// maxClients limits the clients that Clients remembers.
const maxClients = 1000

// Clients remembers who is connected, or has been since the last reset. It is safe for concurrent use,
// and its zero value is empty.
type Clients struct {
	mu         sync.Mutex
	open       map[findings.Client]int // connections
	overflowed bool
}

// Connected counts a connection. If it returns true, call Disconnected when the connection closes.
func (s *Clients) Connected(c findings.Client) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ok := s.open[c]; !ok && len(s.open) >= maxClients {
		s.overflowed = true
		return false
	}
	if s.open == nil {
		s.open = map[findings.Client]int{}
	}
	s.open[c]++
	return true
}

// Disconnected undoes Connected, but keeps the client.
func (s *Clients) Disconnected(c findings.Client) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open[c]--
}

// Reset forgets the clients that have no connection.
func (s *Clients) Reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.open, func(_ findings.Client, n int) bool { return n == 0 })
	s.overflowed = false
}

// List returns the clients in any order, and whether there were more than it keeps.
func (s *Clients) List() (all []findings.Client, overflowed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.open)), s.overflowed
}
