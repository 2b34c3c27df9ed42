package server

import (
	"math"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/request/api"
	"weir/config"
	"weir/internal/sys/budget"
	"weir/protocol"
)

// memory limits the bytes that all connections together hold for requests and responses. A request
// reserves from the budget's pools in this order, and waits for each:
//
//  1. Requests, for its frame, as the bytes arrive.
//  2. Decoded, for its decoded form, which can be many times as large.
//  3. Responses, for the size of the response, while that is built. A response that turns out larger
//     is counted without waiting.
//
// Up to uncountedBytes need no reservation, so small requests never wait. Requests that nodes depend
// on use the pool Nodes instead. What a response holds while it waits is in waiting.go.
type memory struct {
	*budget.Budget
	// anySize is set if socket.request.max.bytes is configured, and so overrides the budget.
	anySize bool

	// ahead counts the bytes that are allocated for frames before they arrive. A client can announce
	// any length without sending data, so maxAhead is low. Beyond it, buffers grow as bytes arrive.
	ahead    atomic.Int64
	maxAhead int64
	// queued is how many more bytes may wait behind an earlier response of the same connection. At 0,
	// each connection has only one request in progress, and its other requests stay unread.
	queued atomic.Int64
	// blocked counts the connections of a crowd whose next request waits for a pending response.
	blocked atomic.Int32
}

const (
	uncountedBytes    = api.UncountedBytes
	maxAheadBytes     = 32 << 20
	newcomerPart      = 8 // clients without a large frame yet share this part of maxAhead
	maxAllQueuedBytes = 8 << 20
	maxBlocked        = 256 // connections that wait with a buffer of unread requests
)

// newMemory applies the configs to b.
func newMemory(b *budget.Budget, s *config.Static) *memory {
	const queuedLimit = "queued.max.request.bytes"
	if n := s.Int64(queuedLimit); n > 0 {
		b.Requests = budget.NewPool(b.Requests.Name(), int(min(n, budget.Unlimited)), queuedLimit)
	}
	m := &memory{
		Budget:   b,
		anySize:  s.IsSet(requestLimit) || s.Int64(queuedLimit) > 0,
		maxAhead: int64(min(maxAheadBytes, b.Requests.Size()/2)),
	}
	m.queued.Store(int64(min(maxAllQueuedBytes, b.Responses.Size()/2)))
	return m
}

// reserveAhead reserves n bytes that have not arrived yet, if enough are left. proven is set if the
// client has sent a frame of that size before.
func (m *memory) reserveAhead(n int, proven bool) bool {
	limit := m.maxAhead
	if !proven {
		limit /= newcomerPart
	}
	for {
		used := m.ahead.Load()
		if used+int64(n) > limit {
			return false
		}
		if m.ahead.CompareAndSwap(used, used+int64(n)) {
			return true
		}
	}
}

// releaseAhead returns what reserveAhead took.
func (m *memory) releaseAhead(n int) { m.ahead.Add(-int64(n)) }

// queuesAreFull reports whether the limit for queued responses is reached.
func (m *memory) queuesAreFull() bool { return m.queued.Load() <= 0 }

// manyAreBlocked reports whether connections must not read ahead of the next request's API key,
// because each would keep its buffer while it waits.
func (m *memory) manyAreBlocked() bool { return m.blocked.Load() > maxBlocked }

// isTight reports whether each connection may have only one request in progress.
func (m *memory) isTight() bool {
	return m.queuesAreFull() || m.Responses.Used() >= m.Responses.Size()
}

// expectFrame returns the empty lease for a large frame.
func (m *memory) expectFrame(size int) (budget.Lease, error) {
	if m.anySize {
		return m.Requests.ExpectAny(size), nil
	}
	return m.Requests.Expect(size)
}

// usesReserve reports whether a request is a node's, and producers may be waiting for it.
func (c *conn) usesReserve(h protocol.Header) bool {
	key := kmsg.Key(h.Key)
	return (key == kmsg.Fetch || key == kmsg.ListOffsets || isMultiplexed(h)) && c.isFromNode(h)
}

// requestMemory holds the reservations of a connection's current request, except for its frame.
type requestMemory struct {
	// forNode is set if the request uses the pool Nodes. Its frame may hold a part of that pool, so
	// it does not wait for more.
	forNode                     bool
	decodedBytes, responseBytes int
	decoded, response           budget.Lease
}

// beginRequest chooses the pools of a request.
func (c *conn) beginRequest(h protocol.Header) {
	m, r := c.srv.memory, &c.request
	r.decoded, r.response = m.Decoded.Empty(), m.Responses.Empty()
	if r.forNode = c.usesReserve(h); r.forNode {
		r.decoded, r.response = m.Nodes.Empty(), m.Nodes.Empty()
	}
}

// Reserve implements protocol.Memory.
func (c *conn) Reserve(bytes int) (err error) {
	r := &c.request
	r.decodedBytes = bytes
	switch {
	case bytes <= uncountedBytes:
	case r.forNode:
		r.decoded.Resize(bytes)
	default:
		r.decoded, err = c.srv.memory.Decoded.Reserve(c.ctx, bytes)
	}
	return err
}

// reserveLikelyResponse reserves memory before a handler runs. Most responses are as large as their
// decoded requests.
func (c *conn) reserveLikelyResponse(q kmsg.Request) error {
	if _, isFetch := q.(*kmsg.FetchRequest); isFetch || c.request.decodedBytes <= uncountedBytes {
		return nil // the handler of Fetch reserves all that it needs
	}
	return (*answerRoom)(c).Reserve(c.request.decodedBytes)
}

// takeResponse moves the reservation for the response to the caller.
func (c *conn) takeResponse() responseMemory {
	r := &c.request
	m := responseMemory{lease: r.response, loan: c.srv.memory.Connections.EmptyLoan(), forNode: r.forNode}
	r.response, r.responseBytes = budget.Lease{}, 0
	return m
}

func (r *requestMemory) release() {
	r.decoded.Release()
	r.response.Release()
	r.decodedBytes, r.responseBytes = 0, 0
}

// answerRoom is a conn that implements api.Room, for the current request.
type answerRoom conn

// Reserve implements api.Room. Handlers limit the size, and have not allocated the response yet. So
// an earlier reservation can be returned first, which keeps two requests from waiting for each other.
func (a *answerRoom) Reserve(bytes int) (err error) {
	r := &a.request
	r.responseBytes += bytes
	switch {
	case r.responseBytes <= uncountedBytes:
	case r.forNode:
		r.response.Resize(r.responseBytes)
	default:
		r.response.Release()
		r.response, err = a.srv.memory.Responses.ReserveAny(a.ctx, r.responseBytes)
	}
	return err
}

// Limits returns the limits of the process, for api.Call.
func (a *answerRoom) Limits() budget.Limits { return a.srv.memory.Limits }

// RetainFrame keeps a large frame valid and reserved until release is called. It returns nil for a
// small one, which the handler must copy.
func (a *answerRoom) RetainFrame() (release func()) { return a.reader.retainFrame() }

// BeginRead implements api.Room.
func (a *answerRoom) BeginRead() int32 { return math.MaxInt32 }

// EndRead implements api.Room.
func (a *answerRoom) EndRead() {}
