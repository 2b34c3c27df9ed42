package proxy

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/audit"
	"weir/protocol"
	"weir/proxy/filter"
)

// handleRequests handles the client's requests until an error occurs.
func (c *conn) handleRequests() error {
	for {
		size, err := c.fromClient.peekFrameSize(0, c.proxy.cfg.MaxRequestBytes)
		if err != nil {
			return err
		}
		if err := c.forwarder.awaitRoom(); err != nil {
			return err
		}
		if c.passing.isUnanswered {
			if err := c.awaitLoginAnswer(); err != nil {
				return err
			}
		}
		if c.saslTokens.Load() > 0 {
			c.saslTokens.Add(-1)
			err = c.forwardLoginToken(size)
		} else {
			err = c.handleRequest(size)
		}
		if err != nil {
			return err
		}
	}
}

// handleRequest handles one request. It decodes the request only if the proxy, a filter or the
// forwarder needs that.
func (c *conn) handleRequest(size int) error {
	h, err := c.peekHeader(size)
	if err != nil {
		return err
	}
	if err := c.checkLogin(h, size); err != nil {
		return err
	}
	c.noteAuthentication(h.Key)
	if c.clientID != string(h.ClientID) { // the comparison allocates no memory
		c.clientID = string(h.ClientID)
	}
	chain := c.cluster.chain.Load()
	support, err := c.supportFor(h, chain)
	if err != nil {
		return err
	}
	request := pendingRequest{
		key: h.Key, version: h.Version, correlation: h.CorrelationID,
		received: c.proxy.cfg.Now(), size: 4 + size, brokerID: c.meteredBroker(), chain: chain,
	}
	switch support {
	case unknownApiVersions:
		return c.answerUnknownApiVersions(size, h)
	case unknownRequest:
		if filter.Begins(h.Key) && h.Key != int16(kmsg.ApiVersions) {
			c.forgetLogin() // the user that this request may change cannot be read
		}
		request.undecodable = true
		done, err := c.forwarder.forwardUnread(request, size)
		if !done && err == nil {
			err = errMustDecode(h)
		}
		return err
	}
	if chain.Watches(h.Key) {
		request.exchange = c.newExchange(chain, h, size, request.received)
		if err := request.exchange.Before(); err != nil {
			return c.refuseUndecoded(request, size, err)
		}
	}
	if support == hiddenRequest {
		api, _ := protocol.Lookup(h.Key)
		return fmt.Errorf("%w: a filter hides %s from clients", protocol.ErrMalformed, api.Name)
	}
	if !c.mustDecode(&request) {
		if done, err := c.forwarder.forwardUnread(request, size); done || err != nil {
			return err
		}
	}
	return c.handleDecoded(chain, request, size)
}

// support tells what the proxy does with an API key in some version.
type support uint8

const (
	supportedRequest support = iota
	// A client that asked for the versions before a reload can send such a request. A filter then
	// refuses it with an error code.
	hiddenRequest
	unknownApiVersions // an ApiVersions request of an unknown version
	unknownRequest     // forwarded, because the configuration says so
)

// supportFor returns what the proxy does with a request. An error closes the connection.
func (c *conn) supportFor(h protocol.Header, chain *filter.Chain) (support, error) {
	api, known := protocol.Lookup(h.Key)
	if known && api.Listeners&protocol.OnBroker == 0 {
		return 0, fmt.Errorf("%w: %s is served by controllers only",
			protocol.ErrMalformed, api.Name)
	}
	limit := chain.Limit(api)
	passUnknown := c.cluster.config().PassUnknown && chain.PassesUnknown(h.Key)
	switch {
	case known && h.Version >= 0 && h.Version <= limit:
		return supportedRequest, nil
	case known && h.Version >= api.Min && h.Version <= api.Max && limit < 0 && chain.Watches(h.Key):
		return hiddenRequest, nil
	case h.Key == int16(kmsg.ApiVersions) && !passUnknown:
		return unknownApiVersions, nil
	case known && h.Version <= api.Max || !passUnknown:
		return 0, fmt.Errorf("%w: version %d of API key %d is not supported by this proxy",
			protocol.ErrMalformed, h.Version, h.Key)
	}
	return unknownRequest, nil
}

