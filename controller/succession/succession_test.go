package succession

import (
	"slices"
	"testing"
)

func TestRank(t *testing.T) {
	// Each voter precedes the next for one reason, although the later criteria favor the next.
	want := []Voter{
		{ID: 8, Health: Healthy, ReachedBy: 2},
		{ID: 7, Health: Healthy, ReachedBy: 1, End: 2},
		{ID: 5, Health: Healthy, ReachedBy: 1, End: 1},
		{ID: 6, Health: Healthy, ReachedBy: 1, End: 1},
		{ID: 3, ReachedBy: 3, End: 3},
		{ID: 2, Health: Slow, ReachedBy: 4, End: 4},
		{ID: 1, Health: Unfit, ReachedBy: 5, End: 5},
	}
	given := slices.Clone(want)
	slices.Reverse(given)
	if got := Rank(given); !slices.Equal(got, want) || given[0].ID != 1 {
		t.Errorf("%+v, want %+v; the argument is %+v", got, want, given)
	}
}
