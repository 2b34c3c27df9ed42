package stream

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"weir/internal/net/handshake"
)

// A node with Identity.CannotDial opens its streams to another node on Reverse streams, which the
// other node has opened and keeps ready. Kafka's controllers never connect to brokers, so their
// settings lack what a login to a broker needs.

// ErrNoLogin is returned by Config.Dial instead of trying credentials that may be for another listener.
var ErrNoLogin = errors.New("this node does not know how to authenticate at that address")

// ErrNoReverse reports a running process that has not opened a Reverse stream in time.
var ErrNoReverse = errors.New("it is running, but has not connected to this node, which has no credentials for its listener")

const (
	reverseWait = time.Second // after the process is known to be running
	redialPause = 100 * time.Millisecond
	relayWait   = 50 * time.Millisecond // for a relay to close a connection that it cannot pass on
)

// awaitReverse waits for a Reverse stream from an address, or until Dial has learned how to authenticate
// there. Its errors tell as much about the process as those of a handshake would: refused if it has
// ended, a timeout if it is frozen or its host is lost, and otherwise ErrNoReverse.
func (h *Hub) awaitReverse(ctx context.Context, address string) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	failed := make(chan error, 1)
	go func() {
		err := h.checkRunning(ctx, address)
		if err == nil {
			err = fmt.Errorf("cannot open a stream to %s: %w", address, ErrNoReverse)
			select {
			case <-time.After(reverseWait):
			case <-ctx.Done():
			}
		}
		failed <- err
	}()
	for {
		nc, added := h.reverse.takeStream(address)
		if nc != nil {
			return nc, nil
		}
		select {
		case <-added:
		case <-time.After(redialPause):
			if nc, err := h.cfg.Dial(ctx, "tcp", address); !errors.Is(err, ErrNoLogin) {
				return nc, err
			}
		case err := <-failed:
			return nil, err
		}
	}
}

// checkRunning returns nil if a process serves the listener at an address. It sends nothing, so the
// listener sees a health check and not a failed authentication. The kernel accepts connections for a
// frozen process too, but only a running one closes its end in response.
func (h *Hub) checkRunning(ctx context.Context, address string) error {
	var nc net.Conn
	err := handshake.Step(ctx, func() (err error) { nc, err = h.cfg.Connect(ctx, "tcp", address); return err })
	if err != nil {
		return err
	}
	defer nc.Close()
	defer context.AfterFunc(ctx, func() { nc.Close() })()
	var one [1]byte
	_ = nc.SetReadDeadline(time.Now().Add(relayWait)) // Read reports a closed connection
	if _, err = nc.Read(one[:]); errors.Is(err, os.ErrDeadlineExceeded) {
		half, ok := nc.(interface{ CloseWrite() error })
		if !ok {
			return nil // unknown must not count as ended
		}
		if err = errors.Join(nc.SetReadDeadline(time.Time{}), half.CloseWrite()); err == nil {
			if _, err = nc.Read(one[:]); errors.Is(err, io.EOF) {
				return nil
			}
		}
	}
	if err = cmp.Or(ctx.Err(), err); err != nil {
		return fmt.Errorf("no response from %s: %w", address, err)
	}
	return nil
}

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
	added chan struct{} // closed by the next addStream; nil if nobody waits
}

func (r *reverse) addStream(address string, k *readyStream) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ready == nil {
		r.ready = map[string][]*readyStream{}
	}
	r.ready[address] = append(r.ready[address], k)
	if r.added != nil {
		close(r.added)
		r.added = nil
	}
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

// takeStream returns the newest stream to the node at an address, because older ones may be from before
// a power failure. If none is ready, it returns a channel that is closed when that may have changed.
func (r *reverse) takeStream(address string) (net.Conn, <-chan struct{}) {
	r.mu.Lock()
	all := slices.Clone(r.ready[address]) // removeStream changes the original
	if r.added == nil {
		r.added = make(chan struct{})
	}
	added := r.added
	r.mu.Unlock()
	for _, k := range slices.Backward(all) {
		if r.removeStream(address, k) {
			k.SetReadDeadline(time.Unix(1, 0))
			<-k.free
			return k.lentStream, nil
		}
	}
	return nil, added
}
