package console

import (
	"context"
	"maps"
	"sync"
	"time"

	"weir/internal/net/httpmemory"
)

// turns bounds what open pages cost. Each asks for itself again every few seconds, and there can be
// a thousand of them, but the processor belongs to the clients of the broker.
type turns struct {
	slots chan struct{}

	lock  sync.Mutex
	drawn map[view]answer
}

const (
	drawing   = 2 // pages that are refreshed at the same time
	rest      = 4 // a slot stays free this much longer than it was used
	maxDrawn  = 100
	maxShared = 1 << 20 // bytes of a page that is kept for others
)

// view is a page as one user sees it.
type view struct {
	caller     string // its ID
	hasSession bool
	address    string
}

// answer is a response with a page.
type answer struct {
	status int
	body   []byte
	begun  time.Time
}

func newTurns() *turns {
	return &turns{slots: make(chan struct{}, drawing), drawn: map[view]answer{}}
}

// forgetPages frees the pages that were kept for others.
func (t *turns) forgetPages() {
	t.lock.Lock()
	defer t.lock.Unlock()
	clear(t.drawn)
}

// refresh returns what draw returns, or what it has returned for the same view a moment ago. ok is
// false if ctx ends before it is the turn of this page.
func (t *turns) refresh(ctx context.Context, v view, draw func() answer) (a answer, ok bool) {
	select {
	case t.slots <- struct{}{}:
	case <-ctx.Done():
		return answer{}, false
	}
	begun := time.Now()
	t.lock.Lock()
	a, found := t.drawn[v]
	t.lock.Unlock()
	if found && begun.Sub(a.begun) < freshness {
		<-t.slots
		return a, true
	}
	defer func() { time.AfterFunc(rest*time.Since(begun), func() { <-t.slots }) }()
	a = draw()
	a.begun = begun
	t.lock.Lock()
	defer t.lock.Unlock()
	maps.DeleteFunc(t.drawn, func(_ view, a answer) bool { return begun.Sub(a.begun) >= freshness })
	if len(t.drawn) < maxDrawn && len(a.body) <= httpmemory.Scale(maxShared) && ctx.Err() == nil {
		t.drawn[v] = a
	}
	return a, true
}
