package budget

import (
	"context"
	"sync"
)

// Lease is a reservation. It has one owner, who may move it but not use two copies. The zero value
// holds nothing, and can only be released. A reservation that need not wait does not allocate.
type Lease struct {
	pool        *Pool
	held, whole int
}

// Reserve waits for n. The error wraps ErrTooLarge, or is that of ctx. The caller must hold no other
// lease of the pool, because two such callers could wait for each other: use Expect or TryResize.
func (p *Pool) Reserve(ctx context.Context, n int) (Lease, error) {
	if err := p.Check(n); err != nil {
		return Lease{}, err
	}
	return p.ReserveAny(ctx, n)
}

// ReserveAny is like Reserve, for work that must not be rejected, such as reading a stored batch.
// For more than Largest, it waits until it is the only large lease.
func (p *Pool) ReserveAny(ctx context.Context, n int) (Lease, error) {
	l := p.ExpectAny(n)
	err := l.Grow(ctx, n)
	return l, err
}

// Hold is like ReserveAny, for pools whose holders wait neither for the network nor for time. It
// uses no channel, so goroutines of different synctest bubbles can share the pool.
func (p *Pool) Hold(n int) Lease {
	if c := (claim{more: n, whole: n}); n > 0 && !p.try(c) {
		var granted sync.Mutex
		granted.Lock()
		p.enqueue(&waiter{c, granted.Unlock})
		granted.Lock()
	}
	return Lease{p, n, n}
}

// TryReserve reserves n if that needs no waiting.
func (p *Pool) TryReserve(n int) (Lease, bool) {
	l := p.Empty()
	ok := l.TryResize(n)
	return l, ok
}

// Empty returns a lease that holds nothing, for Resize and TryResize.
func (p *Pool) Empty() Lease { return Lease{pool: p} }

// Expect returns an empty lease that can Grow to whole, for data that is announced but may never
// arrive. The error wraps ErrTooLarge.
func (p *Pool) Expect(whole int) (Lease, error) {
	if err := p.Check(whole); err != nil {
		return Lease{}, err
	}
	return p.ExpectAny(whole), nil
}

// ExpectAny is like Expect, but accepts any size, as ReserveAny does.
func (p *Pool) ExpectAny(whole int) Lease { return Lease{pool: p, whole: whole} }

// Pool returns the lease's pool, or nil for the zero value.
func (l *Lease) Pool() *Pool { return l.pool }

// Held returns how much the lease holds.
func (l *Lease) Held() int { return l.held }

// Grow waits until a lease from Expect holds n, or all that was expected if that is less.
func (l *Lease) Grow(ctx context.Context, n int) error {
	more := max(min(n, l.whole)-l.held, 0)
	if err := l.pool.take(ctx, claim{l.held, more, l.whole}); err != nil {
		return err
	}
	l.held += more
	return nil
}

// TryResize makes the lease hold n, unless it would exceed the pool or delay a waiter. Shrinking
// always succeeds.
func (l *Lease) TryResize(n int) bool {
	p, grows := l.pool, n > l.held
	p.mu.Lock()
	if grows && !l.mayBecome(n) {
		p.mu.Unlock()
		p.denials.Add(1)
		return false
	}
	l.set(n)
	p.mu.Unlock()
	if grows && p.Used() > p.size { // because of fixed loans
		p.notifyWatchers()
	}
	return true
}

// mayBecome reports whether the lease could be replaced by a new one of n, without waiting. The
// caller holds the pool's lock.
func (l *Lease) mayBecome(n int) bool {
	p := l.pool
	p.count(-l.held, l.whole)
	defer p.count(l.held, l.whole)
	return n <= p.Largest() && p.admits(claim{more: n, whole: n}, len(p.waiters) > 0, p.smallWaits())
}

// Resize makes the lease hold n, even if that exceeds the pool. It is for shrinking, and for memory
// that is already allocated.
func (l *Lease) Resize(n int) {
	if n == l.held {
		return
	}
	p, grows := l.pool, n > l.held
	p.mu.Lock()
	l.set(n)
	p.mu.Unlock()
	if grows && p.Used() > p.size {
		p.notifyWatchers()
	}
}

// Release returns all that the lease holds. It may be called repeatedly.
func (l *Lease) Release() { l.Resize(0) }

// set changes the lease to n. The caller holds the pool's lock.
func (l *Lease) set(n int) {
	l.pool.count(-l.held, l.whole)
	l.held, l.whole = n, n
	l.pool.count(n, n)
	if len(l.pool.waiters) > 0 {
		l.pool.grant()
	}
}
