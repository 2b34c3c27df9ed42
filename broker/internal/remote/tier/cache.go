package tier

import (
	"container/list"
	"context"
	"sync"
)

// cache keeps what was read from the bucket, up to a number of bytes. Several readers of the same
// part wait for a single request. Its zero value is empty.
type cache struct {
	limit int64

	mu      sync.Mutex
	entries map[cacheKey]*entry
	order   list.List // of *entry, the one used last at the front
	size    int64
}

// cacheKey identifies a part of an object.
type cacheKey struct {
	object string // the key in the bucket
	block  int    // the first block, or 0 for the index
}

// entry is a part of an object. value and err are valid when ready is closed.
type entry struct {
	key   cacheKey
	at    *list.Element // nil until the value is loaded
	size  int64
	ready chan struct{}
	value any
	err   error
}

// get returns the value of a key, and loads it if necessary. size is the size that it will have.
// The load goes on when ctx ends, so that the value is there when the caller tries again. run
// starts a goroutine, and returns false if the store is closed.
func (c *cache) get(
	ctx context.Context, key cacheKey, size int64, run func(func()) bool, load func() (any, error),
) (any, error) {
	e := c.entry(key, size, run, load)
	select {
	case <-e.ready: // a value in memory counts although ctx has ended
		return e.value, e.err
	default:
	}
	select {
	case <-e.ready:
		return e.value, e.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// entry returns the entry of a key. The first call for a key starts to load the value.
func (c *cache) entry(key cacheKey, size int64, run func(func()) bool, load func() (any, error)) *entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.entries[key]; e != nil {
		if e.at != nil {
			c.order.MoveToFront(e.at)
		}
		return e
	}
	e := &entry{key: key, size: size, ready: make(chan struct{})}
	if c.entries == nil {
		c.entries = map[cacheKey]*entry{}
	}
	c.entries[key] = e
	c.size += size
	c.evict()
	started := run(func() {
		e.value, e.err = load()
		c.finishLoad(e)
		close(e.ready)
	})
	if !started {
		c.removeLocked(e)
		e.err = context.Canceled
		close(e.ready)
	}
	return e
}

// peek returns the value of a key if it is loaded.
func (c *cache) peek(key cacheKey) (value any, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[key]
	if e == nil {
		return nil, false
	}
	select {
	case <-e.ready:
		c.order.MoveToFront(e.at)
		return e.value, e.err == nil
	default:
		return nil, false
	}
}

func (c *cache) finishLoad(e *entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e.err != nil {
		c.removeLocked(e) // the next reader tries again
		return
	}
	c.evict()
	e.at = c.order.PushFront(e)
}

// evict removes loaded entries while the cache is too large. Removing one that is still loading
// would free nothing, and each retry of its reader would start another load. The caller holds c.mu.
func (c *cache) evict() {
	for c.size > c.limit && c.order.Len() > 0 {
		c.removeLocked(c.order.Back().Value.(*entry))
	}
}

func (c *cache) removeLocked(e *entry) {
	delete(c.entries, e.key)
	c.size -= e.size
	if e.at != nil {
		c.order.Remove(e.at)
	}
}
