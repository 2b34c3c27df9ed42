package httpmemory

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/sys/budget"
)

// Lease is the memory that one request holds until its response is complete. A nil Lease has no
// limits, so a handler also works without a Budget. It is safe for concurrent use.
type Lease struct {
	budget    *Budget
	waited    atomic.Int64 // nanoseconds
	written   atomic.Int64 // bytes of the response
	isRefused atomic.Bool

	mu           sync.Mutex
	shrunk       sync.Cond
	memory       budget.Lease
	hasOverdraft bool
}

type leaseKey struct{}

// FromContext returns the lease of a request, or nil.
func FromContext(ctx context.Context) *Lease {
	l, _ := ctx.Value(leaseKey{}).(*Lease)
	return l
}

// Trust returns the request without its lease, unless the process has a memory limit.
func Trust(r *http.Request) *http.Request {
	if l := FromContext(r.Context()); l == nil || l.budget.isLimited {
		return r
	}
	return r.WithContext(context.WithValue(r.Context(), leaseKey{}, (*Lease)(nil)))
}

// Largest returns the most that the request can hold.
func (l *Lease) Largest() int {
	if l == nil {
		return budget.Unlimited
	}
	return l.budget.pool.Largest()
}

func (l *Lease) held() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.memory.Held()
}

// Reserve waits for memory before the request uses it. It returns ErrBusy when the request has
// waited for long enough. An error that wraps ErrTooLarge is immediate, and names the limit.
func (l *Lease) Reserve(ctx context.Context, bytes int) error {
	if l == nil || bytes <= 0 || l.mayFit(bytes) && l.TryReserve(bytes) {
		return nil
	}
	err := l.budget.pool.Check(l.held() + bytes)
	if err == nil {
		err = l.await(ctx, bytes)
	}
	if err != nil && !errors.Is(ctx.Err(), context.Canceled) && !l.isRefused.Swap(true) {
		l.budget.refusals.add(l.budget, err)
	}
	return err
}

// mayFit avoids attempts that the pool would count as rejections, although the request then waits.
func (l *Lease) mayFit(bytes int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	pool := l.budget.pool
	return l.hasOverdraft || !pool.IsShort() && pool.Used()+bytes <= pool.Largest()
}

// await waits until the pool could replace the lease by a larger one, or for the overdraft.
func (l *Lease) await(ctx context.Context, bytes int) error {
	b, held, begun := l.budget, l.held(), time.Now()
	ctx, cancel := context.WithTimeout(ctx, patience-time.Duration(l.waited.Load()))
	var overdraft chan<- struct{}
	if held > 0 || b.unpacked.held() > 0 {
		overdraft = b.overdraft
	}
	got := make(chan bool, 1)
	go func() {
		select {
		case overdraft <- struct{}{}:
			got <- true
			cancel()
		case <-ctx.Done():
			got <- false
		}
	}()
	granted, err := b.pool.Reserve(ctx, held+bytes)
	cancel()
	hasOverdraft := <-got
	l.waited.Add(int64(time.Since(begun)))
	if err != nil && !hasOverdraft {
		return ErrBusy
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hasOverdraft = l.hasOverdraft || hasOverdraft
	all := l.memory.Held() + bytes
	if err == nil {
		l.memory.Release()
		l.memory = granted
	}
	l.memory.Resize(all)
	return nil
}

// TryReserve is like Reserve, but does not wait.
func (l *Lease) TryReserve(bytes int) bool {
	if l == nil || bytes <= 0 {
		return true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	all := l.memory.Held() + bytes
	if l.hasOverdraft && all <= l.Largest() {
		l.memory.Resize(all)
		return true
	}
	return l.memory.TryResize(all)
}

// Release returns memory before the response is complete.
func (l *Lease) Release(bytes int) {
	if l == nil || bytes <= 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.memory.Resize(max(l.memory.Held()-bytes, 0))
	if l.hasOverdraft && (l.memory.Held() == 0 || l.budget.pool.Used() <= l.Largest()) {
		l.hasOverdraft = false
		<-l.budget.overdraft
	}
	l.shrunk.Broadcast()
}

// AwaitReleases waits until another goroutine has released most of what the request could hold. So
// the pending parts of a stream do not make the next one too large.
func (l *Lease) AwaitReleases() {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.memory.Held() > l.Largest()/8 {
		l.shrunk.Wait()
	}
}

// forgetWaiting lets the request wait for memory again.
func (l *Lease) forgetWaiting() {
	if l != nil {
		l.waited.Store(0)
	}
}

func (l *Lease) isLarge() bool { return l != nil && l.held() > smallLease }
