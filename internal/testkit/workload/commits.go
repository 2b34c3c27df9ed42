package workload

import (
	"maps"
	"sync"
	"sync/atomic"
)

// commits is the history of a group's offset commits. A committed offset may decrease, because
// requests can be delayed. But a read must not return a commit that had ended before another
// acknowledged commit began.
type commits struct {
	*reporter
	group   string
	checked atomic.Int64

	mu     sync.Mutex
	clock  int
	open   map[place]int // commits that may still take effect
	ended  map[place]int // by clock
	floors map[partition]floor
}

// floor is the acknowledged commit that began last.
type floor struct {
	began  int
	offset int64
}

func newCommits(r *reporter, group string) *commits {
	return &commits{reporter: r, group: group, open: map[place]int{}, ended: map[place]int{}, floors: map[partition]floor{}}
}

func (c *commits) begin(places []place) (began int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, at := range places {
		c.open[at]++
	}
	c.clock++
	return c.clock
}

// acknowledge ends a commit. If it was retried, an earlier request may still be in flight.
func (c *commits) acknowledge(places []place, began int, retried bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, at := range places {
		if !retried {
			c.open[at]--
		}
		c.ended[at] = c.clock
		if began > c.floors[at.partition].began {
			c.floors[at.partition] = floor{began, at.offset}
		}
	}
}

func (c *commits) snapshot() map[partition]floor {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.floors)
}

// check checks offsets that were fetched after the snapshot floors.
func (c *commits) check(floors map[partition]floor, fetched map[partition]int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for p, f := range floors {
		c.checked.Add(1)
		if at := (place{p, fetched[p]}); c.open[at] == 0 && c.ended[at] < f.began {
			c.failf(c.group+": an acknowledged commit is lost", "the offset of %v is %d after a commit of %d", p, at.offset, f.offset)
		}
	}
}
