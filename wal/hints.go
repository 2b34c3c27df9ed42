package wal

import (
	"maps"
	"sync"
)

// Hints that recovery uses. Checkpoints of earlier versions do not have them.
const (
	// firstHint is the index of the segment that contains the log start.
	firstHint = "first"
	// denseHint is 1 as long as the log has never had a gap. A gap before its last batch is then a
	// wrong base offset, which nothing else would show.
	denseHint = "dense"
	// renamingHint is 1 in the states of both names during a rename, because one has no directory.
	renamingHint = "renaming"
)

// withHint sets a value in hints, which may be nil.
func withHint(hints map[string]int64, key string, value int64) map[string]int64 {
	if hints == nil {
		hints = make(map[string]int64, 1)
	}
	hints[key] = value
	return hints
}

// hints are small values that the checkpoint stores for a log.
type hints struct {
	mu     sync.Mutex
	values map[string]int64
}

// set reports whether the value has changed.
func (h *hints) set(key string, value int64) (changed bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if old, ok := h.values[key]; ok && old == value {
		return false
	}
	if h.values == nil {
		h.values = make(map[string]int64)
	}
	h.values[key] = value
	return true
}

func (h *hints) get(key string) (value int64, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	value, ok = h.values[key]
	return value, ok
}

// setMissing sets the values whose keys are not set yet.
func (h *hints) setMissing(values map[string]int64) {
	for key, value := range values {
		if _, ok := h.get(key); !ok {
			h.set(key, value)
		}
	}
}

func (h *hints) clone() map[string]int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return maps.Clone(h.values)
}
