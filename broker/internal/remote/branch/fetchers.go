package branch

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"

	"weir/broker/internal/remote/source"
	"weir/internal/sys/budget"
)

// fetchers limit the memory for responses of the source. Each Fetcher keeps that of its last
// response.
type fetchers struct {
	source  *source.Client
	slots   chan struct{} // has an element for each Fetcher in use
	near    chan struct{} // has an element for each Fetcher in use whose source is near
	largest int32         // limits the records of a request

	mu     sync.Mutex
	idle   []brokerFetcher // the most recently used one is the last
	closed bool
	memory budget.Lease
}

// brokerFetcher is a Fetcher for a broker of the source.
type brokerFetcher struct {
	broker  int32
	fetcher *source.Fetcher
}

const (
	// maxFetchers is the number of requests for records that the source gets at the same time.
	// With maxFetch, it bounds the memory for responses to 64 MiB: as many Fetchers can be idle.
	maxFetchers = 8
	maxFetch    = 4 << 20
	minFetch    = 256 << 10
	// nearFetch is the largest request to a source that is near. Larger ones would not be faster,
	// but their records would have left the processor's cache before the consumer reads them.
	nearFetch = 1 << 20
)

// maxNearFetchers returns the limit of simultaneous requests to a source that is near. Such a
// source responds at once, so the branch is always busy with its responses. More requests at the
// same time would take processor time from the clients.
func maxNearFetchers() int { return min(max(2, runtime.GOMAXPROCS(0)), maxFetchers) }

func (x *fetchers) init(s *source.Client, pool *budget.Pool) {
	x.largest = maxFetch
	if pool != nil {
		x.memory = pool.SetAside(2 * maxFetchers * maxFetch)
		x.largest = int32(max(x.memory.Held()/(2*maxFetchers), sharedBytes))
	}
	x.source = s
	x.slots = make(chan struct{}, maxFetchers)
	x.near = make(chan struct{}, maxNearFetchers())
}

// errNoFetcher is the error of acquire if too many Fetchers are in use.
var errNoFetcher = errors.New("too many requests to the source cluster")

// lease is a Fetcher in use.
type lease struct {
	brokerFetcher
	isNear bool // has an element in fetchers.near
}

// acquire returns a Fetcher for a broker. If too many are in use, it waits, or returns errNoFetcher
// without wait.
func (x *fetchers) acquire(ctx context.Context, broker int32, isNear, wait bool) (lease, error) {
	l := lease{}
	if isNear {
		l.isNear = x.acquireNear(ctx, wait)
		if !l.isNear && !wait {
			return l, errNoFetcher
		}
	}
	if err := acquireSlot(ctx, x.slots, wait); err != nil {
		if l.isNear {
			<-x.near
		}
		return l, err
	}
	l.brokerFetcher = x.findOrCreate(broker)
	return l, nil
}

// acquireNear reports whether a Fetcher for a source that is near is free, or becomes free soon. If
// not, a broker of the source may have stopped responding, and the others must not wait for it.
func (x *fetchers) acquireNear(ctx context.Context, wait bool) bool {
	ctx, cancel := context.WithTimeout(ctx, 5*nearTime)
	defer cancel()
	return acquireSlot(ctx, x.near, wait) == nil
}

func acquireSlot(ctx context.Context, slots chan struct{}, wait bool) error {
	select {
	case slots <- struct{}{}:
		return nil
	default:
	}
	if !wait {
		return errNoFetcher
	}
	select {
	case slots <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// findOrCreate returns a Fetcher for a broker, if possible with a connection.
func (x *fetchers) findOrCreate(broker int32) brokerFetcher {
	x.mu.Lock()
	defer x.mu.Unlock()
	for i, f := range slices.Backward(x.idle) {
		if f.broker == broker {
			x.idle = slices.Delete(x.idle, i, i+1)
			return f
		}
	}
	return brokerFetcher{broker, x.source.NewFetcher(broker)}
}

// release returns a Fetcher.
func (x *fetchers) release(l lease) {
	x.mu.Lock()
	x.idle = append(x.idle, l.brokerFetcher)
	if x.closed || len(x.idle) > maxFetchers {
		x.idle[0].fetcher.Close()
		x.idle = slices.Delete(x.idle, 0, 1)
	}
	x.mu.Unlock()
	<-x.slots
	if l.isNear {
		<-x.near
	}
}

func (x *fetchers) close() {
	x.mu.Lock()
	x.closed = true
	x.memory.Release()
	x.mu.Unlock()
	x.closeIdle()
}

// closeIdle closes the connections of the Fetchers that are not in use, and frees their memory.
func (x *fetchers) closeIdle() {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, f := range x.idle {
		f.fetcher.Close()
	}
	x.idle = nil
}
