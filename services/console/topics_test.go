package console

import (
	"testing"
	"time"
)

// The offsets of a partition that comes back are not new.
func TestRateOverAnOutage(t *testing.T) {
	at := func(second int, ends int64, unknown int) *overview {
		return &overview{At: time.Unix(int64(second), 0), Ends: ends, Unknown: unknown}
	}
	history := []*overview{at(0, 10, 1), at(1, 15, 1), at(2, 9000, 0), at(3, 9002, 0)}
	for n, want := range map[int]string{2: "at least 5", 4: "2"} {
		p := &topicsPage{Now: history[n-1]}
		if p.chart(history[:n]); p.Rate != want || p.Highest != "5" {
			t.Errorf("after %d states, the rate is %s and at most %s", n, p.Rate, p.Highest)
		}
	}
}
