package proxy

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/sys/buffer"
	"weir/protocol"
	"weir/proxy/filter"
)

// router is the forwarder of a client connection if all brokers share one address. It sends each
// request to the broker that is responsible for it, or splits the request between several brokers
// (plan.go). Requests are sent in order. Another goroutine writes the responses in the same order
// (reply.go).
type router struct {
	brokerConns
	view *clientView // how the client sees the cluster
	// The broker that the client named in ApiVersions (KIP-1242); -1 if none.
	clientBroker  int32
	fetchSessions fetchSessions
	shareSessions map[shareMember]int32 // the broker that has the share session of a member
	produceOrder  produceOrder

	replies      chan *reply
	closeReplies sync.Once
	writerEnded  chan struct{} // closed when the writing goroutine has ended
}

// errNoLeader reports that records with acks=0 have no leader to go to.
var errNoLeader = errors.New("the partition has no leader")

// errRefusedSilently reports that records with acks=0 were refused by the proxy.
var errRefusedSilently = errors.New("the proxy rejected records")

func newRouter(c *conn) *router {
	r := &router{
		brokerConns: brokerConns{conn: c, cluster: c.cluster, brokers: map[int32]*brokerConn{}},
		view:        &c.view, clientBroker: -1,
		replies: make(chan *reply, maxInFlight), writerEnded: make(chan struct{}),
	}
	go r.writeReplies()
	return r
}

// awaitRoom implements forwarder. The capacity of r.replies limits the unanswered requests.
func (r *router) awaitRoom() error {
	if r.conn.ctx.Err() != nil {
		return errClosing
	}
	return nil
}

// forwardUnread implements forwarder. The router has to know which partitions, groups or
// transactions a request names, except for a Produce to the broker that the client named.
func (r *router) forwardUnread(request pendingRequest, size int) (done bool, err error) {
	if request.undecodable || request.key != int16(kmsg.Produce) {
		return false, nil
	}
	if request.exchange != nil && request.exchange.Changes() {
		return false, nil
	}
	return r.forwardProduce(request, size)
}

// forwardDecoded implements forwarder. It returns an error, which closes the client connection, if
// a Produce request with acks=0 cannot be sent: without a response, the client learns in no other
// way that its records are lost.
func (r *router) forwardDecoded(
	request pendingRequest, decoded kmsg.Request, frame *heldFrame,
) error {
	return r.finishForward(r.sendRequest(request, decoded, frame, false), frame)
}

// sendRequest sends the parts of a request to the brokers that are responsible for them. The caller
// says whether the response must be decoded.
func (r *router) sendRequest(
	request pendingRequest, decoded kmsg.Request, frame *heldFrame, mustDecode bool,
) *reply {
	if r.site != nil {
		frame.outdated = r.site.translateRequest(decoded) || frame.outdated
		mustDecode = mustDecode || r.site.translatesResponse(request.key, request.version)
	}
	plan, err := r.planRequest(decoded)
	if err != nil { // no broker could say where the request belongs
		failed := newBrokerCall(r.conn, part{brokerID: -1, request: decoded})
		_ = failed.fail(err) // the client gets an error response
		return &reply{router: r, request: request, calls: []*brokerCall{failed}}
	}
	if len(plan.parts) == 1 {
		request.brokerID = r.site.clientBrokerID(plan.parts[0].brokerID)
	} else if len(plan.parts) > 1 {
		request.brokerID = severalBrokers
		plan.mustDecode = true
	}
	plan.mustDecode = plan.mustDecode || mustDecode || request.observe != nil
	rep := &reply{router: r, request: request, plan: plan}
	x := request.exchange
	if x != nil && x.Twice {
		for _, p := range plan.parts {
			p.noResponse = request.noResponse
			rep.duplicates = append(rep.duplicates, r.encodeAndSend(p, frame))
		}
	}
	unchanged := !frame.outdated && !plan.requestChanged && len(plan.parts) == 1
	for _, p := range plan.parts {
		p.noResponse = request.noResponse
		p.streamLarge = request.key == int16(kmsg.Fetch) && !plan.mustDecode &&
			(x == nil || !x.Answers() || x.Prefix() != "")
		if proxy := r.conn.proxy; proxy.fetchBytes > 0 && !p.streamLarge {
			p.readTogether = request.key == int16(kmsg.Fetch)
			unchanged = !proxy.shortenFetch(p.request, len(plan.parts)) && unchanged
		}
		if request.key == int16(kmsg.Produce) && !request.noResponse {
			p.partitions = p.producedPartitions()
		}
		if unchanged {
			rep.calls = append(rep.calls, r.send(p, frame.withLength, frame.stallTimeout()))
		} else {
			rep.calls = append(rep.calls, r.encodeAndSend(p, frame))
		}
	}
	return rep
}

