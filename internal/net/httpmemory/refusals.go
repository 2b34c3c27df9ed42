package httpmemory

import (
	"sync"
	"time"
)

// reportEvery is the shortest time between two lines about refused requests.
const reportEvery = time.Minute

// refusals counts the requests that have got no memory. A busy server refuses many of them, so they
// share a line of the log.
type refusals struct {
	mu        sync.Mutex
	count     int // since the last line
	last      error
	isWaiting bool
}

// add counts a request. The first one is logged at once.
func (r *refusals) add(b *Budget, why error) {
	if b.Log == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.count++
	r.last = why
	if !r.isWaiting {
		r.report(b)
	}
}

func (r *refusals) report(b *Budget) {
	b.Log.Warn("rejected HTTP requests because the memory for HTTP is exhausted",
		"requests", r.count, "budget_bytes", b.pool.Size(), "limit", b.pool.Source(), "error", r.last.Error())
	r.count = 0
	r.isWaiting = true
	time.AfterFunc(reportEvery, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.isWaiting = false
		if r.count > 0 {
			r.report(b)
		}
	})
}
