package membership

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// packetMagic is the first byte of every packet. It differs from the first byte of other protocols
// that might arrive here. Eight bytes that identify the cluster follow.
const packetMagic byte = 0xC7

const packetHead = 1 + 8

// transport implements memberlist.Transport.
type transport struct {
	cfg     *Config
	name    func(ip string) string // the address for streams of a member
	head    [packetHead]byte
	packets chan *memberlist.Packet
	streams <-chan net.Conn
	ctx     context.Context // ends with Shutdown
	cancel  context.CancelFunc
	once    sync.Once
	readers sync.WaitGroup
	distant sync.Map // by IP address and port, whether a member that is being measured is distant

	mu      sync.Mutex
	refused time.Time        // when a packet of another cluster was logged last
	links   map[string]*link // by IP address and port
}

func newTransport(c *Config, name func(ip string) string) *transport {
	t := &transport{
		cfg:     c,
		name:    name,
		packets: make(chan *memberlist.Packet),
		streams: c.Streams.Streams(),
		links:   map[string]*link{},
	}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	if c.wantsLinks() {
		streams := c.Links.Streams()
		t.readers.Go(func() { t.acceptLinks(streams) })
	}
	t.head[0] = packetMagic
	sum := sha256.Sum256([]byte(c.Cluster))
	copy(t.head[1:], sum[:])
	for _, p := range c.Packets {
		t.readers.Go(func() { t.readPackets(p) })
	}
	return t
}

// FinalAdvertiseAddr returns the address that other members send to.
func (t *transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return t.cfg.IP, t.cfg.Port, nil
}

// errNoPackets reports that no socket can send to an address.
var errNoPackets = errors.New("no socket for packets to this address")

// WriteTo sends a packet.
func (t *transport) WriteTo(b []byte, to string) (time.Time, error) {
	sent, err := t.send(b, to)
	if err == nil && t.isDistant(to) {
		err = errDistant
	}
	return sent, err
}

func (t *transport) send(b []byte, to string) (time.Time, error) {
	if linked, err := t.sendOnLink(b, to); linked {
		return time.Now(), err
	}
	if len(t.cfg.Packets) == 0 {
		return time.Now(), nil // as if it were lost: memberlist then asks by a stream
	}
	a, err := net.ResolveUDPAddr("udp", to)
	if err != nil {
		return time.Time{}, err
	}
	for _, p := range t.cfg.Packets {
		local, ok := p.LocalAddr().(*net.UDPAddr)
		if ok && (local.IP.To4() == nil) != (a.IP.To4() == nil) && !local.IP.IsUnspecified() {
			continue
		}
		_, err := p.WriteTo(append(t.head[:packetHead:packetHead], b...), a)
		return time.Now(), err
	}
	return time.Time{}, fmt.Errorf("%w: %s", errNoPackets, to)
}

// readPackets receives packets until the socket is closed. It drops packets that do not belong to
// this cluster.
func (t *transport) readPackets(p net.PacketConn) {
	buf := make([]byte, 64<<10)
	for {
		n, from, err := p.ReadFrom(buf)
		now := time.Now()
		if err != nil {
			if errors.Is(err, net.ErrClosed) {
				return
			}
			select { // the socket reports here that a port is unreachable
			case <-t.ctx.Done():
				return
			case <-time.After(time.Millisecond):
			}
			continue
		}
		if n <= packetHead || string(buf[:packetHead]) != string(t.head[:]) {
			t.logRefused(from, n)
			continue
		}
		packet := &memberlist.Packet{
			Buf:       append([]byte(nil), buf[packetHead:n]...),
			From:      from,
			Timestamp: now,
		}
		select {
		case t.packets <- packet:
		case <-t.ctx.Done():
			return
		}
	}
}

// logRefused logs a dropped packet, at most once a minute.
func (t *transport) logRefused(from net.Addr, n int) {
	t.mu.Lock()
	now := time.Now()
	fresh := now.Sub(t.refused) > time.Minute
	if fresh {
		t.refused = now
	}
	t.mu.Unlock()
	if fresh && t.cfg.Logger != nil {
		t.cfg.Logger.Warn("dropped a packet that does not belong to this cluster", "remote",
			from.String(), "bytes", n)
	}
}

// PacketCh returns the received packets.
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// DialTimeout opens a stream to a member, which Serf knows by its IP address.
func (t *transport) DialTimeout(to string, timeout time.Duration) (net.Conn, error) {
	if timeout < streamTimeout { // the library repeats a late probe on a stream
		t.noteLate(to)
	}
	return t.cfg.Streams.Dial(t.name(to), timeout)
}

// StreamCh returns the accepted streams.
func (t *transport) StreamCh() <-chan net.Conn { return t.streams }

// Shutdown closes the sockets and the links.
func (t *transport) Shutdown() error {
	t.once.Do(func() {
		t.cancel()
		for _, p := range t.cfg.Packets {
			p.Close()
		}
	})
	t.readers.Wait()
	return nil
}
