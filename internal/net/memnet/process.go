package memnet

import (
	"net"
	"net/netip"
)

type host struct {
	ip        netip.Addr
	off       bool
	processes map[*Process]struct{}
	listeners ports[listener]
	packets   ports[packetConn]
}

// source returns the address from which the host sends to ip.
func (h *host) source(ip netip.Addr) netip.Addr {
	if ip.IsLoopback() && !h.ip.IsLoopback() {
		return ip
	}
	return h.ip
}

// Process owns sockets on a host.
type Process struct {
	net     *Network
	host    *host
	sockets map[socket]struct{}
	killed  chan struct{}
}

// socket is a listener, a packet socket or one end of a connection.
type socket interface {
	// release closes the socket. The caller holds the network's mutex.
	release()
}

// Process starts a process on the host with this IP address. It creates the host, or powers it on.
func (n *Network) Process(ip string) *Process {
	n.mu.Lock()
	defer n.mu.Unlock()
	addr := netip.MustParseAddr(ip)
	h := n.hosts[addr]
	if h == nil {
		h = &host{ip: addr, processes: map[*Process]struct{}{}}
		n.hosts[addr] = h
	}
	p := &Process{net: n, host: h, sockets: map[socket]struct{}{}, killed: make(chan struct{})}
	h.processes[p] = struct{}{}
	h.off = false
	n.refresh()
	return p
}

// Kill closes the sockets of the process, as the kernel does. Its pending and later calls fail with
// net.ErrClosed.
func (p *Process) Kill() {
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	p.kill()
}

func (p *Process) kill() {
	if p.dead() {
		return
	}
	delete(p.host.processes, p)
	close(p.killed)
	for s := range p.sockets {
		s.release()
	}
}

func (p *Process) dead() bool {
	_, alive := p.host.processes[p]
	return !alive
}

// PowerOff kills all processes on the host, even if p is already dead, and tells their peers
// nothing. Dials to the host hang. Once it is up again, it resets an old connection when the peer
// writes or sends a keep-alive probe.
func (p *Process) PowerOff() {
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	p.host.off = true
	for other := range p.host.processes {
		other.kill()
	}
	for c := range p.net.conns {
		if c.peer.process.host == p.host {
			c.peer.abort(net.ErrClosed)
		}
	}
	p.net.refresh()
}

// Connections returns how many ends of stream connections the process has not closed, including
// those that it has yet to accept.
func (p *Process) Connections() int {
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	count := 0
	for s := range p.sockets {
		if _, ok := s.(*conn); ok {
			count++
		}
	}
	return count
}

// closeSocket implements Close.
func (p *Process) closeSocket(s socket, local net.Addr) error {
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	if _, open := p.sockets[s]; !open {
		return opError("close", local, net.ErrClosed)
	}
	s.release()
	return nil
}

func opError(op string, addr net.Addr, err error) error {
	return &net.OpError{Op: op, Net: addr.Network(), Addr: addr, Err: err}
}
