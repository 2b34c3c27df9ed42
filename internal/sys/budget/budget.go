package budget

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
)

// Budget has the pools of a broker or a proxy.
//
// Invariant: a goroutine that holds a lease waits only for pools that are listed later. So waiting
// cannot deadlock. No pool grows at the expense of another, so clients cannot take what nodes need.
type Budget struct {
	Limits Limits
	// Producers is shared like the pools, but nothing reserves or waits for it.
	Producers *Producers

	// Memory that is reserved without waiting, in bytes.
	Connections *Pool // stacks, TLS state and small buffers of clients' connections; it also lends (loan.go)
	Sessions    *Pool // fetch sessions

	// Memory that may be waited for, in bytes.
	HTTP        *Pool // the HTTP services and the control API
	Compaction  *Pool // key maps and buffers of the cleaner
	Replication *Pool // records that are copied from other brokers
	Nodes       *Pool // large requests of other nodes, and the responses to them
	Requests    *Pool // large requests as they arrive
	Decoded     *Pool // their decoded form
	Responses   *Pool // large responses while they are built, without records
	Records     *Pool // records in responses: streaming buffers, converted and filtered batches
	Remote      *Pool // records from remote logs, and their caches
	// Work is for decompressed records and the copy of an append. Its holders wait for nothing but
	// the CPU and the disk.
	Work *Pool

	// File descriptors, which are reserved without waiting. The rest of the limit is for outgoing
	// connections, the metadata log and files that are open briefly.
	ClientSockets *Pool // connections of clients, including HTTP
	NodeSockets   *Pool // connections beyond ClientSockets, which only other nodes may keep
	Segments      *Pool // open segments of all log directories
}

// Producers counts the producers of all partitions while memory is limited. ProducerLimit in
// broker/internal/replication/partition explains the two kinds.
type Producers struct{ Live, Replayed atomic.Int64 }

const (
	baseBytes = 8 << 20  // the heap of an idle broker
	minShared = 24 << 20 // below this, a request of Kafka's default size would not fit

	// Unlimited is the size of a pool that only counts.
	Unlimited = math.MaxInt / 2
)

// Shared returns the memory that the pools divide, in bytes, or Unlimited.
func (l Limits) Shared() int {
	if l.Memory == 0 {
		return Unlimited
	}
	return int(min(max(l.Heap()-baseBytes, minShared), Unlimited))
}

// Share returns a new pool with a percentage of the shared memory, but at most ceiling bytes.
func (l Limits) Share(name string, percent, ceiling int) *Pool {
	if size := l.Shared() / 100 * percent; l.Memory > 0 && size < ceiling {
		return NewPool(name, size, "the memory limit of "+l.DescribeMemory())
	}
	return NewPool(name, ceiling, "Weir's fixed limit")
}

// New returns a budget that shares no pool with another.
func New(l Limits) *Budget {
	b := &Budget{
		Limits:      l,
		Producers:   new(Producers),
		Connections: l.Share("connections", 22, Unlimited),
		Sessions:    l.Share("sessions", 3, Unlimited),
		HTTP:        l.Share("http", 9, int(min(max(l.Available()/4, 128<<20), 1<<30))),
		Compaction:  l.Share("compaction", 6, Unlimited),
		Replication: l.Share("replication", 4, Unlimited),
		Nodes:       l.Share("nodes", 3, 64<<20),
		Requests:    l.Share("requests", 30, 512<<20),
		Decoded:     l.Share("decoded", 3, 64<<20),
		Responses:   l.Share("responses", 7, 128<<20).narrowLane(),
		Records:     l.Share("records", 4, 64<<20),
		Remote:      l.Share("remote", 4, 256<<20),
		Work:        l.Share("work", 5, Unlimited),
	}
	segments, nodes, clients := Unlimited, Unlimited, Unlimited
	if l.Files > 0 {
		segments = min(l.Files/4, max(l.Files/8, 800))
		nodes = min(l.Files/10, 256)
		clients = l.Files - segments - nodes - min(l.Files/8, 1024)
	}
	const source = "the limit of open files (ulimit -n)"
	b.ClientSockets = NewPool("clients", clients, source)
	b.NodeSockets = NewPool("nodes", nodes, source)
	b.Segments = NewPool("segments", segments, source)
	return b
}

// Process returns the budget of this process, which callers must not change.
var Process = sync.OnceValue(func() *Budget { return New(FindLimits()) })

// ForNode returns the budget of one broker, which may replace pools that its configs size. The
// brokers of a process share all pools if its memory is limited. Otherwise, each has its own pools
// for Kafka's protocol, so that the brokers of parallel tests do not wait for each other.
func ForNode() *Budget {
	process := *Process()
	if process.Limits.Memory > 0 {
		return &process
	}
	b := New(process.Limits)
	b.HTTP, b.Work = process.HTTP, process.Work
	b.ClientSockets, b.NodeSockets = process.ClientSockets, process.NodeSockets
	b.Segments = process.Segments
	return b
}

type contextKey struct{}

// NewContext returns a context for broker.Start, which gives a simulated process its own budget.
func NewContext(ctx context.Context, b *Budget) context.Context {
	return context.WithValue(ctx, contextKey{}, b)
}

// FromContext returns the budget of NewContext, or nil.
func FromContext(ctx context.Context) *Budget {
	b, _ := ctx.Value(contextKey{}).(*Budget)
	return b
}

// Memory returns the pools that count bytes.
func (b *Budget) Memory() []*Pool {
	return []*Pool{b.Connections, b.Sessions, b.HTTP, b.Compaction, b.Replication, b.Nodes,
		b.Requests, b.Decoded, b.Responses, b.Records, b.Remote, b.Work}
}

// Descriptors returns the pools that count file descriptors.
func (b *Budget) Descriptors() []*Pool { return []*Pool{b.ClientSockets, b.NodeSockets, b.Segments} }
