package storage_test

import (
	"context"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"
)

// privateNetwork gives one cluster addresses of its own. The metadata contains the addresses of
// the nodes, so on a shared network, the copies of one cluster would find each other. Connections
// use loopback sockets at other ports, which keeps sendfile in use. Packets stay in memory.
type privateNetwork struct {
	mu      sync.RWMutex
	streams map[string]string // the real address of each listener
	packets map[string]*privatePackets
}

func newPrivateNetwork() *privateNetwork {
	return &privateNetwork{streams: map[string]string{}, packets: map[string]*privatePackets{}}
}

type privateListener struct {
	net.Listener
	network *privateNetwork
	address *net.TCPAddr
}

func (n *privateNetwork) listen(_, address string) (net.Listener, error) {
	at, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return nil, err
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.streams[at.String()] = l.Addr().String()
	return &privateListener{l, n, at}, nil
}

func (l *privateListener) Addr() net.Addr { return l.address }

func (l *privateListener) Close() error {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	if l.network.streams[l.address.String()] == l.Listener.Addr().String() {
		delete(l.network.streams, l.address.String())
	}
	return l.Listener.Close()
}

// dial holds the lock while it connects, so that the port cannot pass to another cluster.
func (n *privateNetwork) dial(ctx context.Context, _, address string) (net.Conn, error) {
	n.mu.RLock()
	defer n.mu.RUnlock()
	real, ok := n.streams[address]
	if !ok {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}
	var d net.Dialer
	return d.DialContext(ctx, "tcp", real)
}

type privatePacket struct {
	data []byte
	from net.Addr
}

type privatePackets struct {
	network *privateNetwork
	address *net.UDPAddr
	queue   chan privatePacket
	closed  chan struct{}
	once    sync.Once
}

func (n *privateNetwork) listenPacket(_, address string) (net.PacketConn, error) {
	at, err := net.ResolveUDPAddr("udp", address)
	if err != nil {
		return nil, err
	}
	p := &privatePackets{network: n, address: at, queue: make(chan privatePacket, 64), closed: make(chan struct{})}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.packets[at.String()] = p
	return p, nil
}

func (p *privatePackets) ReadFrom(b []byte) (int, net.Addr, error) {
	select {
	case packet := <-p.queue:
		return copy(b, packet.data), packet.from, nil
	case <-p.closed:
		return 0, nil, net.ErrClosed
	}
}

func (p *privatePackets) WriteTo(b []byte, to net.Addr) (int, error) {
	p.network.mu.RLock()
	defer p.network.mu.RUnlock()
	if receiver := p.network.packets[to.String()]; receiver != nil {
		select {
		case receiver.queue <- privatePacket{slices.Clone(b), p.address}:
		default: // dropped, as by UDP
		}
	}
	return len(b), nil
}

func (p *privatePackets) Close() error {
	p.once.Do(func() { close(p.closed) })
	return nil
}

func (p *privatePackets) LocalAddr() net.Addr              { return p.address }
func (p *privatePackets) SetDeadline(time.Time) error      { return nil }
func (p *privatePackets) SetReadDeadline(time.Time) error  { return nil }
func (p *privatePackets) SetWriteDeadline(time.Time) error { return nil }
