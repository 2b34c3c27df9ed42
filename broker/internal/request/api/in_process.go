package api

import (
	"context"
	"io"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/protocol"
	"weir/protocol/record"
)

// controlClientID is the client id and the user of requests that the control API makes.
const controlClientID = "weir-control"

var inProcessEntries = sync.OnceValue(func() []*Entry { return tableEntries.entries() })

// Request handles a request of the control API, in the version that q has. It needs no permissions,
// and meets no faults and quotas. q does not change.
func (s *Server) Request(ctx context.Context, q kmsg.Request) (kmsg.Response, error) {
	q, err := copyRequest(q)
	if err != nil {
		return nil, err
	}
	return s.handleAndWait(ctx, inProcessEntries()[q.Key()], &Call{
		Header:   protocol.Header{Key: q.Key(), Version: q.GetVersion(), ClientID: []byte(controlClientID)},
		Session:  &Session{Principal: "User:" + controlClientID, isControl: true},
		Body:     q,
		Received: s.Now(),
	})
}

// handleAndWait calls a handler, and returns its complete response, or nil if there is none.
func (s *Server) handleAndWait(ctx context.Context, e *Entry, c *Call) (kmsg.Response, error) {
	resp, err := e.Handle(s, c)
	resp, err = awaitResponse(ctx, resp, err)
	switch r := resp.(type) {
	case kmsg.Response:
		return Decoded(r), err
	case Streamed:
		defer r.Release()
		frame := frameBuffer{readAt: s.ReadAt}
		if err := r.Stream(0, &frame); err != nil {
			return nil, err
		}
		decoded := protocol.NewResponse(c.Header.Key, c.Header.Version)
		head := 4 + len(protocol.AppendResponseHeader(nil, c.Header.Key, c.Header.Version, 0))
		return decoded, decoded.ReadFrom(frame.bytes[head:])
	}
	return nil, err
}

// awaitResponse waits for the result of a handler if it is pending.
func awaitResponse(ctx context.Context, resp Response, err error) (Response, error) {
	if p, ok := resp.(*Pending); ok && err == nil {
		return p.Wait(ctx)
	}
	return resp, err
}

// frameBuffer is a Sink that keeps a response in memory.
type frameBuffer struct {
	bytes  []byte
	readAt func(fd int, b []byte, pos int64) (int, error)
}

// Bytes implements Sink.
func (f *frameBuffer) Bytes(b []byte) { f.bytes = append(f.bytes, b...) }

// Data implements Sink.
func (f *frameBuffer) Data(d *record.Data) error {
	for _, p := range d.Pieces {
		if p.Bytes != nil {
			f.Bytes(p.Bytes)
			continue
		}
		b := make([]byte, p.N)
		if p.Source != nil {
			if err := record.ReadFull(p.Source, b, p.Pos); err != nil {
				return err
			}
			f.Bytes(b)
			continue
		}
		for done := 0; done < p.N; {
			n, err := f.readAt(p.FD, b[done:], p.Pos+int64(done))
			if err != nil {
				return d.Fail(err)
			}
			if n == 0 {
				return io.ErrUnexpectedEOF
			}
			done += n
		}
		f.Bytes(b)
	}
	return nil
}

// GroupPartition returns the partition whose leader coordinates a group.
func (s *Server) GroupPartition(id string) (topic string, partition int32) {
	return offsetsTopic, s.groupPartition(id)
}

// TransactionPartition returns the partition whose leader coordinates a transactional id.
func (s *Server) TransactionPartition(id string) (topic string, partition int32) {
	return txnTopic, s.TxnPartition(id)
}

// GroupType returns the type of a group as ListGroups has it, or "" if the group does not exist.
func (s *Server) GroupType(ctx context.Context, id string) (string, error) {
	lookUp := func(m *group.Machine, now int64, t coordinator.Token) coordinator.Effects { return m.Type(now, t, id) }
	resp, err := awaitResponse(ctx, s.askGroup(id, lookUp, func(code protocol.Code) Response { return code }), nil)
	if code, ok := resp.(protocol.Code); ok {
		return "", code
	}
	kind, _ := resp.(string)
	return kind, err
}

// ChangeGroup runs an operation of the group coordinator whose reply is a protocol.Code.
func (s *Server) ChangeGroup(ctx context.Context, id string, op coordinator.Operation[*group.Machine]) error {
	resp, err := awaitResponse(ctx, s.askGroup(id, op, func(code protocol.Code) Response { return code }), nil)
	if code, _ := resp.(protocol.Code); code != protocol.None {
		return code
	}
	return err
}
