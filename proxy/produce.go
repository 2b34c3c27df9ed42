package proxy

import (
	"encoding/binary"
	"errors"
	"fmt"

	"weir/internal/sys/buffer"
	"weir/protocol"
)

// Produce requests are large and frequent, so the proxy forwards their records unread if it can. It
// has to read their start in any case: with acks=0, a request has no response.

// producesWithoutResponse reports whether the next request, a Produce, has acks=0.
func (c *conn) producesWithoutResponse(size int) (bool, error) {
	start, err := c.peekProduceStart(size)
	return start.Acks == 0, err
}

// produceStart is the start of a Produce request up to the records of its first partition.
type produceStart struct {
	protocol.ProduceStart
	header int // the length of the request header
	end    int // the length of the header and the start together
}

// peekProduceStart parses the start of a Produce request without taking it from the source.
func (c *conn) peekProduceStart(size int) (start produceStart, err error) {
	// Most starts are short. Waiting for more bytes than necessary would delay small requests.
	for most := 256; ; most *= 2 {
		b, err := c.fromClient.peek(4 + min(size, most))
		if err != nil {
			return start, err
		}
		b = b[4:min(len(b), 4+size)]
		h, body, err := protocol.ParseHeader(b)
		if err == nil {
			var n int
			start.header = len(b) - len(body)
			start.ProduceStart, n, err = protocol.ReadProduceStart(h.Version, body)
			start.end = start.header + n
		}
		if err == nil || len(b) == size || most > peekBytes {
			return start, err
		}
	}
}

// forwardFilteredProduce shows filters only the start of a Produce request and forwards the records
// unread. It returns false, and takes nothing, if a filter needs the whole request.
func (d *directForwarder) forwardFilteredProduce(request pendingRequest, size int) (done bool, err error) {
	from := d.conn.fromClient
	start, err := d.conn.peekProduceStart(size)
	if err != nil || start.Topics > 1 {
		return false, err
	}
	request.noResponse = start.Acks == 0
	enough, err := request.exchange.Start(&start.ProduceStart)
	if !enough || err != nil {
		return false, filterError(err)
	}
	if max(len(start.TransactionalID), len(start.Topic)) > protocol.MaxString {
		return false, fmt.Errorf("cannot encode the Produce request: %w", protocol.ErrTooLong)
	}
	if err := d.verifyBroker(&request); err != nil {
		return false, err
	}
	if !request.noResponse && !d.queue.push(request) {
		return false, errClosing
	}
	// Bytes that have already arrived are sent in the same write.
	arrived, err := from.peek(4 + start.end)
	if err != nil {
		return false, err
	}
	arrived = arrived[:min(len(arrived), 4+size)]
	out := buffer.Get(len(arrived) + 256)
	defer out.Release()
	b := append(out.B[:0], arrived[:4+start.header]...)
	b = start.AppendTo(b, request.version)
	binary.BigEndian.PutUint32(b, uint32(len(b)-4+size-start.end))
	b = append(b, arrived[4+start.end:]...)
	copies := newRequestCopies(request.exchange, size, arrived[4:])
	rest := 4 + size - len(arrived)
	if err := from.dropPeeked(len(arrived)); err != nil {
		return false, err
	}
	if err := d.toBroker.write(b); err != nil {
		return false, err
	}
	if err := copies.forwardRest(from, rest); err != nil {
		return false, err
	}
	if request.noResponse {
		return true, d.conn.finishRequest(&request, 0)
	}
	return true, nil
}

// forwardProduce forwards a Produce request without decoding it, to the broker that the client
// named. The router does not need to know the partitions then. forwardProduce returns false, and
// takes nothing, if the request has to be decoded.
func (r *router) forwardProduce(request pendingRequest, size int) (done bool, err error) {
	id := r.offeredClientBroker()
	if id < 0 {
		return false, nil
	}
	request.brokerID = r.site.clientBrokerID(id)
	request.noResponse, err = r.conn.producesWithoutResponse(size)
	if err != nil {
		return false, err
	}
	broker, err := r.brokerConn(id)
	if err != nil || r.produceOrder.isBroken(clientBrokerOrder, broker) {
		return false, nil // the error is reported when the request is sent as a whole
	}
	call := &brokerCall{
		part: part{brokerID: id, namedByClient: true, noResponse: request.noResponse},
		key:  request.key, version: request.version,
		ctx: r.conn.ctx, done: make(chan struct{}), memory: &r.conn.proxy.responseMemory,
	}
	if !call.noResponse {
		call.partitions = clientBrokerOrder
	}
	from := r.conn.fromClient
	b, err := from.peek(12)
	if err != nil || broker.register(call) != nil {
		return false, err
	}
	r.produceOrder.addSent(call.partitions, id, broker)
	binary.BigEndian.PutUint32(b[8:], uint32(call.correlation))
	from.sink = broker.toBroker
	err = from.forward(4 + size)
	if err == nil {
		err = from.flush()
	}
	if err != nil {
		r.conn.reportFailure("client", err)
		broker.upstream.Close() // the broker may have received a part of the request
	}
	if call.noResponse {
		return true, errors.Join(err, r.conn.finishRequest(&request, 0))
	}
	rep := &reply{router: r, request: request, calls: []*brokerCall{call}}
	return true, errors.Join(err, r.enqueueReply(rep))
}
