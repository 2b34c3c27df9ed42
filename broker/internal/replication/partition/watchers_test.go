package partition

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"weir/internal/testkit/testseed"
)

// TestWatchers compares the polls after random changes with a map. Their number passes the limit
// for a search in both directions.
func TestWatchers(t *testing.T) {
	rnd := rand.New(rand.NewPCG(testseed.Get(t), 2))
	var x watchers
	all := make([]*name, 4*fewWatchers)
	for i := range all {
		all[i] = &name{who: fmt.Sprint(i)}
	}
	want := map[Waiter]int64{}
	for step := range 20_000 {
		w := all[rnd.IntN(len(all))]
		if grow := step/500%2 == 0; rnd.IntN(4) == 0 != grow {
			x.add(watcher{w: w, offset: int64(step)})
			want[w] = int64(step)
		} else {
			x.Unwatch(w)
			delete(want, w)
		}
		if len(x.polls) != len(want) {
			t.Fatalf("step %d: %d polls, want %d", step, len(x.polls), len(want))
		}
		for _, p := range x.polls {
			if offset, ok := want[p.w]; !ok || offset != p.offset {
				t.Fatalf("step %d: a poll of %v at %d, want %d, %v", step, p.w, p.offset, offset, ok)
			}
		}
	}
}

// BenchmarkUnwatch measures the end of a poll and the start of the next, with n polls in all.
func BenchmarkUnwatch(b *testing.B) {
	for _, n := range []int{1, 10, 100, 1000, 10_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			var x watchers
			all := make([]name, n)
			for i := range all {
				x.add(watcher{w: &all[i]})
			}
			i := 0
			for b.Loop() {
				w := &all[i%n]
				x.Unwatch(w)
				x.add(watcher{w: w})
				i++
			}
		})
	}
}
