package rpc

import (
	"context"
	"net"
	"sync/atomic"

	"weir/internal/net/handshake"
	"weir/membership/stream"
)

// Line makes periodic calls on a stream that it keeps open, because a new stream can cost a TLS
// handshake and an authentication. It keeps only the stream of the last call. A call may arrive
// twice. Line is safe for concurrent use.
type Line struct {
	calls *Calls
	ctx   context.Context
	idle  atomic.Pointer[keptStream]
}

type keptStream struct {
	net.Conn
	address    string
	who        stream.Identity
	generation stream.Generation // that this node has reported in the handshake
}

// NewLine returns a Line that closes its stream when ctx is done.
func (x *Calls) NewLine(ctx context.Context) *Line {
	l := &Line{calls: x, ctx: ctx}
	context.AfterFunc(ctx, func() { l.keep(nil) })
	return l
}

// Call is like Calls.Call.
func (l *Line) Call(ctx context.Context, address string, kind Kind, question, answer any) error {
	ctx, cancel := handshake.WithTimeout(ctx, callTimeout)
	defer cancel()
	generation := l.calls.Generation()
	call := func(s *keptStream) error {
		err := l.calls.exchangeJSON(ctx, s, address, kind, question, answer)
		if err != nil {
			s.Close()
		} else {
			l.keep(s)
		}
		return err
	}
	switch s := l.idle.Swap(nil); {
	case s == nil:
	case s.address != address || s.generation != generation:
		s.Close()
	default:
		if err := call(s); err == nil {
			l.calls.noteReached(address, s.who)
			return nil
		} else if ctx.Err() != nil {
			return err
		}
		// The node may have restarted since the last call.
	}
	nc, who, err := l.calls.openStream(ctx, stream.Call, address)
	if err != nil {
		return err
	}
	return call(&keptStream{nc, address, who, generation})
}

// keep replaces the idle stream.
func (l *Line) keep(s *keptStream) {
	if old := l.idle.Swap(s); old != nil {
		old.Close()
	}
	if s != nil && l.ctx.Err() != nil {
		l.keep(nil)
	}
}
