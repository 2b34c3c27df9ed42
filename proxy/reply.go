package proxy

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/sys/budget"
	"weir/internal/sys/buffer"
	"weir/proxy/internal/apis"
)

// reply is the future response to one request of a client.
type reply struct {
	router  *router // whose brokers answer
	request pendingRequest
	plan    routePlan
	calls   []*brokerCall // for the parts of the plan
	// Calls of the first copy of a duplicated request; their responses are discarded.
	duplicates []*brokerCall
	memory     budget.Lease // see readTogether

	// If several clusters answer the request, legs are their replies, and merge combines their
	// responses. The other fields are empty then.
	legs  []*reply
	merge func([]kmsg.Response) kmsg.Response
	// When the client must not wait any longer for a leg; nil means never.
	giveUp <-chan time.Time
}

// allCalls returns the calls to the brokers of all clusters.
func (rep *reply) allCalls() []*brokerCall {
	if rep.legs == nil {
		return rep.calls
	}
	var all []*brokerCall
	for _, leg := range rep.legs {
		all = append(all, leg.allCalls()...)
	}
	return all
}

// isRefused reports whether the proxy itself answers the request or a part of it.
func (rep *reply) isRefused() bool {
	return rep.plan.response != nil || slices.ContainsFunc(rep.legs, (*reply).isRefused)
}

// release gives back the memory of all responses. It waits for calls in progress, which end at the
// latest with the connection.
func (rep *reply) release() {
	for _, call := range slices.Concat(rep.duplicates, rep.calls) {
		<-call.done
		call.release()
	}
	for _, leg := range rep.legs {
		leg.release()
	}
	rep.memory.Release()
}

// writeReplies writes the responses to the client, in the order of the requests.
func (r *router) writeReplies() {
	defer close(r.writerEnded)
	defer r.conn.endAfterPanic()
	for rep := range r.replies {
		if err := rep.router.writeReply(rep); err != nil && r.conn.ctx.Err() == nil {
			r.conn.reportFailure("upstream", err)
			r.conn.end()
		}
		rep.release()
	}
}

// writeReply waits for the responses of the brokers, and writes the response to the client.
func (r *router) writeReply(rep *reply) error {
	if err := rep.readTogether(); err != nil {
		return err
	}
	if err := rep.awaitCalls(); err != nil {
		return err
	}
	withholds := r.conn.mustWithhold(&rep.request)
	rep.plan.mustDecode = rep.plan.mustDecode || withholds
	if len(rep.calls) == 1 && rep.calls[0].large != nil {
		if !withholds {
			return r.streamReply(rep)
		}
		if err := rep.calls[0].readLarge(); err != nil {
			return err
		}
	}
	unchanged, err := rep.isUnchanged()
	if err != nil {
		return err
	}
	if unchanged {
		call := rep.calls[0]
		binary.BigEndian.PutUint32(call.frame, uint32(rep.request.correlation))
		return r.writeFrame(rep, call.pooled.B[:4+len(call.frame)])
	}
	resp, err := rep.makeResponse()
	if err != nil {
		return err
	}
	out := buffer.Get(estimateSize(resp))
	defer out.Release()
	b, err := encodeResponse(out.B[:0], &rep.request, resp)
	if err != nil {
		return err
	}
	return r.writeFrame(rep, b)
}

// awaitCalls waits until all calls are complete, and remembers what later requests depend on.
func (rep *reply) awaitCalls() error {
	r := rep.router
	if r.conn.ctx.Err() != nil {
		return errClosing
	}
	for i := range rep.calls {
		if err := rep.awaitCall(i); err != nil {
			return err
		}
	}
	// Do this before the client reads the response, as the client may then send refused records
	// again.
	for _, call := range rep.calls {
		r.produceOrder.addAnswered(call.partitions)
		r.learnFromErrors(call)
	}
	if rep.plan.session == nil {
		return nil
	}
	return r.rememberSession(rep)
}

// awaitCall waits until a call is complete. If the broker did not answer, awaitCall replaces the
// error by a response.
func (rep *reply) awaitCall(i int) error {
	r := rep.router
	call := rep.calls[i]
	select {
	case <-call.done:
	case <-rep.giveUp:
		call.abandon()
	case <-r.conn.ctx.Done():
		return errClosing
	}
	call = r.awaitCall(call)
	rep.calls[i] = call
	if call.err == nil {
		return nil
	}
	r.metadata().doubt(call.brokerID)
	signal(r.cluster.doubted)
	call.response = call.errorResponse()
	if call.response == nil && r.site != nil && !call.namedByClient {
		call.response = r.site.unavailableResponse(call.request)
	}
	if call.response == nil {
		return fmt.Errorf("%w: %w", errDial, call.err)
	}
	call.err = nil
	return nil
}

