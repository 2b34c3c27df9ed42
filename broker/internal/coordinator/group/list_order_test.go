package group

import (
	"slices"
	"testing"
)

// Kafka's own tests expect these orders.
func TestKafkasOrder(t *testing.T) {
	for _, want := range [][]string{{"member-2", "member-1"}, {"grp-4", "grp-1"}} {
		got := slices.Sorted(slices.Values(want))
		sortAsKafka(got, func(s *string) string { return *s })
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// The hashes are those of Java's strings, which consist of 16-bit units.
func TestTableHash(t *testing.T) {
	for id, want := range map[string]uint64{"": 0, "grp-1": 0x79352c53666d26fd, "Zürich": 0x9bc3af6baed2c696, "a😀b": 0x217adaba7c6692b6, "a very long name of a group": 0xc583b96377f5a26f} {
		if got := tableHash(id); got != want {
			t.Errorf("%q: got %x, want %x", id, got, want)
		}
	}
}
