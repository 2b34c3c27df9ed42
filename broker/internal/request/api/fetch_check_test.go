package api

import "testing"

// A partition may wake a Fetch that was answered meanwhile, and whose operation is in the pool. The
// race detector finds a Wake that reads what Release writes.
func TestFetchIsWokenAfterItsResponse(t *testing.T) {
	for range 10 {
		s := new(Server)
		o := s.takeFetchOp(0)
		o.check.by.Store(&s.fetchChecks)
		woken := make(chan struct{})
		go func() {
			defer close(woken)
			o.Wake()
		}()
		o.check.end() // as each wait does before the response is built
		o.Release()
		<-woken
	}
}
