package rpc

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"weir/membership/stream"
)

// generations has this node's generation, and where it has met nodes of another.
type generations struct {
	own         atomic.Uint64
	hasMetOther atomic.Bool

	mu     sync.Mutex
	others map[string]bool // by address
}

// Generation returns the generation that this node reports to other nodes.
func (x *Calls) Generation() stream.Generation { return stream.Generation(x.generations.own.Load()) }

// SetGeneration changes it. A node that joins calls it before SetCluster.
func (x *Calls) SetGeneration(g stream.Generation) {
	x.generations.own.Store(uint64(g))
	x.generations.hasMetOther.Store(false)
}

// HasMetOtherGeneration reports whether NoteOtherGeneration was called since SetGeneration.
func (x *Calls) HasMetOtherGeneration() bool { return x.generations.hasMetOther.Load() }

// NoteOtherGeneration remembers that the node at an address has another generation.
func (x *Calls) NoteOtherGeneration(address string) {
	g := &x.generations
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.others == nil {
		g.others = map[string]bool{}
	}
	g.others[address] = true
	g.hasMetOther.Store(true)
}

// TakeOtherGenerations returns the addresses that were noted since the last call.
func (x *Calls) TakeOtherGenerations() []string {
	g := &x.generations
	g.mu.Lock()
	defer g.mu.Unlock()
	defer clear(g.others)
	return slices.Sorted(maps.Keys(g.others))
}
