package wal

import (
	"sync"
	"sync/atomic"

	"weir/internal/sys/budget"
)

// clockCache limits the total cost of open items, such as files, with the second-chance algorithm.
// An item that was used since the hand last passed it is not evicted in this pass. Using an item
// only sets an atomic flag and takes no lock.
//
// Locking: add and remove are called with the item's own lock held. evict is called with the
// clock's lock held, so it must only try to get the item's lock.
type clockCache[T comparable] struct {
	hot   func(T) *atomic.Bool
	evict func(T) bool // frees the item unless it is busy, and reports whether it did
	max   int64
	share *cacheShare // a further limit (share.go); may be nil

	trimming  atomic.Bool
	admitting sync.Mutex // held by the first caller of admit that waits

	mu        sync.Mutex
	items     []cacheItem[T]
	positions map[T]int
	hand      int
	total     int64
	lease     budget.Lease // holds total
	stuck     bool         // admit has timed out, and the pool is still exceeded
}

type cacheItem[T comparable] struct {
	item T
	cost int64
}

// add adds an item, and evicts others until the total cost is at most max or nothing more can be
// evicted.
func (c *clockCache[T]) add(item T, cost int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.insert(item, cost)
}

func (c *clockCache[T]) insert(item T, cost int64) {
	if i, ok := c.positions[item]; ok {
		c.setTotal(c.total + cost - c.items[i].cost)
		c.items[i].cost = cost
	} else {
		if c.positions == nil {
			c.positions = make(map[T]int)
		}
		c.positions[item] = len(c.items)
		c.items = append(c.items, cacheItem[T]{item, cost})
		c.setTotal(c.total + cost)
	}
	s := c.share
	c.sweep(item, func() bool {
		return c.total > c.max || s != nil && (s.isExceededBy(c.total) || s.isOverdrawn())
	})
	if s != nil && s.pool.Used() > s.nearlyFull() {
		s.trimAll(0)
	}
}

// remove removes an item, if it is present.
func (c *clockCache[T]) remove(item T) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i, ok := c.positions[item]; ok {
		c.removeAt(i)
	}
}

// len returns the number of items.
func (c *clockCache[T]) len() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.items)
}

// evictOne evicts an item other than spare, and reports whether it succeeded.
func (c *clockCache[T]) evictOne(spare T) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := len(c.items)
	c.sweep(spare, func() bool { return len(c.items) == before })
	return len(c.items) < before
}

func (c *clockCache[T]) sweep(spare T, isFull func() bool) {
	for steps := 2 * len(c.items); steps > 0 && len(c.items) > 0 && isFull(); steps-- {
		if c.hand >= len(c.items) {
			c.hand = 0
		}
		item := c.items[c.hand].item
		if item == spare || c.hot(item).Swap(false) || !c.evict(item) {
			c.hand++
			continue
		}
		c.removeAt(c.hand)
	}
}

func (c *clockCache[T]) removeAt(i int) {
	last := len(c.items) - 1
	c.setTotal(c.total - c.items[i].cost)
	delete(c.positions, c.items[i].item)
	if i != last {
		c.items[i] = c.items[last]
		c.positions[c.items[i].item] = i
	}
	c.items[last] = cacheItem[T]{}
	c.items = c.items[:last]
}
