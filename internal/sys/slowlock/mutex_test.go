package slowlock

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestClockAdvancesWhileOthersWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Mutex
		var once Once
		var all sync.WaitGroup
		start := time.Now()
		for range 3 {
			all.Go(func() {
				once.Do(func() { time.Sleep(time.Hour) })
				m.Lock()
				defer m.Unlock()
				if m.TryLock() {
					t.Error("TryLock locked a locked mutex")
				}
				time.Sleep(time.Second)
			})
		}
		all.Wait()
		if got, want := time.Since(start), time.Hour+3*time.Second; got != want {
			t.Errorf("took %v, want %v", got, want)
		}
		if !m.TryLock() {
			t.Error("TryLock did not lock an unlocked mutex")
		}
	})
}
