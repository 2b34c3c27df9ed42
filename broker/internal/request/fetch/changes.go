package fetch

import (
	"sync"

	"weir/broker/internal/replication/partition"
)

// changes tracks which partitions of a session the next request has to read. Invariants:
//
//  1. Each partition is queued, taken by the current request, or idle. A taken partition can be queued
//     again.
//  2. A partition becomes idle only if its last read has subscribed, it has not been queued since,
//     and the client gets the result of that read.
//  3. A request that does not reach End leaves its partitions to the next request.
//
// No other lock is taken under mu, because partitions call Changed with their own lock held.
type changes struct {
	mu        sync.Mutex
	queued    []*cachedPartition
	taken     []*cachedPartition
	waiter    partition.Waiter // the current request, while it waits
	anyChange bool             // also wake it for changes that are not urgent
	fetchMs   int64            // when a follower sent the current request, since 1970
	closed    bool
}

// tracking is the state of a partition in changes. changes.mu guards it.
type tracking struct {
	isQueued, isTaken, isIdle bool
	isForgotten               bool
	idleUntilMs               int64 // changes.fetchMs when the partition was last idle
}

// queue makes the next request read a partition. The caller holds x.mu.
func (x *changes) queue(c *cachedPartition) {
	if c.isIdle {
		c.isIdle, c.idleUntilMs = false, x.fetchMs
	}
	if !c.isQueued && !c.isForgotten && !x.closed {
		c.isQueued = true
		x.queued = append(x.queued, c)
	}
}

// take empties the queue, and returns the partitions that were not taken yet. The caller holds x.mu.
func (x *changes) take() []*cachedPartition {
	had := len(x.taken)
	for _, c := range x.queued {
		c.isQueued = false
		if !c.isTaken && !c.isForgotten {
			c.isTaken = true
			x.taken = append(x.taken, c)
		}
	}
	clear(x.queued)
	x.queued = x.queued[:0]
	return x.taken[had:]
}

// endRequest queues the taken partitions that are not idle. It returns the request if that was still
// waiting. The caller holds x.mu.
func (x *changes) endRequest() (waiter partition.Waiter) {
	for _, c := range x.taken {
		if c.isTaken = false; !c.isIdle {
			x.queue(c)
		}
	}
	clear(x.taken)
	x.taken = x.taken[:0]
	waiter, x.waiter = x.waiter, nil
	return waiter
}

// close ends a waiting request, because partitions may drop the subscriptions from now on. Until they
// do, each subscription keeps only its own cachedPartition in memory.
func (x *changes) close() {
	x.mu.Lock()
	waiter := x.waiter
	x.closed, x.queued, x.taken, x.waiter = true, nil, nil, nil
	x.mu.Unlock()
	wake(waiter)
}

func wake(w partition.Waiter) {
	if w != nil {
		w.Wake()
	}
}

// Changed implements partition.Subscriber.
func (c *cachedPartition) Changed(urgent bool) partition.Waiter {
	x := c.changes
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.queue(c); c.isQueued && (urgent || x.anyChange) {
		return x.waiter
	}
	return nil
}

// Closed implements partition.Subscriber.
func (c *cachedPartition) Closed() bool {
	c.changes.mu.Lock()
	defer c.changes.mu.Unlock()
	return c.isForgotten || c.changes.closed
}

// LastFetchMs implements partition.Subscriber.
func (c *cachedPartition) LastFetchMs() int64 {
	c.changes.mu.Lock()
	defer c.changes.mu.Unlock()
	if c.isIdle {
		return c.changes.fetchMs
	}
	return c.idleUntilMs
}

// Await makes changed partitions wake w until the request ends. Without anyChange, they do so only if
// the change may end a long poll. w must then call AddChanged.
func (f *Fetch) Await(w partition.Waiter, anyChange bool) {
	if !f.Incremental {
		return
	}
	s, x := f.session, f.session.changes
	s.mu.Lock()
	x.mu.Lock()
	current := f.isCurrent() && !x.closed
	if current {
		x.waiter, x.anyChange = w, anyChange
	}
	ready := !current || len(x.queued) > 0
	x.mu.Unlock()
	s.mu.Unlock()
	if ready {
		w.Wake()
	}
}

// AddChanged handles the partitions that have changed during the request. It clears Subscribed of
// those in f.Parts, and appends the others, regardless of their turn. It returns false if the request
// must stop waiting, because its session is gone or has a later request.
func (f *Fetch) AddChanged() bool {
	if !f.Incremental {
		return true
	}
	s, x := f.session, f.session.changes
	s.mu.Lock()
	defer s.mu.Unlock()
	x.mu.Lock()
	defer x.mu.Unlock()
	if !f.isCurrent() || x.closed {
		return false
	}
	if len(x.queued) > 0 {
		for i := range f.Parts {
			if p := &f.Parts[i]; p.entry.isQueued {
				p.Subscribed = false
			}
		}
		f.appendParts(x.take())
	}
	return true
}
