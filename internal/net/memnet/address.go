package memnet

import (
	"math"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"weir/internal/sys/syserr"
)

var loopback = netip.AddrFrom4([4]byte{127, 0, 0, 1})

// resolve parses an address on a network, which must belong to the protocol "tcp" or "udp".
func resolve(protocol, network, address string) (netip.AddrPort, error) {
	if strings.TrimRight(network, "46") != protocol {
		return netip.AddrPort{}, net.UnknownNetworkError(network)
	}
	name, service, err := net.SplitHostPort(address)
	if err != nil {
		return netip.AddrPort{}, err
	}
	port, err := strconv.ParseUint("0"+service, 10, 16)
	if err != nil {
		return netip.AddrPort{}, &net.AddrError{Err: "invalid port", Addr: service}
	}
	ip, err := netip.ParseAddr(name)
	switch {
	case name == "":
		ip = netip.IPv4Unspecified()
	case strings.EqualFold(name, "localhost"):
		ip = loopback
	case err != nil:
		return netip.AddrPort{}, &net.DNSError{Err: "no such host", Name: name, IsNotFound: true}
	}
	return netip.AddrPortFrom(ip.Unmap(), uint16(port)), nil
}

// destination replaces the wildcard address with the loopback address, as package net does.
func destination(to netip.AddrPort) netip.AddrPort {
	if to.Addr().IsUnspecified() {
		return netip.AddrPortFrom(loopback, to.Port())
	}
	return to
}

const firstEphemeralPort = 32768

// ports has a host's bound sockets of one protocol.
type ports[S any] struct {
	bound map[netip.AddrPort]*S
	last  uint16 // the ephemeral port that was assigned last
}

// find returns a socket whose address overlaps at, or nil.
func (t *ports[S]) find(at netip.AddrPort) *S {
	for a, s := range t.bound {
		if a == at || a.Port() == at.Port() && (a.Addr().IsUnspecified() || at.Addr().IsUnspecified()) {
			return s
		}
	}
	return nil
}

// ephemeral returns the next ephemeral port, which is unbound unless all are bound.
func (t *ports[S]) ephemeral(ip netip.Addr) netip.AddrPort {
	for range math.MaxUint16 - firstEphemeralPort + 1 {
		t.last = max(t.last+1, firstEphemeralPort)
		if t.find(netip.AddrPortFrom(ip, t.last)) == nil {
			break
		}
	}
	return netip.AddrPortFrom(ip, t.last)
}

// bind assigns an address to a socket of p.
func (t *ports[S]) bind(p *Process, s *S, protocol, network, address string) (netip.AddrPort, error) {
	at, err := resolve(protocol, network, address)
	if err == nil && at.Port() == 0 {
		at = t.ephemeral(at.Addr())
	}
	switch ip := at.Addr(); {
	case err != nil:
	case p.dead():
		err = net.ErrClosed
	case ip != p.host.ip && !ip.IsLoopback() && !ip.IsUnspecified():
		err = syserr.ErrAddressNotAvailable
	case t.find(at) != nil:
		err = syserr.ErrAddressInUse
	}
	if err != nil {
		return at, &net.OpError{Op: "listen", Net: network, Err: err}
	}
	if t.bound == nil {
		t.bound = map[netip.AddrPort]*S{}
	}
	t.bound[at] = s
	return at, nil
}
