package raft

import "context"

// Witness observes what a node stores, so that a test of a whole cluster can check Raft's invariants.
// Its methods are called concurrently, and must not call the node.
type Witness interface {
	// StoredTerm is called with the term that the node finds at its start, and after each write of it.
	StoredTerm(term uint64)
	// StoredEntry is called after an entry is written. data is valid only during the call.
	StoredEntry(index, term uint64, kind uint8, data []byte)
}

type witnessKey struct{}

// WithWitness returns a context that carries a Witness to a broker's start.
func WithWitness(ctx context.Context, w Witness) context.Context {
	return context.WithValue(ctx, witnessKey{}, w)
}

// WitnessOf returns the Witness of a context, or nil.
func WitnessOf(ctx context.Context) Witness {
	w, _ := ctx.Value(witnessKey{}).(Witness)
	return w
}