func errMustDecode(h protocol.Header) error {
	return fmt.Errorf("%w: version %d of API key %d is unknown, "+
		"and this cluster has to decode requests with this key", protocol.ErrMalformed, h.Version, h.Key)
}

// mustDecode reports whether the request has to be decoded, whatever the forwarder needs. Produce
// requests are left to the forwarder, because filters may need only their start.
func (c *conn) mustDecode(request *pendingRequest) bool {
	x := request.exchange
	if x != nil && (x.Twice || x.Changes() && request.key != int16(kmsg.Produce)) {
		return true
	}
	switch kmsg.Key(request.key) {
	case kmsg.ApiVersions:
		return request.version >= loopMarkSince
	case kmsg.Fetch:
		return c.proxy.fetchBytes > 0 && request.isResponseFiltered() // see shortenFetch
	case kmsg.SASLHandshake:
		return true
	case kmsg.SASLAuthenticate:
		return true
	case kmsg.ShareFetch, kmsg.ShareAcknowledge, kmsg.ConsumerGroupHeartbeat, kmsg.ShareGroupHeartbeat:
		return true // see filterRequest
	}
	return false
}

// peekHeader parses the request header without taking it from the source.
func (c *conn) peekHeader(size int) (h protocol.Header, err error) {
	if size < 8 {
		return h, fmt.Errorf("%w: a request of %d bytes", protocol.ErrMalformed, size)
	}
	b, err := c.fromClient.peek(4 + min(size, 10))
	if err != nil {
		return h, err
	}
	h.Key = int16(binary.BigEndian.Uint16(b[4:]))
	h.Version = int16(binary.BigEndian.Uint16(b[6:]))
	h.CorrelationID = int32(binary.BigEndian.Uint32(b[8:]))
	if size < 10 {
		return h, nil
	}
	n := int(int16(binary.BigEndian.Uint16(b[12:])))
	if n <= 0 {
		return h, nil
	}
	if 10+n > size {
		return h, fmt.Errorf("%w: client id of %d bytes with %d left",
			protocol.ErrMalformed, n, size-10)
	}
	b, err = c.fromClient.peek(14 + n)
	if err != nil {
		return h, err
	}
	h.ClientID = b[14 : 14+n]
	return h, nil
}

// newExchange creates the Exchange through which filters see a request.
func (c *conn) newExchange(
	chain *filter.Chain, h protocol.Header, size int, received time.Time,
) *filter.Exchange {
	x := &filter.Exchange{
		Context: c.ctx, Cluster: c.cluster.name, Broker: c.brokerID, Client: c.client, ClientID: c.clientID,
		Key: h.Key, Version: h.Version, Received: received, Bytes: size,
		Asker: c.askBroker, Flush: c.fromClient.flush,
	}
	if h.Key == int16(kmsg.Produce) {
		c.produceSize, x.PeekProduce = size, c.peekProduce
		x.TooLarge = 4+size > c.proxy.largestDecoded()
	}
	chain.Begin(x)
	return x
}

// readRequest reads and decodes a whole request. The caller must release the frame.
func (c *conn) readRequest(size int) (*heldFrame, kmsg.Request, error) {
	frame, err := c.fromClient.readFrame(c.ctx, size, &c.proxy.requestMemory)
	if err != nil {
		return nil, nil, err
	}
	h, body, err := protocol.ParseHeader(frame.content)
	if err == nil {
		frame.header = frame.content[:len(frame.content)-len(body)]
		req := protocol.NewRequest(h)
		if err = protocol.Decode(req, body, frame); err == nil {
			return frame, req, nil
		}
	}
	frame.release()
	return nil, nil, err
}

