package virtual

import (
	"hash/crc64"
	"sync"
)

// raftLedger checks two invariants of Raft in every story, whenever a node writes its metadata:
//
//  1. A node's term never falls, not even across a crash.
//  2. Entries with equal index and term are equal on all nodes. That includes configurations.
//
// Neither holds across the loss or the restore of a disk.
type raftLedger struct {
	mu      sync.Mutex
	terms   map[int32]uint64
	entries map[entryID]storedEntry
}

type entryID struct{ index, term uint64 }

type storedEntry struct {
	node int32 // the first that has stored it
	kind uint8
	sum  uint64
}

var entrySums = crc64.MakeTable(crc64.ECMA)

func newRaftLedger() *raftLedger {
	return &raftLedger{terms: map[int32]uint64{}, entries: map[entryID]storedEntry{}}
}

// term returns the last term that a node has stored.
func (l *raftLedger) term(id int32) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.terms[id]
}

// forget is called when a node's disk goes back in time. The node may then help to begin another history.
func (l *raftLedger) forget(id int32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.terms, id)
	clear(l.entries)
}

// witness implements raft.Witness for one process.
type witness struct {
	c *Cluster
	p *process
}

func (w witness) StoredTerm(term uint64) {
	l := w.c.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	if w.p.crashed.Load() {
		return
	}
	if old := l.terms[w.p.id]; term < old {
		w.c.Errorf("the term of node %d falls from %d to %d", w.p.id, old, term)
	}
	l.terms[w.p.id] = term
}

func (w witness) StoredEntry(index, term uint64, kind uint8, data []byte) {
	l, id, entry := w.c.ledger, entryID{index, term}, storedEntry{w.p.id, kind, crc64.Checksum(data, entrySums)}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch first, isKnown := l.entries[id]; {
	case w.p.crashed.Load():
	case !isKnown:
		l.entries[id] = entry
	case first.kind != entry.kind || first.sum != entry.sum:
		w.c.Errorf("nodes %d and %d have different entries with index %d and term %d", first.node, w.p.id, index, term)
	}
}
