package tier

import (
	"context"
	"math"
	"sync"
	"time"
)

// rate limits the bytes per second of all uploads together, or of all reads.
type rate struct {
	mu    sync.Mutex
	limit int64     // math.MaxInt64: no limit
	next  time.Time // when the bytes so far have been used up
}

func (r *rate) setLimit(limit int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.limit = limit
}

// wait waits until n more bytes may be transferred.
func (r *rate) wait(ctx context.Context, n int64) error {
	r.mu.Lock()
	if r.limit == math.MaxInt64 {
		r.mu.Unlock()
		return ctx.Err()
	}
	now := time.Now()
	at := r.next
	if at.Before(now) {
		at = now
	}
	r.next = at.Add(time.Duration(float64(n) / float64(r.limit) * float64(time.Second)))
	r.mu.Unlock()
	if !at.After(now) {
		return ctx.Err()
	}
	select {
	case <-time.After(at.Sub(now)):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