// handleDecoded decodes a request, and runs the filters on it. Unless a filter or the proxy itself
// has answered the request, handleDecoded then forwards it.
func (c *conn) handleDecoded(chain *filter.Chain, request pendingRequest, size int) error {
	frame, decoded, err := c.readRequest(size)
	if err != nil {
		return err
	}
	defer frame.release()
	request.noResponse = isSilentProduce(decoded)
	if request.exchange != nil {
		defer request.exchange.ReleaseRequest()
	}
	resp, err := c.filterRequest(chain, &request, decoded, frame)
	if err != nil {
		return c.refuse(&request, decoded, frame, err)
	}
	if resp != nil {
		return c.answer(&request, resp, frame)
	}
	if resp, loginErr := c.handleSASL(decoded); resp != nil || loginErr != nil {
		if loginErr != nil && !c.login.isAudited {
			c.auditFailure(loginErr)
		}
		if resp == nil {
			return loginErr
		}
		if err := c.answer(&request, resp, frame); err != nil {
			return err
		}
		return loginErr
	}
	if v, ok := decoded.(*kmsg.ApiVersionsRequest); ok && v.Version >= loopMarkSince {
		if err := c.proxy.markRequest(v); err != nil {
			return err
		}
		frame.outdated = true
	}
	if request.isResponseFiltered() && c.proxy.shortenFetch(decoded, 1) {
		frame.outdated = true
	}
	return c.forwarder.forwardDecoded(request, decoded, frame)
}

// isSilentProduce reports whether a request has no response, as Produce with acks=0.
func isSilentProduce(req kmsg.Request) bool {
	produce, ok := req.(*kmsg.ProduceRequest)
	return ok && produce.Acks == 0
}

// refuseUndecoded answers a request that is not decoded yet with the error code of a filter.
func (c *conn) refuseUndecoded(request pendingRequest, size int, why error) error {
	if !errors.As(why, new(*filter.Refused)) {
		return filterError(why)
	}
	frame, decoded, err := c.readRequest(size)
	if err != nil {
		return err
	}
	defer frame.release()
	return c.refuse(&request, decoded, frame, why)
}

// refuse answers a request with the error code of a filter. A Produce request with acks=0 has no
// response, so the connection is closed instead, as Kafka does.
func (c *conn) refuse(request *pendingRequest, decoded kmsg.Request, frame *heldFrame, why error) error {
	var refused *filter.Refused
	if !errors.As(why, &refused) {
		return filterError(why)
	}
	request.exchange.Code = refused.Code
	if isSilentProduce(decoded) {
		return errors.Join(filterError(why), c.finishRequest(request, 0))
	}
	return c.answer(request, filter.Refusal(decoded, refused.Code, refused.Why), frame)
}

// answer runs the filters on a response made by the proxy, and sends it. The request's memory is
// released first, as the response may have to wait for earlier ones.
func (c *conn) answer(request *pendingRequest, resp kmsg.Response, frame *heldFrame) error {
	resp.SetVersion(request.version)
	if request.exchange != nil {
		if err := request.exchange.Response(resp); err != nil {
			return filterError(err)
		}
	}
	frame.release()
	if request.noResponse {
		return c.finishRequest(request, 0)
	}
	return c.forwarder.respond(*request, resp)
}

// finishRequest counts a completed request and notifies the filters. sent is the size of the
// response.
func (c *conn) finishRequest(request *pendingRequest, sent int) error {
	if request.size == 0 { // a SASL token without a header, or a request of the proxy itself
		return nil
	}
	if request.acquires {
		c.sessions.addAcquiring(-1)
	}
	took := c.proxy.cfg.Now().Sub(request.received)
	c.cluster.meters.meterFor(request.brokerID, request.key).countExchange(request.size, sent, took)
	x := request.exchange
	if x == nil {
		return nil
	}
	if audit.IsDenial(x.Code) {
		c.auditDenial(x)
	}
	x.Took = took
	x.Answered = sent
	return filterError(x.After())
}
