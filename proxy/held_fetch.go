package proxy

import "github.com/twmb/franz-go/pkg/kmsg"

// concurrentFetches is how many shortened Fetch responses fit into the memory for responses. A
// consumer that does not read holds only one of them.
const concurrentFetches = 16

// shortenFetch lowers the size that one of several parts of a Fetch or ShareFetch asks for, because
// the proxy will hold the response. Brokers still return a larger first batch. It reports whether it
// changed the request.
func (p *Proxy) shortenFetch(req kmsg.Request, parts int) bool {
	var least, most *int32
	switch q := req.(type) {
	case *kmsg.FetchRequest:
		least, most = &q.MinBytes, &q.MaxBytes
	case *kmsg.ShareFetchRequest:
		least, most = &q.MinBytes, &q.MaxBytes
	}
	limit := int32(p.fetchBytes / parts)
	if most == nil || limit == 0 || *most <= limit {
		return false
	}
	*least, *most = min(*least, limit/2), limit
	return true
}

// isResponseFiltered reports whether filters need the whole response in memory.
func (r *pendingRequest) isResponseFiltered() bool {
	x := r.exchange
	return r.observe != nil || x != nil && x.Answers() && (r.key != int16(kmsg.Fetch) || x.Prefix() == "")
}

// readTogether reads the responses that were left in their sockets, with one reservation. With one
// for each, replies could fill the memory with some of their parts, and all wait for the others.
func (rep *reply) readTogether() error {
	calls, err := rep.awaitUnread(nil)
	if err != nil || len(calls) == 0 {
		return err
	}
	first, size := calls[0], 0
	for _, call := range calls {
		size += call.largeSize
	}
	// Later responses of this connection may hold memory, so the wait must be bounded.
	if err := first.reserveMemory(first.memory.frames, &rep.memory, first.memory.copies*size); err != nil {
		return err
	}
	for _, call := range calls {
		call.err = call.readReserved(call.large, call.largeSize)
		call.large = nil
		call.largeTaken <- call.err
	}
	return nil
}

// awaitUnread waits for the calls of readTogether, and appends those with an unread response.
func (rep *reply) awaitUnread(calls []*brokerCall) (_ []*brokerCall, err error) {
	for i, call := range rep.calls {
		if !call.readTogether {
			continue
		}
		if err := rep.awaitCall(i); err != nil {
			return nil, err
		}
		if call.large != nil {
			calls = append(calls, call)
		}
	}
	for _, leg := range rep.legs {
		if calls, err = leg.awaitUnread(calls); err != nil {
			return nil, err
		}
	}
	return calls, nil
}
