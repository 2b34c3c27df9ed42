package console

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A thousand pages are open, and each refreshes itself two seconds after its last answer. All
// sleeps are in virtual time.
func TestThousandOpenPages(t *testing.T) {
	for name, x := range map[string]struct{ views, most int }{
		"the same page": {1, 100},    // once or twice in each freshness
		"other pages":   {1000, 760}, // two slots, each busy for a fifth of the time
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				all := newTurns()
				var drawn, answered atomic.Int64
				var pages sync.WaitGroup
				end := time.Now().Add(time.Minute)
				for i := range 1000 {
					pages.Go(func() {
						for time.Now().Before(end) {
							ctx, cancel := context.WithTimeout(t.Context(), patience)
							_, ok := all.refresh(ctx, view{address: fmt.Sprint(i % x.views)}, func() answer {
								drawn.Add(1)
								time.Sleep(40 * time.Millisecond)
								return answer{}
							})
							cancel()
							if ok {
								answered.Add(1)
							}
							time.Sleep(2 * time.Second)
						}
					})
				}
				pages.Wait()
				time.Sleep(time.Second) // the last slots are given back
				if n := int(drawn.Load()); n > x.most || n < x.most/3 {
					t.Errorf("pages were drawn %d times in a minute, want at most %d", n, x.most)
				}
				if n := answered.Load(); x.views == 1 && n < 25_000 {
					t.Errorf("%d answers in a minute", n)
				}
				if len(all.drawn) > maxDrawn {
					t.Errorf("%d pages are kept", len(all.drawn))
				}
			})
		})
	}
}
