package httpmemory

import (
	"log/slog"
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
	isWaiting bool
}

// add counts a request. The first one is logged at once.
func (r *refusals) add(log *slog.Logger) {
	if log == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.count++
	if !r.isWaiting {
		r.report(log)
	}
}

func (r *refusals) report(log *slog.Logger) {
	log.Warn("rejected HTTP requests because the memory for HTTP is exhausted",
		"requests", r.count)
	r.count = 0
	r.isWaiting = true
	time.AfterFunc(reportEvery, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.isWaiting = false
		if r.count > 0 {
			r.report(log)
		}
	})
}
