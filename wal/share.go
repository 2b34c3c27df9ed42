package wal

import (
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/sys/budget"
	"weir/internal/sys/descriptor"
)

// cacheShare divides a pool among the caches of all directories that use it.
//
//  1. A cache may take whatever is free.
//  2. When the pool is nearly full, caches with more than an equal part shrink. Others can still
//     grow into the rest of the pool meanwhile.
//  3. No goroutine waits for the cache of another directory, whose disk may hang.
type cacheShare struct {
	pool    *budget.Pool
	members sync.Map // the keys are the caches that are not empty, as trimmer
	count   atomic.Int64
}

type trimmer interface{ trimLater(extra int64) }

// nearlyFull returns the use of the pool from which rule 2 applies.
func (s *cacheShare) nearlyFull() int { return s.pool.Size() - s.pool.Size()/32 }

// isExceededBy reports whether a cache with the given total must shrink.
func (s *cacheShare) isExceededBy(total int64) bool {
	return s.pool.Used() > s.nearlyFull() && total*s.count.Load() > int64(s.nearlyFull())
}

func (s *cacheShare) isOverdrawn() bool { return s.pool.Used() > s.pool.Size() }

func (s *cacheShare) trimAll(extra int64) {
	for member := range s.members.Range {
		member.(trimmer).trimLater(extra)
	}
}

// shares is what the directories with the same pool of segments have in common.
type shares struct {
	files   cacheShare
	indexes cacheShare
}

var sharesByPool sync.Map

// reclaimedFiles is how many files each cache closes when the process is out of descriptors.
const reclaimedFiles = 4

func sharesOf(b *budget.Budget) *shares {
	s := new(shares)
	s.files.pool, s.indexes.pool = b.Segments, b.Limits.Share("indexes", 3, budget.Unlimited)
	known, loaded := sharesByPool.LoadOrStore(b.Segments, s)
	if !loaded {
		descriptor.OnShortage(func() { s.files.trimAll(reclaimedFiles) })
	}
	return known.(*shares)
}

// setTotal keeps the lease and the membership in step with the total. The caller holds c.mu.
func (c *clockCache[T]) setTotal(total int64) {
	before := c.total
	c.total = total
	if c.share == nil {
		return
	}
	if before == 0 && total > 0 {
		c.lease = c.share.pool.Empty()
		c.share.members.Store(c, nil)
		c.share.count.Add(1)
	} else if before > 0 && total == 0 {
		c.share.members.Delete(c)
		c.share.count.Add(-1)
	}
	c.lease.Resize(int(total))
}

// trimLater evicts what exceeds the cache's part, and at least extra, in the background.
func (c *clockCache[T]) trimLater(extra int64) {
	if c.trimming.Swap(true) {
		return
	}
	go func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.trimming.Store(false)
		var none T
		limit := c.total - extra
		c.sweep(none, func() bool { return c.total > limit || c.share.isExceededBy(c.total) })
	}()
}

const (
	// minFiles is how many files a cache may have open even if others keep the whole pool busy.
	minFiles = 2
	// admitTimeout ends the wait for a file whose user may itself be waiting for another one.
	admitTimeout = time.Second
)

// admit adds an item before its file is opened. While all files of the pool are in use, it waits.
// If none becomes idle in admitTimeout, the cache exceeds the pool until one does.
func (c *clockCache[T]) admit(item T) {
	if c.tryAdmit(item, false) {
		return
	}
	c.admitting.Lock()
	defer c.admitting.Unlock()
	for waited := time.Duration(0); !c.tryAdmit(item, waited >= admitTimeout); waited += time.Millisecond {
		descriptor.Pause(time.Millisecond)
	}
}

func (c *clockCache[T]) tryAdmit(item T, force bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.total
	c.insert(item, 1)
	switch {
	case c.share == nil || !c.share.isOverdrawn():
		c.stuck = false
	case force:
		c.stuck = true
	case c.total > max(before, minFiles) && !c.stuck:
		c.removeAt(c.positions[item])
		return false
	}
	return true
}
