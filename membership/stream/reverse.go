package stream

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"
	"time"
)

// A node with Identity.CannotDial opens its streams to another node on Reverse streams, which the
// other node has opened and keeps ready. Kafka's controllers never connect to brokers, so their
// settings lack what a login to a broker needs.

// Invite opens a Reverse stream to the node at an address, and waits until that node begins a
// stream on it. The hub then handles it like an accepted stream, and Invite returns nil.
func (h *Hub) Invite(ctx context.Context, address string) error {
	nc, _, err := h.Open(ctx, Reverse, address)
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { nc.Close() })
	mine := h.cfg.Address
	_, err = nc.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(mine))), mine...))
	var first [1]byte
	if err == nil {
		_, err = io.ReadFull(nc, first[:])
	}
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		nc.Close()
		return err
	}
	go h.Accept(nc, first[:]) // after a refusal the other node has the reason
	return nil
}

// maxAddress bounds the address in a Reverse stream, in bytes.
const maxAddress = 300

// keepReverse holds a Reverse stream ready until the node at its other end is gone, or until this
// node has used it.
func (h *Hub) keepReverse(nc net.Conn, _ Identity) {
	nc.SetReadDeadline(time.Now().Add(h.limit))
	var size [2]byte
	if _, err := io.ReadFull(nc, size[:]); err != nil ||
		binary.BigEndian.Uint16(size[:]) > maxAddress {
		return
	}
	address := make([]byte, binary.BigEndian.Uint16(size[:]))
	if _, err := io.ReadFull(nc, address); err != nil {
		return
	}
	nc.SetReadDeadline(time.Time{})
	k := &readyStream{
		lentStream: &lentStream{Conn: nc, closed: make(chan struct{})},
		free:       make(chan struct{}),
	}
	h.reverse.addStream(string(address), k)
	// The other node sends nothing, so this returns when the node is gone or take interrupts it.
	var one [1]byte
	nc.Read(one[:])
	if h.reverse.removeStream(string(address), k) {
		return
	}
	nc.SetReadDeadline(time.Time{})
	close(k.free)
	select {
	case <-k.closed:
	case <-h.ctx.Done():
	}
}

// readyStream is a Reverse stream that is ready.
type readyStream struct {
	*lentStream
	free chan struct{} // closed when nobody reads from the stream any more
}

// reverse contains the Reverse streams that are ready, by the address of the node that opened them.
type reverse struct {
	mu    sync.Mutex
	ready map[string][]*readyStream
}

func (r *reverse) addStream(address string, k *readyStream) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ready == nil {
		r.ready = map[string][]*readyStream{}
	}
	r.ready[address] = append(r.ready[address], k)
}

// removeStream reports whether the stream was still ready.
func (r *reverse) removeStream(address string, k *readyStream) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.Index(r.ready[address], k)
	if i < 0 {
		return false
	}
	if r.ready[address] = slices.Delete(r.ready[address], i, i+1); len(r.ready[address]) == 0 {
		delete(r.ready, address)
	}
	return true
}

// takeStream returns a stream to the node at an address, or nil if none is ready.
func (r *reverse) takeStream(address string) net.Conn {
	r.mu.Lock()
	all := slices.Clone(r.ready[address]) // removeStream changes the original
	r.mu.Unlock()
	for _, k := range all {
		if r.removeStream(address, k) {
			k.SetReadDeadline(time.Unix(1, 0))
			<-k.free
			return k.lentStream
		}
	}
	return nil
}
