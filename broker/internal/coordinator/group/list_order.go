package group

import (
	"cmp"
	"slices"

	"weir/internal/text/java"
)

// sortAsKafka sorts groups, or the members of a group, as Kafka lists them: in the order of its
// hash tables. Those use the first bits of a product, so the order does not depend on their size.
func sortAsKafka[T any](list []T, id func(*T) string) {
	type slot struct {
		hash uint64
		at   int
	}
	slots := make([]slot, len(list))
	for i := range list {
		slots[i] = slot{tableHash(id(&list[i])), i}
	}
	slices.SortFunc(slots, func(a, b slot) int {
		return cmp.Or(cmp.Compare(a.hash, b.hash), a.at-b.at)
	})
	sorted := make([]T, len(list))
	for i, s := range slots {
		sorted[i] = list[s.at]
	}
	copy(list, sorted)
}

// tableHash returns the hash by which Kafka's tables place an id: String.hashCode, times 2^64
// divided by the golden ratio.
func tableHash(id string) uint64 {
	return uint64(java.HashCode(id)) * 0x9e3779b97f4a7c15
}
