package proxy

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/sys/budget"
	"weir/internal/sys/buffer"
	"weir/protocol"
	"weir/proxy/filter"
	"weir/proxy/internal/apis"
)

// brokerCall is a request that a router sends to one broker, with its response.
type brokerCall struct {
	part
	key, version int16
	correlation  int32
	wait         time.Duration   // see waitOf
	retry        []byte          // a copy of a small request, to repeat it at another broker
	ctx          context.Context // ends with the client connection
	connection   *brokerConn     // on which it was sent; nil if it was not

	// The fields below are set before done is closed.
	done     chan struct{}
	err      error
	response kmsg.Response // decoded, or made by the proxy
	frame    []byte        // without the length prefix
	pooled   *buffer.Buffer

	memory                   *memoryBudgets
	frameLease, decodedLease budget.Lease

	// If streamLarge is set, a large response is not read into memory. The writer of the client
	// connection takes the response, of largeSize bytes, from the source large. It then reports
	// the result to largeTaken.
	large      *source
	largeSize  int
	largeTaken chan error
}

// newBrokerCall creates the call for a part of a request.
func newBrokerCall(c *conn, p part) *brokerCall {
	return &brokerCall{
		part: p, key: p.request.Key(), version: p.request.GetVersion(), wait: waitOf(p.request),
		ctx: c.ctx, done: make(chan struct{}), memory: &c.proxy.responseMemory,
	}
}

// fail completes the call with an error. If a connection has done so already, which includes a
// warning in the log, fail returns nil.
func (call *brokerCall) fail(err error) error {
	select {
	case <-call.done:
		return nil
	default:
		call.err = err
		close(call.done)
		return err
	}
}

// abandon ends the wait for a broker that does not answer. Its connection is closed, as later
// responses on it would have to wait too.
func (call *brokerCall) abandon() {
	if call.connection != nil {
		call.connection.upstream.Close()
	}
	<-call.done
	call.retry = nil
}

// reserveMemory reserves memory for a response. It gives up after the stall timeout: other
// connections may wait for the memory that earlier responses of this connection hold.
func (call *brokerCall) reserveMemory(pool *budget.Pool, lease *budget.Lease, n int) error {
	ctx, cancel := context.WithTimeout(call.ctx, call.memory.stallTimeout)
	defer cancel()
	return call.memory.grow(ctx, pool, lease, n)
}

// Reserve implements protocol.Memory.
func (call *brokerCall) Reserve(n int) error {
	if n <= freeBytes {
		return nil
	}
	return call.reserveMemory(call.memory.decoded, &call.decodedLease, n)
}

// readFrame reads the response, of size bytes, into memory.
func (call *brokerCall) readFrame(from *source, size int) error {
	// Small responses need no budget, because their number is bounded.
	if size > freeBytes {
		if err := call.reserveMemory(call.memory.frames, &call.frameLease, call.memory.copies*size); err != nil {
			return err
		}
	}
	return call.readReserved(from, size)
}

// readReserved is readFrame after the reservation.
func (call *brokerCall) readReserved(from *source, size int) error {
	call.pooled = buffer.Get(4 + size)
	if err := from.readFullWithin(call.pooled.B[:4+size], call.memory.stallTimeout); err != nil {
		call.release()
		return err
	}
	call.frame = call.pooled.B[4 : 4+size]
	return nil
}

// readLarge takes a large response into memory instead of streaming it.
func (call *brokerCall) readLarge() error {
	err := call.readFrame(call.large, call.largeSize)
	call.large = nil
	call.largeTaken <- err
	return err
}

// release gives back the memory of the response.
func (call *brokerCall) release() {
	call.pooled.Release()
	call.pooled = nil
	call.frame = nil
	call.frameLease.Release()
	call.decodedLease.Release()
}

// decodeResponse returns the decoded response.
func (call *brokerCall) decodeResponse() (kmsg.Response, error) {
	if call.response != nil || call.err != nil {
		return call.response, call.err
	}
	resp, _, err := decodeResponse(call.key, call.version, call.frame, call)
	if err != nil {
		return nil, err
	}
	call.response = resp
	return resp, nil
}

// takeResponse returns the response to a request of the proxy itself, and releases the memory of
// the call.
func (call *brokerCall) takeResponse() (kmsg.Response, error) {
	defer call.release()
	resp, err := call.decodeResponse()
	return detachResponse(resp), err
}

// mayHaveAddresses reports whether the response may have addresses of brokers.
func (call *brokerCall) mayHaveAddresses() (bool, error) {
	switch apis.Lookup(call.key).AddressesIn(call.version) {
	case apis.InBody:
		return true, nil
	case apis.InTags:
		return hasTags(call.key, call.version, call.frame)
	}
	return false, nil
}

// errorResponse returns the response for a client whose broker did not answer. Its error makes the
// client look for the new leader or coordinator.
//
// It returns nil, which closes the client connection, in two cases: other brokers were asked too
// and failed, or the client produced to the broker that it named. In the second case the client
// sees the same as without a proxy.
func (call *brokerCall) errorResponse() kmsg.Response {
	const why = "The broker is unavailable."
	if call.namedByClient || call.anyBroker() {
		return nil
	}
	api, _ := protocol.Lookup(call.key)
	switch {
	case api.Answers == protocol.PartitionLeader && call.key != int16(kmsg.Produce):
		return noLeaderResponse(call.request, why)
	case api.Answers == protocol.GroupCoordinator, api.Answers == protocol.TxnCoordinator,
		call.key == int16(kmsg.ListGroups), call.key == int16(kmsg.ListTransactions):
		return filter.Refusal(call.request, protocol.CoordinatorNotAvailable, why)
	}
	return filter.Refusal(call.request, protocol.NetworkException, why)
}

// noLeaderResponse returns a response that makes the client look for the leader of each partition.
//
// The code is not NETWORK_EXCEPTION, because the Java consumer throws an exception for it. A
// ShareAcknowledge belongs to a session, so the client must start a new session.
func noLeaderResponse(req kmsg.Request, why string) kmsg.Response {
	if _, ok := req.(*kmsg.ShareAcknowledgeRequest); ok {
		return filter.Refusal(req, protocol.ShareSessionNotFound, why)
	}
	return filter.Refusal(req, protocol.NotLeaderOrFollower, why)
}
