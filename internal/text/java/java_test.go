package java

import (
	"math"
	"testing"
)

// The expected values in this file are the output of OpenJDK 17.

func TestHashCode(t *testing.T) {
	for s, want := range map[string]int32{
		"": 0, "orders": -1008770331, "größe": 98762257, "a😀b": 57849694, "polygenelubricants": math.MinInt32,
	} {
		if got := HashCode(s); got != want {
			t.Errorf("HashCode(%q) = %d, want %d", s, got, want)
		}
	}
}

func TestBucket(t *testing.T) {
	previous := -1
	for _, key := range []string{"payments", "orders", "users", "events"} {
		b := Bucket(HashCode(key), 16)
		if b < previous {
			t.Errorf("%s is in bucket %d, but a HashMap returns it after bucket %d", key, b, previous)
		}
		previous = b
	}
}

func TestFormatFloat(t *testing.T) {
	for _, c := range []struct {
		f    float64
		bits int
		want string
	}{
		{0, 64, "0.0"},
		{-100, 64, "-100.0"},
		{0.001, 64, "0.001"},
		{0.00099, 64, "9.9E-4"},
		{9999999, 64, "9999999.0"},
		{1e7, 64, "1.0E7"},
		{float64(float32(0.1)), 32, "0.1"},
		{math.NaN(), 64, "NaN"},
		{math.Inf(1), 64, "Infinity"},
		{math.Inf(-1), 32, "-Infinity"},
	} {
		if got := FormatFloat(c.f, c.bits); got != c.want {
			t.Errorf("FormatFloat(%v, %d) = %s, want %s", c.f, c.bits, got, c.want)
		}
	}
}
