package synctest

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// With testing/synctest, this test crashes the race detector.
func TestExpiredTimers(t *testing.T) {
	const goroutines, timers = 8, 2000
	Test(t, func(t *testing.T) {
		var wg sync.WaitGroup
		var fired atomic.Int32
		for range goroutines {
			wg.Go(func() {
				for range timers {
					<-time.After(0)
				}
				fired.Add(timers)
			})
		}
		wg.Wait()
		if got := fired.Load(); got != goroutines*timers {
			t.Errorf("%d timers have fired", got)
		}
	})
}
