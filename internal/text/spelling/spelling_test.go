package spelling

import (
	"strings"
	"testing"
)

func TestDistance(t *testing.T) {
	long := strings.Repeat("team.", 40)
	for _, c := range []struct {
		a, b string
		want int
	}{
		{"", "", 0}, {"", "ab", 2}, {"aa", "a", 1}, {"orders", "ordres", 2}, {"orders", "borders", 1},
		{long + "a" + long, long + "b" + long, 1}, {"a" + long + "a", "b" + long + "b", 2},
		{long, strings.ToUpper(long), 3}, // it stops at the limit
	} {
		if got := Distance(c.a, c.b, 3); got != c.want {
			t.Errorf("%q and %q: got %d, want %d", c.a, c.b, got, c.want)
		}
	}
}

func TestDistanceWithSwaps(t *testing.T) {
	for _, test := range []struct {
		a, b string
		want int
	}{{"", "", 0}, {"abc", "", 3}, {"abc", "abc", 0}, {"abc", "acb", 1}, {"abc", "abd", 1}, {"kitten", "sitting", 3}} {
		if got := DistanceWithSwaps(test.a, test.b, 10); got != test.want {
			t.Errorf("%s %s: %d, want %d", test.a, test.b, got, test.want)
		}
	}
}

func BenchmarkLongNames(b *testing.B) {
	prefix := strings.Repeat("team.", 10)
	x, y := prefix+"orders.created.v1", prefix+"prices.changed.v1"
	for b.Loop() {
		Distance(x, y, 3)
	}
}
