package proxy

import (
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/internal/apis"
)

// unansweredError reports that a broker closed the connection before it had answered all requests.
type unansweredError struct{ broker net.Addr }

func (e *unansweredError) Error() string {
	return "upstream broker closed the connection with requests in flight"
}

// forwardResponses forwards responses until an error occurs. The error is io.EOF if the broker
// closed the connection in order.
func (d *directForwarder) forwardResponses() error {
	for {
		err := d.forwardNextResponse()
		if (errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)) && d.queue.len() > 0 {
			signal(d.conn.cluster.doubted)
			return &unansweredError{broker: d.upstream.RemoteAddr()}
		}
		if err != nil {
			return err
		}
	}
}

// forwardNextResponse forwards the response to the oldest request in the queue.
func (d *directForwarder) forwardNextResponse() error {
	size, err := d.fromBroker.peekFrameSize(0, maxResponseBytes)
	if err != nil {
		return err
	}
	request, ok := d.queue.front()
	if !ok {
		return fmt.Errorf("%w: response of %d bytes without a request", protocol.ErrMalformed, size)
	}
	if !request.headless {
		if err := d.fromBroker.checkCorrelation(size, request.correlation); err != nil {
			return err
		}
	}
	sent, err := d.forwardResponse(&request, size)
	if err != nil {
		return err
	}
	// Flush before pop: once the queue is empty, the request goroutine may write to the client.
	if d.queue.len() == 1 {
		if err := d.fromBroker.flush(); err != nil {
			return err
		}
	}
	d.queue.pop()
	return d.conn.finishRequest(&request, sent)
}

// forwardResponse forwards the response to a request, and returns the number of bytes sent to the
// client.
func (d *directForwarder) forwardResponse(request *pendingRequest, size int) (sent int, err error) {
	addresses := apis.Lookup(request.key).AddressesIn(request.version)
	x := request.exchange
	filtered := x != nil && x.Answers()
	isShort := size <= peekBytes-4
	if request.isLogin {
		if err := d.readLoginAnswer(request, size); err != nil {
			return 0, err
		}
	}
	withholds := d.conn.mustWithhold(request)
	switch {
	case request.undecodable && withholds:
		return 0, errMustDecode(protocol.Header{Key: request.key, Version: request.version})
	case request.undecodable:
	case request.ownResponse != nil:
		return 0, d.deliverOwnResponse(request, size)
	case request.observe != nil, withholds:
		return d.rewriteResponse(request, size)
	case filtered && request.key == int16(kmsg.Fetch) && !isShort && x.Prefix() != "":
		return forwardFetchWithoutPrefix(d.fromBroker, request, size, x.Prefix())
	case filtered, addresses == apis.InBody,
		request.key == int16(kmsg.ApiVersions), request.key == int16(kmsg.SASLHandshake):
		return d.rewriteResponse(request, size)
	case addresses == apis.InTags && isShort:
		return d.forwardShortResponse(request, size)
	case addresses == apis.InTags:
		return 4 + size, forwardHidingTags(d.fromBroker, request, size)
	}
	return 4 + size, d.fromBroker.forward(4 + size)
}

// rewriteResponse decodes a response, changes it and forwards it.
func (d *directForwarder) rewriteResponse(request *pendingRequest, size int) (sent int, err error) {
	frame, resp, header, err := d.readResponse(request, size)
	if err != nil {
		return 0, err
	}
	defer frame.release()
	if err := d.conn.changeResponse(request, resp); err != nil {
		return 0, err
	}
	return frame.writeMessage(d.conn.toClient, header, resp)
}

// deliverOwnResponse hands a response to the goroutine that waits for it in askBroker.
func (d *directForwarder) deliverOwnResponse(request *pendingRequest, size int) error {
	frame, resp, _, err := d.readResponse(request, size)
	if err != nil {
		return err
	}
	defer frame.release()
	request.ownResponse <- detachResponse(resp)
	return nil
}

// readResponse reads and decodes a whole response. The caller must release the frame.
func (d *directForwarder) readResponse(
	request *pendingRequest, size int,
) (frame *heldFrame, resp kmsg.Response, header []byte, err error) {
	frame, err = d.fromBroker.readFrame(d.conn.ctx, size, &d.conn.proxy.responseMemory)
	if err != nil {
		return nil, nil, nil, err
	}
	resp, header, err = decodeResponse(request.key, request.version, frame.content, frame)
	if err != nil {
		frame.release()
		return nil, nil, nil, err
	}
	return frame, resp, header, nil
}

// forwardShortResponse forwards a response that may name brokers in its last tagged field. It
// decodes the response only if the field is there.
func (d *directForwarder) forwardShortResponse(request *pendingRequest, size int) (sent int, err error) {
	b, err := d.fromBroker.peek(4 + size)
	if err != nil {
		return 0, err
	}
	tagged, err := hasTags(request.key, request.version, b[4:4+size])
	if err != nil {
		return 0, err
	}
	if tagged {
		return d.rewriteResponse(request, size)
	}
	return 4 + size, d.fromBroker.forward(4 + size)
}
