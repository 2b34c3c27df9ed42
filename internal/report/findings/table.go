package findings

import (
	"iter"
	"maps"
)

// table is a map that forgets the entries that were stored least recently. It keeps at least limit
// entries, and at most twice as many.
type table[K comparable, V any] struct {
	limit      int
	young, old map[K]V // no key is in both
	overflowed bool    // an entry was forgotten
}

func (t *table[K, V]) get(k K) (V, bool) {
	if v, ok := t.young[k]; ok {
		return v, true
	}
	v, ok := t.old[k]
	return v, ok
}

func (t *table[K, V]) put(k K, v V) {
	delete(t.old, k)
	if _, ok := t.young[k]; !ok && len(t.young) >= t.limit {
		t.overflowed = t.overflowed || len(t.old) > 0
		t.old, t.young = t.young, nil
	}
	if t.young == nil {
		t.young = map[K]V{}
	}
	t.young[k] = v
}

func (t *table[K, V]) delete(k K) {
	delete(t.young, k)
	delete(t.old, k)
}

func (t *table[K, V]) deleteFunc(del func(K, V) bool) {
	maps.DeleteFunc(t.young, del)
	maps.DeleteFunc(t.old, del)
	t.overflowed = t.overflowed && t.len() > 0
}

func (t *table[K, V]) len() int { return len(t.young) + len(t.old) }

// all yields the entries in any order. The caller may delete entries, but not add any.
func (t *table[K, V]) all() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for _, m := range [...]map[K]V{t.old, t.young} {
			for k, v := range m {
				if !yield(k, v) {
					return
				}
			}
		}
	}
}
