package fault

import (
	"slices"
	"sync"
)

// Reader is a partition, and the client id of those who fetch it.
type Reader struct {
	ClientID, Topic string
	Partition       int32
}

// Observer counts the connections that fetch partitions. A Fetch names no group, so this is the only
// evidence that a consumer has its position.
type Observer struct {
	set *Set

	mu          sync.Mutex
	connections map[Reader]map[any]bool
}

// Observe returns an Observer that sees all Fetch requests from now on. Waiting ones return, so that
// their clients send the next one.
func (s *Set) Observe() *Observer {
	o := &Observer{set: s, connections: map[Reader]map[any]bool{}}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.publish(append(slices.Clip(s.state.Load().observers), o), true)
	return o
}

// Close ends the observation. o may be nil.
func (o *Observer) Close() {
	if o == nil {
		return
	}
	s := o.set
	s.mu.Lock()
	defer s.mu.Unlock()
	s.publish(slices.DeleteFunc(slices.Clone(s.state.Load().observers),
		func(other *Observer) bool { return other == o }), false)
}

// Connections returns how many connections have fetched a partition without an error.
func (o *Observer) Connections(r Reader) int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.connections[r])
}

// NoteFetch tells the observers that a connection has fetched a partition without an error.
func (s *State) NoteFetch(connection any, r Reader) {
	for _, o := range s.observers {
		o.mu.Lock()
		if o.connections[r] == nil {
			o.connections[r] = map[any]bool{}
		}
		o.connections[r][connection] = true
		o.mu.Unlock()
	}
}
