package client

import (
	"slices"
	"testing"
	"time"

	"weir/internal/report/grouphistory"
)

func TestRepeatedRebalancesAreDropped(t *testing.T) {
	at := func(ms, durationMs int64) grouphistory.Rebalance {
		return grouphistory.Rebalance{Began: time.UnixMilli(ms), Cause: grouphistory.Rejoined, DurationMs: durationMs}
	}
	// One broker can have two in a millisecond, and a running one grows between two responses.
	first := []grouphistory.Rebalance{at(1, 0), at(1, 0), at(2, 5)}
	got := appendNew(appendNew(nil, first), []grouphistory.Rebalance{at(1, 0), at(1, 0), at(2, 6), at(9, 0)})
	if want := append(first, at(9, 0)); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
