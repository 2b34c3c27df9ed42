package memnet

import (
	"context"
	"net"
	"net/netip"
	"time"

	"weir/internal/sys/syserr"
)

// dialAttempts is how many SYN packets Linux sends. It waits 1, 2, 4, ... seconds for a response, 127
// in total.
const dialAttempts = 7

// Dial is like net.Dialer.DialContext for TCP. A connection or a refusal takes a round trip.
func (p *Process) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	to, err := resolve("tcp", network, address)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	c, err := p.dial(ctx, destination(to))
	if err != nil {
		return nil, opError("dial", net.TCPAddrFromAddrPort(to), err)
	}
	return c, nil
}

func (p *Process) dial(ctx context.Context, to netip.AddrPort) (*conn, error) {
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	for attempt := range dialAttempts {
		_, roundTrip := p.reach(to)
		if err := p.sleep(ctx, roundTrip); err != nil {
			return nil, err
		}
		if h, _ := p.reach(to); h != nil {
			l := h.listeners.find(to)
			if l == nil {
				return nil, syserr.ErrRefused
			}
			if l.backlog.len() < maxBacklog {
				return p.connect(l, to), nil
			}
		}
		if err := p.sleep(ctx, time.Second<<attempt); err != nil {
			return nil, err
		}
	}
	return nil, syserr.ErrTimedOut
}

// reach returns the host that would respond to a dial, or nil, and the round-trip time.
func (p *Process) reach(to netip.AddrPort) (*host, time.Duration) {
	h := p.net.route(p.host, to.Addr())
	if h == nil || h.off {
		return nil, 0
	}
	out, back := p.net.link(p.host.ip, h.ip), p.net.link(h.ip, p.host.ip)
	if out.Blocked || out.blocksDials(to.Port()) || back.Blocked {
		return nil, 0
	}
	return h, out.Delay + back.Delay
}

// sleep releases the network's mutex for d. It fails when ctx is done or the process is killed.
func (p *Process) sleep(ctx context.Context, d time.Duration) error {
	if d > 0 {
		p.net.mu.Unlock()
		select {
		case <-time.After(d):
		case <-ctx.Done():
		case <-p.killed:
		}
		p.net.mu.Lock()
	}
	if p.dead() {
		return net.ErrClosed
	}
	return ctx.Err()
}

// connect creates both ends of a connection and returns the client's.
func (p *Process) connect(l *listener, to netip.AddrPort) *conn {
	client := p.newConn(p.host.listeners.ephemeral(p.host.source(to.Addr())), l.process.host)
	server := l.process.newConn(to, p.host)
	client.peer, server.peer = server, client
	client.dialed, server.dialed = client.out, client.out
	client.port, server.port = to.Port(), to.Port()
	l.backlog.push(server)
	l.acceptors.changed.Broadcast()
	return client
}

func (p *Process) newConn(local netip.AddrPort, remote *host) *conn {
	c := &conn{out: p.net.link(p.host.ip, remote.ip)}
	c.open(p, c, net.TCPAddrFromAddrPort(local))
	c.alarm = alarm{mu: &p.net.mu, ring: c.keepAlive}
	p.net.conns[c] = struct{}{}
	return c
}
