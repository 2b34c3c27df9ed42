package web

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/net/httpmemory"
)

// ErrTooManyCallers is the error of a Pool whose limit is reached by values that are all in use.
var ErrTooManyCallers = errors.New("too many users and addresses are active at the same time: try again later")

// idleCaller is how long a Pool keeps a value that is not in use.
const idleCaller = 5 * time.Minute

// Pool has one value for each Caller.ID, usually the caller's Kafka clients. One user gets at most
// half of its places.
type Pool[T interface{ Close() }] struct {
	open  func(*Place) (T, error)
	limit int

	mu      sync.Mutex
	all     map[string]*pooled[T] // nil after Close
	closing sync.WaitGroup
}

// Place connects a value to its Pool.
type Place struct {
	latest atomic.Pointer[Caller]
	// Hold keeps the value, which must be in use, open until release is called.
	Hold func() (release func())
}

// Caller returns who has used the value last, and so has the newest token or password.
func (p *Place) Caller() *Caller { return p.latest.Load() }

// Dial connects to a broker as that caller.
func (p *Place) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return p.Caller().Dial(ctx, network, address)
}

type pooled[T any] struct {
	Place
	value T
	users int
	used  time.Time
	idle  *time.Timer
}

// NewPool returns an empty pool. open must not wait for the network.
func NewPool[T interface{ Close() }](open func(*Place) (T, error)) *Pool[T] {
	return &Pool[T]{open: open, limit: max(httpmemory.Scale(512), 16), all: map[string]*pooled[T]{}}
}

// Acquire returns the caller's value, which stays open until release is called.
func (p *Pool[T]) Acquire(c *Caller) (value T, release func(), err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.all == nil {
		return value, nil, net.ErrClosed
	}
	if p.all[c.ID] == nil && !p.makePlace(c) {
		if c = c.Unaddressed; c == nil {
			return value, nil, ErrTooManyCallers
		}
	}
	e := p.all[c.ID]
	if e == nil {
		if e, err = p.add(c); err != nil {
			return value, nil, err
		}
	}
	// Of two valid tokens, the one that lasts longer serves both callers.
	if old := e.Caller(); c.Expires.IsZero() || !c.Expires.Before(old.Expires) {
		e.latest.Store(c)
	}
	return e.value, p.use(e), nil
}

func (p *Pool[T]) add(c *Caller) (e *pooled[T], err error) {
	e = &pooled[T]{}
	e.latest.Store(c)
	e.Hold = func() func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.use(e)
	}
	if e.value, err = p.open(&e.Place); err != nil {
		return nil, err
	}
	e.idle = time.AfterFunc(idleCaller, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if e.users == 0 && p.all[c.ID] == e {
			p.remove(e)
		}
	})
	p.all[c.ID] = e
	return e, nil
}

func (p *Pool[T]) use(e *pooled[T]) (release func()) {
	e.users++
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if e.users--; e.users == 0 && p.all != nil {
			e.used = time.Now()
			e.idle.Reset(idleCaller)
		}
	}
}

// makePlace reports whether the caller can get a value, after closing the least recently used one if
// necessary. Callers who can share a value do so instead of replacing each other's.
func (p *Pool[T]) makePlace(c *Caller) bool {
	own := 0
	for _, e := range p.all {
		if e.Caller().User == c.User {
			own++
		}
	}
	hasShare := own >= p.limit/2
	if !hasShare && len(p.all) < p.limit {
		return true
	}
	var oldest *pooled[T]
	for _, e := range p.all {
		if e.users == 0 && (!hasShare || e.Caller().User == c.User) && (oldest == nil || e.used.Before(oldest.used)) {
			oldest = e
		}
	}
	if oldest == nil || c.Unaddressed != nil {
		return false
	}
	p.remove(oldest)
	return true
}

func (p *Pool[T]) remove(e *pooled[T]) {
	e.idle.Stop()
	delete(p.all, e.Caller().ID)
	p.closing.Go(e.value.Close)
}

// CloseUnused closes the values that are not in use, and returns the number of the others.
func (p *Pool[T]) CloseUnused() (inUse int) {
	var unused []T
	p.mu.Lock()
	for id, e := range p.all {
		if e.users == 0 {
			e.idle.Stop()
			delete(p.all, id)
			unused = append(unused, e.value)
			e.value = *new(T) // the runtime may keep the stopped timer, and so e, for a while
		}
	}
	inUse = len(p.all)
	p.mu.Unlock()
	for _, value := range unused {
		value.Close()
	}
	return inUse
}

// Close closes all values, also those in use.
func (p *Pool[T]) Close() {
	p.mu.Lock()
	for _, e := range p.all {
		p.remove(e)
	}
	p.all = nil
	p.mu.Unlock()
	p.closing.Wait()
}
