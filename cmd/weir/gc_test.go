package main

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"

	"weir/internal/testwait"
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
