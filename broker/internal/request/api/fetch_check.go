package api

import (
	"sync"
	"sync/atomic"
)

// fetchCheck lets fetchChecks check whether a waiting Fetch now has enough bytes. It is used for
// requests with a min_bytes above 1, because most new records do not complete them. If the
// goroutine of each request did the check, it would wake up and grow its stack for each record, and
// thousands of consumers may be waiting.
type fetchCheck struct {
	by     atomic.Pointer[fetchChecks] // checks the request while it is waiting, nil otherwise
	queued atomic.Bool                 // the request is in the queue of fetchChecks
	mu     sync.Mutex                  // guards the partitions of the request while by is set
}

// end returns when fetchChecks does not use the request any more.
func (c *fetchCheck) end() {
	c.mu.Lock()
	c.by.Store(nil)
	c.mu.Unlock()
}

// fetchChecks checks whether waiting requests now have enough bytes. The zero value is ready to
// use.
type fetchChecks struct {
	mu      sync.Mutex
	ops     []*fetchOp
	running bool
	// spare becomes ops while run checks the old list. Each append may queue thousands of requests,
	// so a new list each time would be megabytes of garbage. Only run uses it.
	spare []*fetchOp
}

// add lets another goroutine check o soon. The caller has appended records, and must not wait.
func (x *fetchChecks) add(o *fetchOp) {
	if !o.check.queued.CompareAndSwap(false, true) {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.ops = append(x.ops, o)
	if !x.running {
		x.running = true
		go x.run()
	}
}

func (x *fetchChecks) run() {
	for {
		x.mu.Lock()
		ops := x.ops
		if len(ops) == 0 {
			x.running = false
			x.mu.Unlock()
			return
		}
		x.ops = x.spare
		x.mu.Unlock()
		for _, o := range ops {
			o.check.queued.Store(false) // from now on, new records need another check
			o.check.mu.Lock()
			if o.check.by.Load() != nil && o.isReady() {
				o.signal()
			}
			o.check.mu.Unlock()
		}
		clear(ops)
		x.spare = ops[:0]
	}
}
