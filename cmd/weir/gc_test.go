package main

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"

	"weir/internal/sys/budget"
	"weir/internal/testkit/testwait"
)

// TestLimitGarbage lets the heap grow and shrink, and checks that the collector follows.
func TestLimitGarbage(t *testing.T) {
	t.Setenv("GOGC", "")
	before := debug.SetGCPercent(usualPercent)
	defer debug.SetGCPercent(before)
	limitGarbage()
	inUse := make([]byte, largeHeap)
	awaitPercent(t, largePercent)
	runtime.KeepAlive(inUse)
	awaitPercent(t, usualPercent)
}

func TestPostponedCollectionEndsOnce(t *testing.T) {
	t.Setenv("GOGC", "")
	defer debug.SetGCPercent(readPercent())
	end := postponeCollection()
	awaitPercent(t, usualPercent)
	debug.SetGCPercent(largePercent)
	if end(); readPercent() != largePercent {
		t.Errorf("GOGC is %d, want the later setting %d", readPercent(), largePercent)
	}
}

func TestHeapYieldsToTmpfs(t *testing.T) {
	for _, c := range []struct{ limit, cgroup, tmpfs, want int64 }{ // in MiB
		{128, 128, 0, 76}, {128, 128, 10, 66}, {128, 128, 50, 39}, {128, 1024, 500, 76},
	} {
		got := heapTarget(budget.Limits{Memory: c.limit << 20}, budget.Charges{Limit: c.cgroup << 20, Tmpfs: c.tmpfs << 20})
		if got != c.want<<20 {
			t.Errorf("%+v: the target is %d MiB", c, got>>20)
		}
	}
}

func awaitPercent(t *testing.T, want int) {
	t.Helper()
	// Cleanups run in a goroutine of their own, some time after a collection.
	testwait.Condition(t, fmt.Sprint("GOGC is ", want), func() bool {
		runtime.GC()
		return readPercent() == want
	})
}

// readPercent reads GOGC without changing it.
func readPercent() int {
	sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	metrics.Read(sample)
	return int(sample[0].Value.Uint64())
}
