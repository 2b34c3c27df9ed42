package client

import (
	"slices"

	"weir/internal/text/java"
)

// HashOrder sorts names as a Java HashMap iterates over them, because Kafka's tools print many
// lists in that order. The names must be in the order in which the tool adds them. capacity is the
// argument of the HashMap's constructor, or 0 for none.
func HashOrder(names []string, capacity int) {
	HashOrderFunc(names, capacity, java.HashCode)
}

// HashOrderFunc is HashOrder for other keys than strings.
func HashOrderFunc[T any](keys []T, capacity int, hash func(T) int32) {
	if capacity == 0 {
		capacity = 16
	}
	size := 1
	for size < capacity || size*3/4 < len(keys) {
		size *= 2
	}
	slices.SortStableFunc(keys, func(a, b T) int { return java.Bucket(hash(a), size) - java.Bucket(hash(b), size) })
}
