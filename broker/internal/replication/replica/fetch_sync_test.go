package replica

import (
	"slices"
	"testing"
)

// gatedLog reports each Sync, and blocks it until the test receives the report.
type gatedLog struct {
	Log
	synced chan int64
}

func (l gatedLog) Sync(upTo int64) error {
	l.synced <- upTo
	return nil
}

// A move syncs its copy in steps, one at a time, and never waits for a sync.
func TestCopyIsSyncedInSteps(t *testing.T) {
	f, p, log := &fetcher{m: &Manager{}}, &followedPartition{}, gatedLog{synced: make(chan int64)}
	var got []int64
	for _, responses := range []int{9, 1, 3} {
		for range responses {
			p.offset++
			f.syncCopy(p, log, copySyncBytes/4)
		}
		if p.syncs.Load() > 0 {
			got = append(got, <-log.synced)
		}
		f.m.fetchers.wg.Wait()
	}
	if want := []int64{4, 10}; !slices.Equal(got, want) {
		t.Errorf("synced up to %v, want %v", got, want)
	}
}
