package testheap

import (
	"runtime"
	"runtime/debug"
	"testing"
)

// Pin sets GOMAXPROCS to 1 until the test ends. A sync.Pool has a cache for each processor, so a
// goroutine that moves to another processor allocates again what it has just put back. Call Pin
// before the test warms up any pool. It panics in a parallel test.
func Pin(t testing.TB) {
	t.Setenv("GOMAXPROCS", "1") // for the check that the test is not parallel
	before := runtime.GOMAXPROCS(1)
	t.Cleanup(func() { runtime.GOMAXPROCS(before) })
}

// Usage is an amount of allocated memory.
type Usage struct{ Bytes, Objects uint64 }

// Allocated returns what the process allocates while f runs. The garbage collector is off
// meanwhile, because it would empty the pools.
func Allocated(f func()) Usage {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return Usage{after.TotalAlloc - before.TotalAlloc, after.Mallocs - before.Mallocs}
}

// Live returns the size of all reachable objects in bytes, without those in pools.
func Live() int64 {
	runtime.GC()
	return LiveAndPooled()
}

// LiveAndPooled is like Live, but includes what pools have received since the last garbage
// collection. That survives one collection.
func LiveAndPooled() int64 {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}