// finishForward is called when the parts of a request were sent. If the request has no response, it
// returns why a part was not sent.
func (r *router) finishForward(rep *reply, frame *heldFrame) error {
	if !rep.request.noResponse {
		frame.release()
		return r.enqueueReply(rep)
	}
	if rep.isRefused() {
		return errRefusedSilently
	}
	for _, call := range rep.allCalls() {
		select {
		case <-call.done: // only calls that were not sent are complete
			r.metadata().doubt(call.brokerID)
			return cmp.Or(call.err, errNoLeader)
		default:
		}
	}
	return r.conn.finishRequest(&rep.request, 0)
}

// encodeAndSend sends a part of a request that differs from what the client sent in frame.
func (r *router) encodeAndSend(p part, frame *heldFrame) *brokerCall {
	out := buffer.Get(estimateSize(p.request))
	defer out.Release()
	b, err := protocol.Append(append(out.B[:4], frame.header...), p.request)
	if err != nil {
		// A failed call would become a retriable error, and no retry can succeed.
		return r.completeUnsent(p, filter.Refusal(p.request, protocol.InvalidRequest, err.Error()))
	}
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	return r.send(p, b, frame.stallTimeout())
}

// completeUnsent returns a completed call for a part that no broker receives.
func (r *router) completeUnsent(p part, resp kmsg.Response) *brokerCall {
	call := newBrokerCall(r.conn, p)
	call.response = resp
	r.produceOrder.addSent(p.partitions, noBroker, nil)
	close(call.done)
	return call
}

// send sends a part of a request, which is encoded in b, to its broker. An error becomes the result
// of the call.
func (r *router) send(p part, b []byte, stallTimeout time.Duration) *brokerCall {
	if p.brokerID == noBroker {
		return r.completeUnsent(p, noLeaderResponse(p.request, "The partition has no leader."))
	}
	call := newBrokerCall(r.conn, p)
	broker, err := r.brokerConn(p.brokerID)
	if err == nil && r.produceOrder.isBroken(p.partitions, broker) {
		broker = nil
		err = errOrderBroken
	}
	r.produceOrder.addSent(p.partitions, p.brokerID, broker)
	if p.anyBroker() {
		if err != nil && p.brokerID >= 0 {
			broker, err = r.brokerConn(-1)
		}
		if len(b) <= freeBytes {
			call.retry = bytes.Clone(b)
		}
	}
	if err == nil {
		err = broker.send(call, b, stallTimeout)
	}
	if err != nil && call.fail(err) != nil {
		r.cluster.warnLimited("send "+err.Error(), "upstream broker unreachable",
			"broker", p.brokerID, "client", r.conn.client.Remote, "error", err.Error())
	}
	return call
}

// askBroker implements forwarder. Any broker may answer, except for a group.
func (r *router) askBroker(req kmsg.Request) (kmsg.Response, error) {
	if isHeartbeat(req.Key()) || req.Key() == int16(kmsg.OffsetFetch) {
		return r.askCluster(req)
	}
	frame, err := encodeOwnRequest(req, 0)
	if err != nil {
		return nil, err
	}
	call := r.send(part{brokerID: -1, request: req}, frame, 0)
	return r.awaitCall(call).takeResponse()
}

// respond implements forwarder.
func (r *router) respond(request pendingRequest, resp kmsg.Response) error {
	return r.enqueueReply(&reply{router: r, request: request, plan: routePlan{response: resp}})
}

// enqueueReply hands a reply to the writing goroutine.
func (r *router) enqueueReply(rep *reply) error {
	select {
	case r.replies <- rep:
		return nil
	case <-r.conn.ctx.Done():
		rep.release()
		return errClosing
	}
}

// awaitResponses implements forwarder.
func (r *router) awaitResponses() {
	r.closeReplies.Do(func() { close(r.replies) })
	t := time.AfterFunc(r.conn.proxy.cfg.DrainTimeout, r.conn.end)
	defer t.Stop()
	<-r.writerEnded
}

// close implements forwarder.
func (r *router) close() {
	r.closeReplies.Do(func() { close(r.replies) })
	<-r.writerEnded
	r.closeBrokers()
	for rep := range r.replies {
		rep.release()
	}
}