// awaitCall waits until a call is complete. If the broker was lost and another broker can answer
// the request, awaitCall repeats the request there, once. It may be called from any goroutine.
func (r *router) awaitCall(call *brokerCall) *brokerCall {
	<-call.done
	if call.err == nil || call.retry == nil || r.conn.ctx.Err() != nil {
		return call
	}
	again := newBrokerCall(r.conn, part{brokerID: -1, request: call.request})
	broker, err := r.dialBroker(-1)
	if err == nil {
		defer broker.close()
		err = broker.send(again, call.retry, 0)
	}
	if err != nil {
		_ = again.fail(err) // it becomes the result of the call
	}
	<-again.done
	return again
}

// isUnchanged reports whether the client gets the response of the only broker, except for the
// correlation id.
func (rep *reply) isUnchanged() (bool, error) {
	x := rep.request.exchange
	if rep.plan.mustDecode || len(rep.calls) != 1 || x != nil && x.Answers() {
		return false, nil
	}
	call := rep.calls[0]
	if call.response != nil { // the proxy made it
		return false, nil
	}
	addresses, err := call.mayHaveAddresses()
	return !addresses && err == nil, err
}

// makeResponse merges the responses of the brokers, and changes the result for the client.
func (rep *reply) makeResponse() (kmsg.Response, error) {
	if rep.plan.response != nil { // the proxy answers the request itself
		return rep.plan.response, nil
	}
	var resp kmsg.Response
	var err error
	if rep.legs != nil {
		resp, err = rep.mergeLegs()
	} else {
		resp, err = rep.mergeCalls()
	}
	if err != nil {
		return nil, err
	}
	if fetched, ok := resp.(*kmsg.FetchResponse); ok {
		rep.router.conn.adaptSplitWait(fetched)
	}
	if rep.router.conn.seesOneBroker.Load() {
		rep.router.conn.showOneBroker(resp)
	}
	return resp, rep.router.conn.filterResponse(&rep.request, resp)
}

// mergeCalls merges the responses of the brokers, and replaces the addresses in the result.
func (rep *reply) mergeCalls() (kmsg.Response, error) {
	r := rep.router
	var all []kmsg.Response
	for _, call := range rep.calls {
		resp, err := call.decodeResponse()
		if err != nil {
			return nil, err
		}
		all = append(all, resp)
	}
	resp := mergeResponses(all)
	if rep.plan.learn != nil {
		rep.plan.learn(resp)
	}
	r.view.rewriteAddresses(rep.request.key, resp)
	if r.site != nil {
		r.site.translateResponse(resp)
	}
	return resp, nil
}

// streamReply forwards a large response without holding it in memory.
func (r *router) streamReply(rep *reply) error {
	call := rep.calls[0]
	b, err := call.large.peek(8)
	if err != nil {
		return err
	}
	binary.BigEndian.PutUint32(b[4:], uint32(rep.request.correlation))
	sent := 4 + call.largeSize
	x := rep.request.exchange
	switch {
	case x != nil && x.Answers():
		sent, err = forwardFetchWithoutPrefix(call.large, &rep.request, call.largeSize, x.Prefix())
	case apis.Lookup(call.key).AddressesIn(call.version) != apis.Nowhere:
		err = forwardHidingTags(call.large, &rep.request, call.largeSize)
	default:
		err = call.large.forward(sent)
	}
	if err == nil {
		err = call.large.flush()
	}
	call.largeTaken <- err
	if err != nil {
		return err
	}
	return r.conn.finishRequest(&rep.request, sent)
}

// writeFrame writes a response to the client. While it holds memory of a budget, the client must
// not stop reading.
func (r *router) writeFrame(rep *reply, b []byte) error {
	stallTimeout := time.Duration(0)
	for _, call := range rep.allCalls() {
		if rep.memory.Held()+call.frameLease.Held()+call.decodedLease.Held() > 0 {
			stallTimeout = call.memory.stallTimeout
		}
	}
	if err := r.conn.toClient.writeWithin(b, stallTimeout); err != nil {
		return err
	}
	return r.conn.finishRequest(&rep.request, len(b))
}
