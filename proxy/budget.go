package proxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"weir/internal/sys/budget"
)

// errBudget reports that a frame does not fit into the memory for large frames.
var errBudget = errors.New("cannot hold a large frame")

const (
	defaultMemory = 256 << 20
	// frameCopies is how often a frame can be in memory: as it was read, filtered, and encoded again.
	frameCopies = 3
)

// memoryBudgets are the pools of one direction, requests or responses. A frame takes from them in
// the order of the fields, which prevents a deadlock between frames.
type memoryBudgets struct {
	frames  *budget.Pool // frames that are read into memory as a whole
	decoded *budget.Pool // their decoded form
	added   *budget.Pool // what filters add to requests; nil for responses

	copies int // bytes of frames for each byte of a frame
	// A reservation of up to oversize may exceed its pool, and then runs alone.
	oversize     int
	stallTimeout time.Duration // how long a peer may be idle while its frame holds memory
}

// divideMemory creates the pools for frames. explicit is Config.Memory, or 0. Their shares and that
// of connections leave a tenth for decompression and the buffers of filters.
func (p *Proxy) divideMemory(l budget.Limits, explicit int) {
	isDerived := l.Memory > 0 && explicit == 0
	largest, copies := cmp.Or(explicit, defaultMemory), 1
	if isDerived {
		copies = frameCopies
	}
	pool := func(name string, percent, largest int) *budget.Pool {
		size := budget.SizeFor(largest) - 1 // exactly largest
		if isDerived {
			return l.Share(name, percent, size)
		}
		return budget.NewPool(name, size, "the proxy's memory for frames")
	}
	p.requestMemory = memoryBudgets{
		frames: pool("requests", 20, copies*largest), decoded: pool("decoded", 2, largest),
		added: pool("filters", 6, largest), copies: copies, stallTimeout: p.cfg.StallTimeout,
	}
	p.responseMemory = memoryBudgets{
		frames: pool("responses", 20, copies*largest), decoded: pool("decoded_responses", 2, largest),
		copies: copies, stallTimeout: p.cfg.StallTimeout,
	}
	if isDerived {
		// A client cannot ask for less than a batch. A broker with the same limit accepts none above 27%.
		p.responseMemory.oversize = l.Shared() / 100 * 27 * copies
		p.fetchBytes = p.responseMemory.frames.Size() / copies / concurrentFetches
	}
}

func (b *memoryBudgets) pools() []*budget.Pool {
	if b.added == nil {
		return []*budget.Pool{b.frames, b.decoded}
	}
	return []*budget.Pool{b.frames, b.decoded, b.added}
}

// usedBytes returns the bytes in use of all pools.
func (b *memoryBudgets) usedBytes() (n int) {
	for _, pool := range b.pools() {
		n += pool.Used()
	}
	return n
}

// grow waits until a lease of the pool holds n more bytes. It holds nothing meanwhile, so that
// growing leases do not wait for each other.
func (b *memoryBudgets) grow(ctx context.Context, pool *budget.Pool, lease *budget.Lease, n int) error {
	held := lease.Held()
	if held+n > b.oversize {
		if err := pool.Check(held + n); err != nil {
			return fmt.Errorf("%w: %w", errBudget, err)
		}
	}
	lease.Release()
	var err error
	if *lease, err = pool.ReserveAny(ctx, held+n); err == nil {
		return nil
	}
	lease.Resize(held)
	if errors.Is(err, context.Canceled) {
		return errClosing
	}
	return fmt.Errorf("%w: %d bytes did not become free in time", errBudget, n)
}
