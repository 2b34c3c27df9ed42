package protobuf

import (
	"cmp"
	"math"
	"slices"

	"weir/internal/text/java"
)

// Confluent's registry lists its reasons in the order in which Java's hash tables return the
// numbers of fields and the names of messages. The functions in this file return the same order, so
// that people who compare the answers of the registries do not look for a difference that has no
// meaning.

// joinKeys returns the keys of two lists in the order of a hash table that begins with the first
// list, and with a size for it.
func joinKeys[K comparable](first, second []K, hash func(K) int32) []K {
	const minSize, load = 16, 0.75
	isThere := make(map[K]bool, len(first)+len(second))
	keys := make([]K, 0, len(first)+len(second))
	for _, list := range [][]K{first, second} {
		for _, key := range list {
			if !isThere[key] {
				isThere[key] = true
				keys = append(keys, key)
			}
		}
	}
	size := minSize
	for float64(size) < math.Floor(float64(len(first))/load)+1 || float64(size)*load < float64(len(keys)) {
		size *= 2
	}
	slices.SortStableFunc(keys, func(a, b K) int {
		return cmp.Compare(java.Bucket(hash(a), size), java.Bucket(hash(b), size))
	})
	return keys
}

func hashNumber(n int32) int32 { return n }
