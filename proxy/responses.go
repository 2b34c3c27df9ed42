package proxy

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/protocol/response"
	"weir/proxy/internal/apis"
)

// maxResponseBytes is the largest response that is forwarded. Kafka's clients accept no larger one.
const maxResponseBytes = 1<<31 - 1

// encodeResponse encodes a response to a client as a frame. It uses the empty slice b if that has
// room.
func encodeResponse(b []byte, request *pendingRequest, resp kmsg.Response) ([]byte, error) {
	b = append(b, 0, 0, 0, 0) // the length
	b = protocol.AppendResponseHeader(b, request.key, resp.GetVersion(), request.correlation)
	b, err := protocol.Append(b, resp)
	if err != nil {
		return nil, err
	}
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	return b, nil
}

// decodeResponse decodes a response frame. The returned header is the part of the frame before the
// body.
func decodeResponse(
	key, version int16, frame []byte, m protocol.Memory,
) (resp kmsg.Response, header []byte, err error) {
	_, body, err := protocol.ResponseBody(key, version, frame)
	if err != nil {
		return nil, nil, err
	}
	resp, err = response.Decode(key, version, body, m)
	return resp, frame[:len(frame)-len(body)], err
}

// detachResponse makes the response to a request of the proxy itself valid after its frame is
// released. Of the responses that the proxy asks for, only SaslAuthenticate refers to the frame's
// bytes.
func detachResponse(resp kmsg.Response) kmsg.Response {
	if r, ok := resp.(*kmsg.SASLAuthenticateResponse); ok {
		r.SASLAuthBytes = bytes.Clone(r.SASLAuthBytes)
	}
	return resp
}

// changeResponse rewrites a response from upstream for the client, and runs the filters on it.
func (c *conn) changeResponse(request *pendingRequest, resp kmsg.Response) error {
	c.view.rewriteAddresses(request.key, resp)
	return c.filterResponse(request, resp)
}

// rewriteAddresses replaces the broker addresses in a response by those for the client.
func (v *clientView) rewriteAddresses(key int16, resp kmsg.Response) {
	if apis.Lookup(key).AddressesIn(resp.GetVersion()) != apis.Nowhere {
		v.seenAddrs = nil
		if metadata, ok := resp.(*kmsg.MetadataResponse); ok && !v.cluster.isListed() {
			v.cluster.noteBrokers(metadata) // before any of them gets its port
		}
		rewriteAddresses(v, resp)
	}
}

// filterResponse hides what the proxy does not support from a response, and runs the filters on it.
func (c *conn) filterResponse(request *pendingRequest, resp kmsg.Response) error {
	switch r := resp.(type) {
	case *kmsg.ApiVersionsResponse:
		c.cluster.limitVersions(r)
		if c.cluster.config().SASL != nil && r.ErrorCode == 0 {
			offerSASL(r)
		}
	case *kmsg.SASLHandshakeResponse:
		if r.ErrorCode == 0 {
			c.saslTokens.Store(request.saslTokens)
		}
	}
	c.withholdRecords(request, resp)
	if request.exchange != nil {
		if err := request.exchange.Response(resp); err != nil {
			return filterError(err)
		}
	}
	if request.observe != nil {
		request.observe(resp)
	}
	return nil
}

// Large responses are forwarded without being held in memory, so their length is sent before their
// content is known. The functions below change such responses on the way.

// forwardFetchWithoutPrefix forwards a large Fetch response, and cuts a prefix off its topic names.
// It returns the number of bytes sent.
func forwardFetchWithoutPrefix(
	from *source, request *pendingRequest, size int, prefix string,
) (sent int, err error) {
	const peeked = 32 // more than the length, the header and the fields before the topics
	b, err := from.peek(peeked)
	if err != nil {
		return 0, err
	}
	_, body, err := protocol.ResponseBody(request.key, request.version, b[4:peeked])
	if err != nil {
		return 0, err
	}
	_, topics, err := protocol.FetchStart(request.version, body)
	if err != nil {
		return 0, err
	}
	newSize := size - topics*len(prefix)
	if newSize < 4 {
		return 0, fmt.Errorf("%w: response with %d topics in %d bytes",
			protocol.ErrMalformed, topics, size)
	}
	binary.BigEndian.PutUint32(b, uint32(newSize))
	head := peeked - len(body)
	if err := from.forward(head); err != nil {
		return 0, err
	}
	left, err := protocol.CutTopics(request.version, 4+size-head, prefix, scannedSource{from})
	if err != nil {
		return 0, err
	}
	return 4 + newSize, from.forward(left)
}

// forwardHidingTags forwards a large response that may name brokers in its last tagged field
// (KIP-951). Their addresses cannot be rewritten, because that would change the length. Instead the
// field becomes one that no client knows. A client without this hint asks for metadata.
func forwardHidingTags(from *source, request *pendingRequest, size int) error {
	const head = 9 // the length, the correlation id, and the number of tagged fields in the header
	b, err := from.peek(head)
	if err != nil {
		return err
	}
	if b[head-1] != 0 {
		return fmt.Errorf("%w: response header with tagged fields", protocol.ErrMalformed)
	}
	if err := from.forward(head); err != nil {
		return err
	}
	left, err := protocol.ScanResponse(request.key, request.version, 4+size-head, scannedSource{from})
	if err != nil {
		return err
	}
	if left > 1 {
		if left < 3 || left > peekBytes {
			return fmt.Errorf("%w: response with tagged fields of %d bytes",
				protocol.ErrMalformed, left)
		}
		b, err = from.peek(left)
		if err != nil {
			return err
		}
		hideTags(b[:left])
	}
	return from.forward(left)
}

// hasTags reports whether the body of a response ends with tagged fields.
func hasTags(key, version int16, frame []byte) (bool, error) {
	_, body, err := protocol.ResponseBody(key, version, frame)
	if err != nil {
		return false, err
	}
	tags, err := protocol.ResponseTags(key, version, body)
	return err == nil && body[tags] != 0, err // the number of fields comes first
}

// hideTags replaces a block of tagged fields with a single field of the same length that no client
// knows. The block then consists of the number of fields, the field's number, its size and zeros.
func hideTags(b []byte) {
	const unused = 100 // a field number that Kafka does not use
	clear(b)
	b[0] = 1
	b[1] = unused
	if len(b) < 5 {
		b[2] = byte(len(b) - 3)
		return
	}
	// The size is a varint of three bytes, as the length of the block must not change.
	n := len(b) - 5
	b[2] = byte(n) | 0x80
	b[3] = byte(n>>7) | 0x80
	b[4] = byte(n >> 14)
}

// scannedSource adapts a source to the interface of package protocol.
type scannedSource struct{ *source }

func (s scannedSource) Peek(n int) ([]byte, error) { return s.peek(n) }
func (s scannedSource) Pass(n int) error           { return s.forward(n) }
func (s scannedSource) Drop(n int) error           { return s.dropPeeked(n) }
