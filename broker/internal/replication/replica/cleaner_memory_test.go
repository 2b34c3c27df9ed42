package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/sys/budget"
	"weir/wal"
)

func newSmallBed(t *testing.T, settings ...string) (*bed, *budget.Pool) {
	b := newBed(t, 1, settings...)
	b.close()
	b.cfg.Budget = budget.New(budget.Limits{Memory: 128 << 20, Source: "test"})
	b.open()
	return b, b.cfg.Budget.Compaction
}

func TestCleanerReservesMemory(t *testing.T) {
	for setting, want := range map[string]struct{ least, most int }{
		"log.cleaner.threads=1":                   {4 << 20, 5 << 20},
		"log.cleaner.threads=4":                   {1 << 20, 5 << 18},
		"log.cleaner.dedupe.buffer.size=33554432": {32 << 20, 34 << 20},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, pool := newSmallBed(t, setting)
			defer b.close()
			_, l := b.dirtyLog("t", wal.Dirty{Upto: 1, DirtyBytes: 1})
			used := 0
			l.on(func(wal.Cleaning) error { used = pool.Used(); return nil })
			time.Sleep(time.Minute) // virtual; outlasts the cleaner's backoff
			synctest.Wait()
			if used < want.least || used > want.most || pool.Used() != 0 {
				t.Errorf("%s: %d bytes were reserved, and %d still are", setting, used, pool.Used())
			}
		})
	}
}

// TestCleanerFinishesWithSmallMap checks that compaction continues below the minimum dirty ratio.
func TestCleanerFinishesWithSmallMap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _ := newSmallBed(t)
		defer b.close()
		_, l := b.dirtyLog("t", wal.Dirty{Upto: 10, DirtyBytes: 10})
		l.mu.Lock()
		l.mapKeys = 1
		l.mu.Unlock()
		time.Sleep(time.Minute) // virtual; outlasts the cleaner's backoff
		synctest.Wait()
		if n := len(l.rounds()); n != 10 {
			t.Errorf("got %d rounds, want 10", n)
		}
	})
}
