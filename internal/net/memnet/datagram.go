package memnet

import (
	"bytes"
	"net"
	"net/netip"
	"time"
)

// A datagram is dropped if the receiver has maxDatagrams unread ones, or if it would wait longer than
// maxQueueDelay for the link.
const (
	maxDatagrams  = 256
	maxQueueDelay = time.Second
)

type datagram struct {
	from, to netip.AddrPort
	host     *host // the receiver's
	data     []byte
}

func (d *datagram) deliver() {
	if c := d.host.packets.find(d.to); c != nil && c.received.len() < maxDatagrams {
		c.received.push(d)
		c.readers.changed.Broadcast()
	}
}

type packetConn struct {
	endpoint
	at       netip.AddrPort
	received queue[*datagram]
}

// ListenPacket is like net.ListenPacket for UDP.
func (p *Process) ListenPacket(network, address string) (_ net.PacketConn, err error) {
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	c := &packetConn{}
	if c.at, err = p.host.packets.bind(p, c, "udp", network, address); err != nil {
		return nil, err
	}
	c.open(p, c, net.UDPAddrFromAddrPort(c.at))
	return c, nil
}

func (c *packetConn) Close() error { return c.process.closeSocket(c, c.local) }

func (c *packetConn) release() {
	c.close(c)
	delete(c.process.host.packets.bound, c.at)
}

func (c *packetConn) ReadFrom(b []byte) (int, net.Addr, error) {
	c.process.net.mu.Lock()
	defer c.process.net.mu.Unlock()
	for {
		if err := c.readers.err(); err != nil {
			return 0, nil, opError("read", c.local, err)
		}
		if c.received.len() > 0 {
			d := c.received.pop()
			return copy(b, d.data), net.UDPAddrFromAddrPort(d.from), nil
		}
		c.readers.wait()
	}
}

func (c *packetConn) WriteTo(b []byte, addr net.Addr) (int, error) {
	c.process.net.mu.Lock()
	defer c.process.net.mu.Unlock()
	to, err := resolve("udp", addr.Network(), addr.String())
	if err == nil {
		err = c.writers.err()
	}
	if err != nil {
		return 0, opError("write", addr, err)
	}
	c.send(b, destination(to))
	return len(b), nil
}

func (c *packetConn) send(b []byte, to netip.AddrPort) {
	n, own := c.process.net, c.process.host
	h := n.route(own, to.Addr())
	if h == nil {
		return
	}
	l, now := n.link(own.ip, h.ip), time.Now()
	if l.Blocked || l.busyUntil.Sub(now) > maxQueueDelay || l.Loss > 0 && n.rand.Float64() < l.Loss {
		return
	}
	d := &datagram{from: c.at, to: to, host: h, data: bytes.Clone(b)}
	if c.at.Addr().IsUnspecified() {
		d.from = netip.AddrPortFrom(own.source(to.Addr()), c.at.Port())
	}
	l.transmit(now, packet{size: len(b), datagram: d})
	l.advance()
}
