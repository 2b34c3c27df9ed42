package jsonschema

import (
	"cmp"
	"slices"

	"weir/internal/text/java"
)

// table is a map that knows in which order Confluent's registry looks at its names. The registry
// uses the hash tables of Java, and gives its reasons in their order.
type table[T any] struct {
	names  []string // in the order of the text
	byName map[string]T
	sorted []string // in the order of a table of their own
	joined []string // in the order of a table to which the names of another schema were added
}

func (t *table[T]) set(name string, item T) {
	if t.byName == nil {
		t.byName = map[string]T{}
	}
	t.names = append(t.names, name)
	t.byName[name] = item
}

// sortNames has to follow the last call of set.
func (t *table[T]) sortNames() {
	t.sorted = sortLikeJava(t.names, minBuckets)
	t.joined = t.sorted
	if buckets := bucketsForCopy(len(t.names)); buckets > minBuckets {
		t.joined = sortLikeJava(t.names, buckets)
	}
}

// joinNames returns the names in two tables.
func joinNames[T any](a, b *table[T]) []string {
	var names []string
	for _, name := range b.names {
		if _, ok := a.byName[name]; !ok {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return a.joined
	}
	return sortLikeJava(slices.Concat(a.names, names), bucketsForCopy(len(a.names)))
}

// minBuckets is the size of a new hash table in Java.
const minBuckets = 16

// bucketsForCopy returns the size of a hash table that begins as a copy of another.
func bucketsForCopy(names int) int {
	buckets := minBuckets
	for buckets < names*4/3+1 {
		buckets *= 2
	}
	return buckets
}

// sortLikeJava returns names in the order of a hash table, which grows when it is filled to three
// quarters. Names in the same bucket keep their order.
func sortLikeJava(names []string, buckets int) []string {
	if len(names) < 2 {
		return names
	}
	for len(names)*4 > buckets*3 {
		buckets *= 2
	}
	type entry struct {
		bucket int
		name   string
	}
	entries := make([]entry, len(names))
	for i, name := range names {
		entries[i] = entry{java.Bucket(java.HashCode(name), buckets), name}
	}
	slices.SortStableFunc(entries, func(a, b entry) int { return cmp.Compare(a.bucket, b.bucket) })
	out := make([]string, len(names))
	for i := range entries {
		out[i] = entries[i].name
	}
	return out
}
