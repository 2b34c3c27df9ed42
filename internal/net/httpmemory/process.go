package httpmemory

import (
	"sync/atomic"

	"weir/internal/sys/budget"
)

// fullSize is the least memory that HTTP has without a limit. The largest request of each API fits.
const fullSize = 128 << 20

var standalone atomic.Pointer[budget.Pool]

// SetStandalone gives HTTP a larger share, because the process runs no broker. Call it before the
// services start.
func SetStandalone() {
	pool := budget.Process().HTTP
	if l := budget.Process().Limits; l.Memory > 0 {
		pool = l.Share(pool.Name(), 30, 1<<30)
	}
	standalone.Store(pool)
}

// IsStandalone reports whether SetStandalone was called.
func IsStandalone() bool { return standalone.Load() != nil }

func processPool() *budget.Pool {
	if pool := standalone.Load(); pool != nil {
		return pool
	}
	return budget.Process().HTTP
}

// ForProcess returns a budget with the process's share for HTTP.
func ForProcess() *Budget { return newBudget(processPool(), budget.Process().Limits) }

// Scale returns the size of a cache or a buffer that has n without a memory limit. It shrinks in
// proportion to the process's share for HTTP.
func Scale(n int) int { return int(scale(int64(n), processPool())) }

func scale(n int64, pool *budget.Pool) int64 {
	return max(n*int64(min(pool.Size(), fullSize))/fullSize, 1)
}
