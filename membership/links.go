package membership

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/serf/serf"
)

// A member without sockets gets its packets on links: streams that stay open, on which each packet
// follows its uint16 length. A link carries packets in one direction and may lose them, like a
// network. A member asks for links with tagLinks. Without one, each probe would
// need a new stream, with its TLS handshake and authentication.
const (
	linkQueue   = 64 // packets that wait for a link
	linkTimeout = 4 * time.Second
	redialPause = time.Second // after an attempt to open a link, whatever its result
)

// link sends packets to one member.
type link struct {
	member  string // its name in Serf
	queue   chan []byte
	close   context.CancelFunc
	opening atomic.Bool // the member is new, and the first attempt to open the link has not ended
}

// errOpening makes memberlist skip a probe. On a busy machine, the first handshake with a new member
// can take longer than a suspicion, and the member could not refute it.
var errOpening = errors.New("the link to the member is not open yet")

// updateLink follows an event of the member at an IP address and port.
func (t *transport) updateLink(event serf.EventType, to string, s serf.Member) {
	t.mu.Lock()
	defer t.mu.Unlock()
	old := t.links[to]
	appeared := event == serf.EventMemberJoin || event == serf.EventMemberUpdate
	if isSame := old != nil && old.member == s.Name; isSame == appeared {
		return // the member has its link already, or a later process has the address
	}
	if old != nil {
		old.close()
		delete(t.links, to)
	}
	if to == packetAddress(serf.Member{Addr: t.cfg.IP, Port: uint16(t.cfg.Port)}) {
		return // an earlier process of this node
	}
	// A failed member must still get gossip, to refute it. It gets a new link, because TCP may pause
	// for minutes on the old one.
	if s.Tags[tagLinks] != "" && t.cfg.Links != nil && (appeared || event == serf.EventMemberFailed) {
		ctx, cancel := context.WithCancel(t.ctx)
		l := &link{member: s.Name, queue: make(chan []byte, linkQueue), close: cancel}
		t.links[to] = l
		l.opening.Store(appeared)
		go t.runLink(ctx, to, l)
	}
}

// sendOnLink reports whether the member at an address gets its packets on a link. It never blocks.
func (t *transport) sendOnLink(packet []byte, to string) (linked bool, err error) {
	t.mu.Lock()
	l := t.links[to]
	t.mu.Unlock()
	if l == nil {
		return false, nil
	}
	frame := binary.BigEndian.AppendUint16(make([]byte, 0, 2+len(packet)), uint16(len(packet)))
	select {
	case l.queue <- append(frame, packet...):
	default:
	}
	if l.opening.Load() {
		return true, errOpening
	}
	return true, nil
}

// runLink sends frames until ctx is done. It opens the first stream to a new member immediately, and
// any other when there is a frame to send.
func (t *transport) runLink(ctx context.Context, to string, l *link) {
	var dialed time.Time
	for {
		var first []byte
		if !l.opening.Load() {
			select {
			case <-ctx.Done():
				return
			case first = <-l.queue:
			}
		}
		if time.Since(dialed) < redialPause {
			continue
		}
		nc, err := t.cfg.Links.Dial(t.name(to), linkTimeout)
		l.opening.Store(false)
		if dialed = time.Now(); err == nil {
			writeFrames(ctx, nc, first, l.queue)
		}
	}
}

// writeFrames writes until that fails or ctx is done, and closes the stream. frame may be nil.
func writeFrames(ctx context.Context, nc net.Conn, frame []byte, more <-chan []byte) {
	defer nc.Close()
	defer context.AfterFunc(ctx, func() { nc.Close() })()
	for {
		if frame != nil {
			if _, err := nc.Write(frame); err != nil {
				return
			}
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
