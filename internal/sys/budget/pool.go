package budget

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
)

// ErrTooLarge is wrapped by the error for a reservation that can never fit.
var ErrTooLarge = errors.New("not enough memory")

// Pool is a share of a budget. It is safe for concurrent use.
//
// Invariants:
//
//  1. A lease grows only if all that it may still need is free. So the lease that grew last can
//     always complete, and growing leases cannot deadlock, although none holds more than it uses.
//  2. New leases are granted in order, after the growing ones, so none starves.
//  3. The last eighth of the pool is a lane for small leases, in which they overtake large ones
//     that wait. A lease of more than Largest runs alone beside that lane, and may exceed the pool.
type Pool struct {
	name, source string
	size         int
	mostSmall    int // the largest lease that may use the lane

	used, lent     atomic.Int64 // by leases and by loans; they change under mu
	waits, denials atomic.Int64

	mu        sync.Mutex
	usedSmall int // the part of used that small leases hold
	waiters   []*waiter
	watchers  []*func()
	loans     loans
}

// claim asks for more of a pool.
type claim struct {
	held, more int
	whole      int // the most that the lease may hold
}

type waiter struct {
	claim
	wake func()
}

// NewPool returns a pool of the given size. Errors name source as what sets the size.
func NewPool(name string, size int, source string) *Pool {
	return &Pool{name: name, size: size, mostSmall: size / 8, source: source}
}

// narrowLane admits only leases of an eighth of the lane to it, so that those of a middle size cannot
// fill it. The pool must be new.
func (p *Pool) narrowLane() *Pool {
	p.mostSmall = p.lane() / 8
	return p
}

// Name returns the pool's name in metrics and messages.
func (p *Pool) Name() string { return p.name }

// Source says what sets the size.
func (p *Pool) Source() string { return p.source }

// Size returns how much all leases may hold together.
func (p *Pool) Size() int { return p.size }

// Largest returns the most that Reserve and Expect accept.
func (p *Pool) Largest() int { return p.size - p.lane() }

// SizeFor returns the size of a pool whose Largest is at least n.
func SizeFor(n int) int { return n + n/7 + 1 }

func (p *Pool) lane() int { return p.size / 8 }

// Used returns how much all leases and loans hold.
func (p *Pool) Used() int { return p.reserved() + int(p.lent.Load()) }

func (p *Pool) reserved() int { return int(p.used.Load()) }

// Waits returns how many reservations have had to wait.
func (p *Pool) Waits() int64 { return p.waits.Load() }

// Denials returns how many reservations were too large, or did not fit and could not wait.
func (p *Pool) Denials() int64 { return p.denials.Load() }

// Waiting returns how many reservations wait now.
func (p *Pool) Waiting() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.waiters)
}

// IsShort reports whether reservations wait, or the pool is exceeded.
func (p *Pool) IsShort() bool { return p.Used() > p.size || p.Waiting() > 0 }

// Watch calls f whenever a reservation starts to wait or a lease exceeds the pool, until stop is
// called. f must not block, and may still run when stop returns.
func (p *Pool) Watch(f func()) (stop func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.watchers = append(slices.Clone(p.watchers), &f)
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.watchers = slices.DeleteFunc(slices.Clone(p.watchers), func(g *func()) bool { return g == &f })
	}
}

func (p *Pool) notifyWatchers() {
	p.mu.Lock()
	watchers := p.watchers
	p.mu.Unlock()
	for _, f := range watchers {
		(*f)()
	}
}

// Check returns an error that wraps ErrTooLarge and names the limit, if n exceeds Largest.
func (p *Pool) Check(n int) error {
	if n <= p.Largest() {
		return nil
	}
	p.denials.Add(1)
	return fmt.Errorf("%w: %d bytes are needed, but %s allows %d in the %q budget", ErrTooLarge, n,
		p.source, p.Largest(), p.name)
}

// fits reports whether c can be granted, if no other claim comes first. The caller holds the lock.
func (p *Pool) fits(c claim) bool {
	if p.isSmall(c.whole) {
		return p.reserved()-c.held+c.whole <= p.size || p.fitsLane(c)
	}
	others := p.reserved() - p.usedSmall - c.held
	return others+min(c.whole, p.Largest())+max(p.usedSmall, p.lane()) <= p.size
}

func (p *Pool) fitsLane(c claim) bool {
	return p.isSmall(c.whole) && p.usedSmall-c.held+c.whole <= p.lane()
}

func (p *Pool) isSmall(whole int) bool { return whole <= p.mostSmall }

// count changes the use by n for a lease of at most whole. The caller holds the lock.
func (p *Pool) count(n, whole int) {
	p.used.Add(int64(n))
	if p.isSmall(whole) {
		p.usedSmall += n
	}
	if n > 0 && p.lent.Load() > 0 {
		p.recall(fixed, p.lendable())
	}
}

// grant serves the waiters that fit. The caller holds the lock.
func (p *Pool) grant() {
	var blocked, laneBlocked bool
	for _, growing := range [2]bool{true, false} {
		p.waiters = slices.DeleteFunc(p.waiters, func(w *waiter) bool {
			if w.held > 0 != growing {
				return false
			}
			if !p.admits(w.claim, blocked, laneBlocked) {
				blocked, laneBlocked = true, laneBlocked || p.isSmall(w.whole)
				return false
			}
			p.count(w.more, w.whole)
			w.wake()
			return true
		})
	}
}

// admits reports whether c can be granted. blocked is set if an earlier claim waits, and
// laneBlocked if a small one does. The caller holds the lock.
func (p *Pool) admits(c claim, blocked, laneBlocked bool) bool {
	if c.held > 0 || !blocked {
		return p.fits(c)
	}
	return !laneBlocked && p.fitsLane(c)
}

func (p *Pool) smallWaits() bool {
	return slices.ContainsFunc(p.waiters, func(w *waiter) bool { return p.isSmall(w.whole) })
}

// try grants c if it need not wait.
func (p *Pool) try(c claim) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.admits(c, len(p.waiters) > 0, p.smallWaits()) {
		return false
	}
	p.count(c.more, c.whole)
	return true
}

func (p *Pool) enqueue(w *waiter) {
	p.waits.Add(1)
	p.mu.Lock()
	p.waiters = append(p.waiters, w)
	p.grant() // the pool may have changed since try
	p.mu.Unlock()
	p.notifyWatchers()
}

// take waits until c is granted or ctx is done.
func (p *Pool) take(ctx context.Context, c claim) error {
	if c.more == 0 || p.try(c) {
		return nil
	}
	granted := make(chan struct{})
	w := &waiter{c, func() { close(granted) }}
	p.enqueue(w)
	select {
	case <-granted:
		return nil
	case <-ctx.Done():
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.Index(p.waiters, w)
	if i < 0 { // granted at the last moment
		return nil
	}
	p.waiters = slices.Delete(p.waiters, i, i+1)
	p.grant()
	return ctx.Err()
}
