package coordinator

import (
	"runtime"
	"sync/atomic"
)

// yielder lets other requests run before an append. The append then includes their records for the
// same partition. With a hundred clients, this saves a fifth of the CPU time of a commit, because a
// processor that repeats one kind of work finds the code and data in its caches. If no other
// request is ready, yielding only costs time. After such an attempt, the next skipsAfterIdle
// appends do not yield.
type yielder struct {
	operations atomic.Uint32 // number of operations so far
	skips      atomic.Int32  // appends left until the next try
}

// skipsAfterIdle is the number of appends between a try without effect and the next one.
const skipsAfterIdle = 64

func (c *yielder) yield() {
	if c.skips.Load() > 0 {
		c.skips.Add(-1)
		return
	}
	before := c.operations.Load()
	runtime.Gosched()
	if c.operations.Load() == before {
		c.skips.Store(skipsAfterIdle)
	}
}
