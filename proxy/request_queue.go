package proxy

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/proxy/filter"
)

// maxInFlight bounds the unanswered requests of a connection. Beyond that the proxy stops reading,
// and the client's data stays in the kernel.
const maxInFlight = 256

// pendingRequest is a request that waits for its response. Its message is not part of it.
type pendingRequest struct {
	key, version int16
	correlation  int32
	undecodable  bool             // of a version that the proxy does not know, or headless
	headless     bool             // a SASL token without a header
	isLogin      bool             // a message of a login that passes through
	noResponse   bool             // the broker does not answer it
	acquires     bool             // a ShareFetch that counts in openSessions.acquiring
	saslTokens   int32            // number of SASL tokens without headers that follow it
	exchange     *filter.Exchange // nil if no filter watches the request
	chain        *filter.Chain    // the filters when a client sent the request
	share        *shareSession    // of a forwarded ShareFetch; nil if the proxy does not know it
	// Gets the response after the filters, before the client does; nil if the proxy does not need it.
	observe func(kmsg.Response)
	// Receives the response to a request of the proxy itself; nil for a client's request.
	ownResponse chan kmsg.Response
	received    time.Time
	size        int   // of the request's frame; 0 if it is not counted in the metrics
	brokerID    int32 // the broker that answers; -1 for the bootstrap address
}

// requestQueue holds the requests in flight, oldest first. It is a ring, which grows as needed.
type requestQueue struct {
	mu      sync.Mutex
	changed sync.Cond // a request was answered, or the queue was closed
	ring    []pendingRequest
	head    int // the index of the oldest request
	length  int
	closed  bool
}

// awaitRoom waits until there is room for another request. It returns false if the connection has
// ended.
func (q *requestQueue) awaitRoom() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.length >= maxInFlight && !q.closed {
		q.changed.Wait()
	}
	return !q.closed
}

// isFull reports whether awaitRoom would wait.
func (q *requestQueue) isFull() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.length >= maxInFlight
}

// push adds a request. The caller has called awaitRoom. push returns false if the connection has
// ended.
func (q *requestQueue) push(request pendingRequest) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return false
	}
	if q.length == len(q.ring) {
		ring := make([]pendingRequest, max(4, 2*q.length))
		for i := range q.length {
			ring[i] = q.ring[(q.head+i)%len(q.ring)]
		}
		q.ring = ring
		q.head = 0
	}
	q.ring[(q.head+q.length)%len(q.ring)] = request
	q.length++
	return true
}

// front returns the oldest request without removing it.
func (q *requestQueue) front() (request pendingRequest, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.length == 0 {
		return request, false
	}
	return q.ring[q.head], true
}

// len returns the number of unanswered requests.
func (q *requestQueue) len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.length
}

// pop removes the oldest request.
func (q *requestQueue) pop() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.ring[q.head] = pendingRequest{}
	q.head = (q.head + 1) % len(q.ring)
	q.length--
	q.changed.Broadcast()
}

// awaitEmpty waits until all requests are answered or the connection has ended.
func (q *requestQueue) awaitEmpty() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.length > 0 && !q.closed {
		q.changed.Wait()
	}
}

// close wakes all waiting goroutines. Nothing can be pushed afterwards.
func (q *requestQueue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.changed.Broadcast()
}
