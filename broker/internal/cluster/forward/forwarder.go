package forward

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/cluster/rpc"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/net/handshake"
	"weir/protocol"
)

// Config has the settings and dependencies of a Forwarder.
type Config struct {
	NodeID int32
	Node   *raft.Node
	Calls  *rpc.Calls
	// Decide passes a request to this node's controller. It returns the response, and the metadata
	// offset at which the effects are visible.
	Decide func(ctx context.Context, req kmsg.Request) (kmsg.Response, int64, error)
	// Decides reports whether requests with a key may be forwarded to this node.
	Decides func(key int16) bool
}

// Forwarder forwards requests to the active controller. If there is no active controller, requests
// wait for one until their deadline. Forwarder implements api.Controller.
type Forwarder struct {
	cfg Config
	ctx context.Context // done when the broker stops

	mu     sync.Mutex
	leader string     // the address that the idle streams lead to
	idle   []net.Conn // streams without a call in progress
	closed bool
}

// New returns a Forwarder. Requests in progress fail when ctx is done, so that the broker can stop
// even if the controller does not answer.
func New(ctx context.Context, c Config) *Forwarder { return &Forwarder{cfg: c, ctx: ctx} }

// maxIdleStreams is how many streams to the controller are kept for later requests.
const maxIdleStreams = 8

// leaderPause is the least time that a request waits before it looks for the controller again.
const leaderPause = 5 * time.Millisecond

// Submit sends a request to the active controller. It returns when this node's metadata image
// contains the effects. If the controller fails before it has answered, Submit sends the request to
// the next controller. As in Kafka, that controller may find that the request was already carried
// out.
func (f *Forwarder) Submit(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(f.ctx, cancel)()
	for began := time.Now(); ; {
		resp, err := f.sendToLeader(ctx, req)
		if ctx.Err() != nil ||
			!errors.Is(err, protocol.NotController) && !errors.Is(err, protocol.RequestTimedOut) {
			return resp, err
		}
		select {
		case <-ctx.Done():
			return nil, protocol.RequestTimedOut
		case <-f.cfg.Node.Done():
			return nil, protocol.UnknownServerError
		case <-time.After(min(max(leaderPause, time.Since(began)/50), leaderCheck)):
		}
	}
}

// sendToLeader sends the request to the current controller. After NOT_CONTROLLER or
// REQUEST_TIMED_OUT, the caller may try another controller.
func (f *Forwarder) sendToLeader(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	id, address := f.cfg.Node.LeaderAddress()
	if id < 0 {
		return nil, protocol.NotController
	}
	leads, cancel := context.WithCancel(ctx)
	defer cancel()
	if id != f.cfg.NodeID || f.cfg.Node.HasPeers() {
		go f.watch(leads, cancel, id)
	}
	if id == f.cfg.NodeID {
		resp, _, err := f.cfg.Decide(leads, req)
		return resp, err
	}
	nc, err := f.stream(leads, address)
	if err != nil {
		return nil, protocol.NotController
	}
	call, err := question(ctx, req)
	if err != nil {
		f.keepStream(address, nc)
		return nil, err
	}
	body, err := f.cfg.Calls.Exchange(leads, nc, call)
	if err != nil {
		nc.Close()
		f.takeIdle("") // drops the idle streams: after a silent cut, each would cost another timeout
		return nil, protocol.RequestTimedOut
	}
	f.keepStream(address, nc)
	resp, offset, err := parseAnswer(req, body)
	if err == nil && !sentByBrokers(req) && f.cfg.Node.WaitImage(ctx, offset) != nil {
		err = protocol.RequestTimedOut
	}
	return resp, err
}

// leaderCheck is how often a waiting request checks whether its controller is still the active one.
const leaderCheck = 100 * time.Millisecond

// watch calls cancel when the node id is no longer the controller. That node may be disconnected
// from the network, or wait for a hung disk, and would never answer.
func (f *Forwarder) watch(ctx context.Context, cancel func(), id int32) {
	t := time.NewTicker(leaderCheck)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		}
		if now, _ := f.cfg.Node.LeaderAddress(); now >= 0 && now != id {
			cancel()
			return
		}
	}
}

// sentByBrokers reports whether brokers send this request for themselves and not for a client. They
// only need the response, so Submit does not wait for the metadata image.
func sentByBrokers(req kmsg.Request) bool {
	switch req.(type) {
	case *kmsg.BrokerRegistrationRequest, *kmsg.BrokerHeartbeatRequest,
		*kmsg.AllocateProducerIDsRequest, *kmsg.AlterPartitionRequest,
		*kmsg.AssignReplicasToDirsRequest:
		return true
	}
	return false
}

// stream returns a stream to the controller. It reuses an idle stream if the other end is still
// open.
func (f *Forwarder) stream(ctx context.Context, address string) (net.Conn, error) {
	for nc := f.takeIdle(address); nc != nil; nc = f.takeIdle(address) {
		if isOpen(nc) {
			return nc, nil
		}
		nc.Close()
	}
	return f.cfg.Calls.Open(ctx, address)
}

func (f *Forwarder) takeIdle(address string) net.Conn {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.leader != address {
		f.drop()
		f.leader = address
	}
	n := len(f.idle)
	if n == 0 {
		return nil
	}
	nc := f.idle[n-1]
	f.idle = f.idle[:n-1]
	return nc
}

// isOpen reports whether the other end of an idle stream is still open. If it is, there is nothing
// to read. It waits, so the caller must not hold the lock.
func isOpen(nc net.Conn) bool {
	var one [1]byte
	nc.SetReadDeadline(time.Now().Add(50 * time.Microsecond))
	_, err := nc.Read(one[:])
	var timeout net.Error
	ok := errors.As(err, &timeout) && timeout.Timeout()
	nc.SetReadDeadline(time.Time{})
	return ok
}

// keepStream puts a stream back.
func (f *Forwarder) keepStream(address string, nc net.Conn) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed || address != f.leader || len(f.idle) >= maxIdleStreams {
		nc.Close()
		return
	}
	f.idle = append(f.idle, nc)
}

// drop closes the idle streams. The caller holds the lock.
func (f *Forwarder) drop() {
	for _, nc := range f.idle {
		nc.Close()
	}
	f.idle = nil
}

// Close closes the idle streams.
func (f *Forwarder) Close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	f.drop()
}

// question encodes a request as a call: int16 key, int16 version, int32 milliseconds to decide in,
// and the request. A request for a client is preceded by the client.
func question(ctx context.Context, req kmsg.Request) ([]byte, error) {
	limit := int32(30_000)
	if d, ok := handshake.Deadline(ctx); ok {
		limit = int32(max(1, min(time.Until(d).Milliseconds(), int64(limit))))
	}
	q := rpc.NewCall(rpc.Request)
	if r, ok := req.(*controller.ClientRequest); ok {
		q = appendClient(rpc.NewCall(rpc.ClientRequest), &r.Client)
	}
	q = binary.BigEndian.AppendUint16(q, uint16(req.Key()))
	q = binary.BigEndian.AppendUint16(q, uint16(req.GetVersion()))
	q = binary.BigEndian.AppendUint32(q, uint32(limit))
	return protocol.Append(q, req)
}
