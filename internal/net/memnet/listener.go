package memnet

import (
	"net"
	"net/netip"
)

// maxBacklog is Linux's default for somaxconn. Further dials get no response.
const maxBacklog = 4096

type listener struct {
	process   *Process
	at        netip.AddrPort
	backlog   queue[*conn]
	acceptors gate
}

// Listen is like net.Listen for TCP.
func (p *Process) Listen(network, address string) (_ net.Listener, err error) {
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	l := &listener{process: p}
	if l.at, err = p.host.listeners.bind(p, l, "tcp", network, address); err != nil {
		return nil, err
	}
	l.acceptors.init(&p.net.mu)
	p.sockets[l] = struct{}{}
	return l, nil
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.at) }
func (l *listener) Close() error   { return l.process.closeSocket(l, l.Addr()) }

func (l *listener) Accept() (net.Conn, error) {
	l.process.net.mu.Lock()
	defer l.process.net.mu.Unlock()
	for l.backlog.len() == 0 {
		if err := l.acceptors.err(); err != nil {
			return nil, opError("accept", l.Addr(), err)
		}
		l.acceptors.wait()
	}
	return l.backlog.pop(), nil
}

func (l *listener) release() {
	l.acceptors.close()
	delete(l.process.sockets, l)
	delete(l.process.host.listeners.bound, l.at)
	for l.backlog.len() > 0 {
		c := l.backlog.pop()
		c.reset()
		c.release()
	}
}
