package tier

import (
	"context"
	"sync/atomic"
)

// slots limits the tasks that run at the same time. The limit can change.
type slots struct {
	free    atomic.Pointer[chan struct{}]
	waiting atomic.Int64
}

// setLimit changes the limit. Running tasks count to the old one.
func (s *slots) setLimit(n int) {
	if old := s.free.Load(); old == nil || cap(*old) != n {
		c := make(chan struct{}, n)
		s.free.Store(&c)
	}
}

// enter waits for a slot. The caller must call leave.
func (s *slots) enter(ctx context.Context) (leave func(), err error) {
	c := *s.free.Load()
	s.waiting.Add(1)
	defer s.waiting.Add(-1)
	select {
	case c <- struct{}{}:
		return func() { <-c }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// idleShare returns the share of the slots that no task uses, from 0 to 1.
func (s *slots) idleShare() float64 {
	c := *s.free.Load()
	return 1 - float64(len(c))/float64(cap(c))
}

// isFull reports whether the next task would wait.
func (s *slots) isFull() bool {
	c := *s.free.Load()
	return len(c) == cap(c)
}
