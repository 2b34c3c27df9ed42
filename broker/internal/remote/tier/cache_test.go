package tier

import (
	"testing"

	"weir/broker/internal/replication/remotelog"
	"weir/internal/sys/budget"
)

// With a bucket that is slower than a Fetch waits, a load that starts again would never be in time.
func TestRetryJoinsLoadInFullCache(t *testing.T) {
	c := cache{limit: 150}
	var loads []func()
	run := func(load func()) bool { loads = append(loads, load); return true }
	for i := range 12 {
		_, _ = c.get(remotelog.Ended, cacheKey{block: i % 4}, 100, run, func() (any, error) { return i, nil })
	}
	if len(loads) != 4 {
		t.Fatalf("%d loads of 4 chunks", len(loads))
	}
	for i, load := range loads {
		load()
		if _, ok := c.peek(cacheKey{block: i}); !ok {
			t.Errorf("chunk %d was evicted as it arrived", i)
		}
	}
	if c.size > c.limit {
		t.Errorf("the cache keeps %d bytes, with a limit of %d", c.size, c.limit)
	}
}

// A Fetch reads 8 partitions in turn. A smaller cache would never have the next one.
func TestSmallCachesHoldOneFetch(t *testing.T) {
	o := Options{ChunkBytes: defaultChunk, CacheBytes: defaultCache, IndexCacheBytes: defaultIndexCache}
	o.Reserve(budget.New(budget.Limits{Memory: 128 << 20, Source: "test"}).Remote)
	if o.IndexCacheBytes < 8*firstIndexRead || o.CacheBytes < 2*8*o.ChunkBytes {
		t.Errorf("got %+v", o)
	}
}
