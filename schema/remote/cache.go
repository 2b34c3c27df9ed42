package remote

import (
	"context"
	"sync"
	"time"
)

// Cache keeps values by key, and tracks the fetches that fill it. The sizes of all values together
// stay within a limit. It is safe for concurrent use.
type Cache[K comparable, V any] struct {
	lock        sync.Mutex
	limit, size int
	entries     map[K]entry[V]
	running     map[K]*Fetch[V]
	outage      entry[error]
}

type entry[V any] struct {
	value V
	size  int
	until time.Time // zero for a value that does not expire
}

// NewCache returns an empty cache. The limit has the unit of the sizes that Store gets.
func NewCache[K comparable, V any](limit int) *Cache[K, V] {
	return &Cache[K, V]{limit: limit, entries: map[K]entry[V]{}, running: map[K]*Fetch[V]{}}
}

// Get returns the value of a key, and whether there is one.
func (c *Cache[K, V]) Get(key K) (value V, ok bool) {
	c.lock.Lock()
	defer c.lock.Unlock()
	e, ok := c.entries[key]
	if !ok || e.isExpired() {
		return value, false
	}
	return e.value, true
}

func (e *entry[V]) isExpired() bool { return !e.until.IsZero() && !time.Now().Before(e.until) }

// Store keeps a value. If the limit is exceeded, Store removes other values, which can be any. The
// new value stays even if it is larger than the limit.
func (c *Cache[K, V]) Store(key K, value V, size int) {
	c.storeEntry(key, entry[V]{value: value, size: size})
}

// StoreFor is like Store for a value that expires after a time.
func (c *Cache[K, V]) StoreFor(age time.Duration, key K, value V, size int) {
	c.storeEntry(key, entry[V]{value: value, size: size, until: time.Now().Add(age)})
}

func (c *Cache[K, V]) storeEntry(key K, e entry[V]) {
	c.lock.Lock()
	defer c.lock.Unlock()
	c.remove(key)
	for other := range c.entries {
		if c.size+e.size <= c.limit {
			break
		}
		c.remove(other)
	}
	c.entries[key] = e
	c.size += e.size
}

// Remove removes the value of a key, if there is one.
func (c *Cache[K, V]) Remove(key K) {
	c.lock.Lock()
	defer c.lock.Unlock()
	c.remove(key)
}

func (c *Cache[K, V]) remove(key K) {
	c.size -= c.entries[key].size
	delete(c.entries, key)
}

// Len removes the values that have expired, and returns the number of the others.
func (c *Cache[K, V]) Len() int {
	c.lock.Lock()
	defer c.lock.Unlock()
	for key, e := range c.entries {
		if e.isExpired() {
			c.remove(key)
		}
	}
	return len(c.entries)
}

// Fetch is a request for a value, for which several callers can wait.
type Fetch[V any] struct {
	done  chan struct{} // closed when value and err are set
	value V
	err   error
}

// Wait returns the result of the fetch, or ctx.Err(). The fetch continues if ctx is done.
func (f *Fetch[V]) Wait(ctx context.Context) (value V, err error) {
	select {
	case <-f.done:
		return f.value, f.err
	case <-ctx.Done():
		return value, ctx.Err()
	}
}

// Start returns the running fetch of a key, or calls fetch in the background if there is none.
// fetch stores what it wants to keep.
func (c *Cache[K, V]) Start(key K, fetch func() (V, error)) *Fetch[V] {
	c.lock.Lock()
	defer c.lock.Unlock()
	if f := c.running[key]; f != nil {
		return f
	}
	f := &Fetch[V]{done: make(chan struct{})}
	c.running[key] = f
	go func() {
		f.value, f.err = fetch()
		c.lock.Lock()
		defer c.lock.Unlock()
		delete(c.running, key)
		close(f.done)
	}()
	return f
}

// Running returns the running fetch of a key or nil, and the number of all running fetches.
func (c *Cache[K, V]) Running(key K) (f *Fetch[V], total int) {
	c.lock.Lock()
	defer c.lock.Unlock()
	return c.running[key], len(c.running)
}

// SetOutage records why the registry is unavailable. Outage returns the error for the given time,
// during which callers start no fetches.
func (c *Cache[K, V]) SetOutage(err error, length time.Duration) {
	c.lock.Lock()
	defer c.lock.Unlock()
	c.outage = entry[error]{value: err, until: time.Now().Add(length)}
}

// Outage returns the error of the current outage, or nil.
func (c *Cache[K, V]) Outage() error {
	c.lock.Lock()
	defer c.lock.Unlock()
	if c.outage.isExpired() {
		return nil
	}
	return c.outage.value
}
