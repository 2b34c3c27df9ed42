package workload

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"
)

// pacer times the clients' actions.
type pacer struct {
	mean time.Duration

	mu    sync.Mutex
	until time.Time     // the end of the burst
	wake  chan struct{} // closed when a burst begins
}

func newPacer(mean time.Duration) *pacer { return &pacer{mean: mean, wake: make(chan struct{})} }

func (p *pacer) burst(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if until := time.Now().Add(d); until.After(p.until) {
		p.until = until
	}
	close(p.wake)
	p.wake = make(chan struct{})
}

// pause waits for a client's next action, and reports whether ctx is still active.
func (p *pacer) pause(ctx context.Context, random *rand.Rand) bool {
	p.mu.Lock()
	mean, wake := p.mean, p.wake
	if time.Now().Before(p.until) {
		mean = min(mean, 5*time.Millisecond)
	}
	p.mu.Unlock()
	select {
	case <-time.After(jitter(random, mean)):
	case <-wake:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

func jitter(random *rand.Rand, mean time.Duration) time.Duration {
	return mean/2 + time.Duration(random.Int64N(int64(mean)))
}

// sleep waits for d, and reports whether ctx is still active.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
