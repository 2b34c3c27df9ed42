package forward

import (
	"net"
	"sync"
	"testing"
	"testing/synctest"
)

// Requests skip closed streams. A probe with the lock held would stop the clock.
func TestIdleStreamsAreProbedConcurrently(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := New(t.Context(), Config{})
		f.leader = "leader"
		for i := range 3 {
			near, far := net.Pipe()
			if f.keepStream("leader", near); i == 2 {
				far.Close()
			}
		}
		var all sync.WaitGroup
		for range 2 {
			all.Go(func() {
				if nc, err := f.stream(t.Context(), "leader"); err != nil || !isOpen(nc) {
					t.Errorf("got no open stream: %v", err)
				}
			})
		}
		all.Wait()
	})
}
