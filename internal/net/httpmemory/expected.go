package httpmemory

import (
	"context"
	"sync/atomic"
)

const (
	// firstAnswer is how large the first answer of a route may be.
	firstAnswer = 2 << 20
	// expectedCost is how many bytes of memory a request needs for each byte of its answer: what
	// the cluster has sent, what is made of it, and the text.
	expectedCost = 3
)

// Expected is the memory for the answers of a route whose size is only known when they are
// complete, such as lists of topics. A request reserves what the last answers needed. The zero
// value is ready for use.
type Expected struct {
	isKnown atomic.Bool
	size    atomic.Int64 // of an answer
}

// Reserve reserves memory for an answer before the handler makes it.
func (e *Expected) Reserve(ctx context.Context) error {
	l := FromContext(ctx)
	if l == nil {
		return nil
	}
	size := e.size.Load()
	if !e.isKnown.Load() {
		size = firstAnswer
	}
	// Some answers are written piece by piece, and need less. They must not become impossible.
	return l.Reserve(ctx, int(min(expectedCost*size, int64(l.Largest()/4))))
}

// Learn notes how large the answer to a request was. Larger answers count at once, and smaller ones
// step by step.
func (e *Expected) Learn(ctx context.Context) {
	l := FromContext(ctx)
	if l == nil {
		return
	}
	size := l.written.Load()
	if e.isKnown.Swap(true) {
		size = max(size, e.size.Load()/2)
	}
	e.size.Store(size)
}
