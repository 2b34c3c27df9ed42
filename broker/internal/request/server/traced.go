package server

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/request/api"
	"weir/broker/otel"
	"weir/broker/trace"
	"weir/protocol"
	"weir/protocol/record"
)

// traced is a request that is shown to a watcher or exported as a span.
type traced struct {
	srv  *Server
	text *trace.Exchange // nil if there is no watcher
	span *otel.Span      // nil if no span is exported
}

// callHandler calls the handler of a request. Before that, it reads the data for the trace, because
// afterwards the request belongs to the handler.
func (c *conn) callHandler(entry *api.Entry, call *api.Call) (api.Response, error) {
	c.trace = nil
	if c.srv.Tap.Watched(call.Header.ClientID) {
		c.trace = &traced{srv: c.srv, text: &trace.Exchange{
			Time:      call.Received,
			Client:    string(call.Header.ClientID),
			Remote:    c.nc.RemoteAddr().String(),
			Principal: c.session.Principal,
			API:       entry.API.Name,
			Version:   call.Header.Version,
			Request:   trace.Text(call.Body),
		}}
	}
	if c.srv.spans != nil && c.api != nil { // nodes log in before there is a broker
		c.beginSpan(entry, call)
	}
	if c.api != nil && !c.session.OnController {
		call.Faults = c.api.Faults.Load()
	}
	if call.Faults.IsActive() && !isNode(call.Header.ClientID) && !fromFollower(call.Body) {
		return c.api.HandleWithFaults(c.ctx, entry, call)
	}
	return entry.Handle(c.api, call)
}

// beginSpan begins a span. There are no spans for the Fetch requests of followers, because
// followers send them all the time.
func (c *conn) beginSpan(entry *api.Entry, call *api.Call) {
	if fromFollower(call.Body) {
		return
	}
	span := c.srv.spans.Begin(call.Body, func(id protocol.UUID) string {
		if t := c.api.Image().TopicByID(id); t != nil {
			return t.Name
		}
		return ""
	})
	if span == nil {
		return
	}
	span.Name = entry.API.Name
	span.ClientID = otel.Text(call.Header.ClientID)
	span.Start = call.Received
	span.Node = c.api.NodeID
	span.Remote = c.nc.RemoteAddr().String()
	span.Local = c.nc.LocalAddr().String()
	if c.trace == nil {
		c.trace = &traced{srv: c.srv}
	}
	c.trace.span = span
}

// addResponse records a response before it is written.
func (t *traced) addResponse(r api.Response) {
	if t == nil {
		return
	}
	if m, ok := r.(kmsg.Response); ok && t.text != nil {
		t.text.Response = trace.Text(api.Decoded(m))
	}
	if t.span != nil {
		topic, code := api.Outcome(r)
		t.span.Topic = cmp.Or(t.span.Topic, topic)
		t.span.Code = code
	}
}

// finish sends the exchange to the watchers and ends the span. It is called after the response is
// written, or if there is no response.
func (t *traced) finish() {
	if t == nil {
		return
	}
	now := t.srv.now()
	if t.text != nil {
		t.text.Took = now.Sub(t.text.Time)
		t.srv.Tap.Pass(t.text)
	}
	if t.span != nil {
		t.span.End = now
		t.srv.spans.End(t.span)
	}
}

// streamBody writes a response that encodes itself.
func (q *queuedResponse) streamBody(r api.Streamed, to api.Sink) error {
	q.trace.addResponse(r)
	if q.trace == nil || q.trace.text == nil {
		return r.Stream(q.correlation, to)
	}
	s := &frameCopy{Sink: to}
	err := r.Stream(q.correlation, s)
	q.trace.text.Response = s.text(q)
	return err
}

// frameCopy keeps the frame of a response for its text. Records are replaced by zeros: the text has
// only their length.
type frameCopy struct {
	api.Sink
	frame      []byte
	isTooLarge bool
}

// maxCopied is the size of the largest frame that becomes text.
const maxCopied = 1 << 20

func (s *frameCopy) appendZeros(n int) []byte {
	if s.isTooLarge = s.isTooLarge || len(s.frame)+n > maxCopied; s.isTooLarge {
		return nil
	}
	at := len(s.frame)
	s.frame = append(s.frame, make([]byte, n)...)
	return s.frame[at:]
}

// Bytes implements api.Sink.
func (s *frameCopy) Bytes(b []byte) {
	copy(s.appendZeros(len(b)), b)
	s.Sink.Bytes(b)
}

// Data implements api.Sink.
func (s *frameCopy) Data(d *record.Data) error {
	s.appendZeros(d.Size)
	return s.Sink.Data(d)
}

func (s *frameCopy) text(q *queuedResponse) string {
	head := 4 + len(protocol.AppendResponseHeader(nil, q.key, q.version, q.correlation))
	resp := kmsg.ResponseForKey(q.key)
	if s.isTooLarge || resp == nil || len(s.frame) < head {
		return "more than 1 MB"
	}
	resp.SetVersion(q.version)
	if err := resp.ReadFrom(s.frame[head:]); err != nil {
		return err.Error()
	}
	return trace.Text(resp)
}
