package steady

import (
	"testing"
	"time"
)

// The clock of a test has whole milliseconds, and so have the results.
func TestVirtualTime(t *testing.T) {
	from := time.UnixMilli(time.Now().Add(time.Hour).UnixMilli())
	for _, ms := range []int64{0, 1, 999, 86_400_000} {
		if got := Ms(from.Add(time.Duration(ms)*time.Millisecond)) - Ms(from); got != ms {
			t.Errorf("%d ms later is %d ms later", ms, got)
		}
	}
}

// A time with another reading of the system clock, but the same monotonic reading, is the same.
func TestSystemClockIsSet(t *testing.T) {
	now := time.Now()
	later := now.Add(time.Second)
	if got := Ms(later) - Ms(now); got != 1000 {
		t.Errorf("a second is %d ms", got)
	}
	if set := now.Round(0).Add(time.Hour); Ms(set) == Ms(now) {
		t.Error("a time without a monotonic reading does not count")
	}
}
