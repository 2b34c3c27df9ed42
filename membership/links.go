package membership

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"net"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/serf/serf"
)

// A member without sockets gets its packets on links: streams that stay open, on which each packet
// follows its uint16 length. A link carries packets in one direction and may lose them, like a
// network. Members of earlier versions do not ask for links (tagLinks), so each probe of theirs
// needs a new stream, with its TLS handshake and authentication.
const (
	linkQueue   = 64 // packets that wait for a link
	linkTimeout = 2 * time.Second
	redialPause = time.Second // after an attempt to open a link, whatever its result
)

// link sends packets to one member.
type link struct {
	member string // its name in Serf
	queue  chan []byte
	close  context.CancelFunc
}

// updateLink follows an event of the member at an IP address and port.
func (t *transport) updateLink(event serf.EventType, to string, s serf.Member) {
	t.mu.Lock()
	defer t.mu.Unlock()
	old := t.links[to]
	appeared := event == serf.EventMemberJoin || event == serf.EventMemberUpdate
	if !appeared && (old == nil || old.member != s.Name) {
		return // a later process has the address
	}
	if old != nil {
		old.close()
		delete(t.links, to)
	}
	// A failed member must still get gossip, to refute it. It gets a new link, because TCP may pause
	// for minutes on the old one.
	if s.Tags[tagLinks] != "" && t.cfg.Links != nil && (appeared || event == serf.EventMemberFailed) {
		ctx, cancel := context.WithCancel(t.ctx)
		l := &link{member: s.Name, queue: make(chan []byte, linkQueue), close: cancel}
		t.links[to] = l
		go t.runLink(ctx, to, l.queue)
	}
}

// sendOnLink reports whether the member at an address gets its packets on a link. It never blocks.
func (t *transport) sendOnLink(packet []byte, to string) bool {
	t.mu.Lock()
	l := t.links[to]
	t.mu.Unlock()
	if l == nil {
		return false
	}
	frame := binary.BigEndian.AppendUint16(make([]byte, 0, 2+len(packet)), uint16(len(packet)))
	select {
	case l.queue <- append(frame, packet...):
	default:
	}
	return true
}

// runLink sends frames until ctx is done. It opens a stream when there is a frame to send.
func (t *transport) runLink(ctx context.Context, to string, frames <-chan []byte) {
	var dialed time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case first := <-frames:
			if time.Since(dialed) < redialPause {
				continue
			}
			nc, err := t.cfg.Links.Dial(t.name(to), linkTimeout)
			if dialed = time.Now(); err == nil {
				writeFrames(ctx, nc, first, frames)
			}
		}
	}
}

// writeFrames writes until that fails or ctx is done, and closes the stream.
func writeFrames(ctx context.Context, nc net.Conn, frame []byte, more <-chan []byte) {
	defer nc.Close()
	defer context.AfterFunc(ctx, func() { nc.Close() })()
	for {
		if _, err := nc.Write(frame); err != nil {
			return
		}
		select {
		case frame = <-more:
		case <-ctx.Done():
			return
		}
	}
}

func (t *transport) acceptLinks(streams <-chan net.Conn) {
	for {
		select {
		case nc := <-streams:
			go t.readLink(nc)
		case <-t.ctx.Done():
			return
		}
	}
}

// readLink receives packets until the stream or the transport ends.
func (t *transport) readLink(nc net.Conn) {
	defer nc.Close()
	defer context.AfterFunc(t.ctx, func() { nc.Close() })()
	r := bufio.NewReaderSize(nc, 512)
	for {
		var size [2]byte
		if _, err := io.ReadFull(r, size[:]); err != nil {
			return
		}
		packet := make([]byte, binary.BigEndian.Uint16(size[:]))
		if _, err := io.ReadFull(r, packet); err != nil || len(packet) == 0 {
			return
		}
		select {
		case t.packets <- &memberlist.Packet{Buf: packet, From: nc.RemoteAddr(), Timestamp: time.Now()}:
		case <-t.ctx.Done():
			return
		}
	}
}
