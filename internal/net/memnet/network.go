package memnet

import (
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"
)

// Network is a set of hosts and the links between them. It is safe for concurrent use. Its methods
// panic if an IP address does not parse.
type Network struct {
	mu    sync.Mutex
	rand  *rand.Rand
	hosts map[netip.Addr]*host
	links map[[2]netip.Addr]*link
	conns map[*conn]struct{} // the ends that have not been closed
}

// New returns a network without hosts. The seed chooses the datagrams that are lost.
func New(seed uint64) *Network {
	return &Network{
		rand:  rand.New(rand.NewPCG(seed, 0)),
		hosts: map[netip.Addr]*host{},
		links: map[[2]netip.Addr]*link{},
		conns: map[*conn]struct{}{},
	}
}

// Link describes one direction between two hosts. The zero value is a perfect link.
type Link struct {
	Delay time.Duration
	// Bandwidth is in bytes per second, or 0 for no limit. Connections take turns.
	Bandwidth int
	// Loss is the fraction of datagrams that are dropped.
	Loss float64
	// Blocked drops all packets in this direction. Stream bytes are held until the link is unblocked,
	// and no connection opens either way.
	Blocked bool
	// DialsBlocked stops both directions of the connections that the link's source opens or has opened.
	// Connections that its destination opens, and datagrams, are not affected.
	DialsBlocked bool
	// BlockedPort, unless it is 0, is like DialsBlocked for one port of the destination.
	BlockedPort uint16
}

func (l *Link) blocksDials(port uint16) bool {
	return l.DialsBlocked || port != 0 && port == l.BlockedPort
}

// SetLink changes one direction between two IP addresses, for open connections too. Packets that
// are already in flight arrive as scheduled, and later ones do not overtake them.
func (n *Network) SetLink(from, to string, l Link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.link(netip.MustParseAddr(from), netip.MustParseAddr(to)).Link = l
	n.refresh()
}

// Link returns what SetLink has set.
func (n *Network) Link(from, to string) Link {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.link(netip.MustParseAddr(from), netip.MustParseAddr(to)).Link
}

func (n *Network) link(from, to netip.Addr) *link {
	key := [2]netip.Addr{from, to}
	l := n.links[key]
	if l == nil {
		l = &link{}
		l.alarm = alarm{mu: &n.mu, ring: l.advance}
		n.links[key] = l
	}
	return l
}

// refresh applies a change of links or hosts to the open connections.
func (n *Network) refresh() {
	for c := range n.conns {
		c.keepAlive()
		c.flush()
		c.peer.flush() // a closed end may still have something to send
	}
}

// route returns the host that gets a host's packets for ip, or nil.
func (n *Network) route(from *host, ip netip.Addr) *host {
	to := n.hosts[ip]
	if to == nil && ip.IsLoopback() {
		return from
	}
	return to
}
