package proxy

import (
	"net"
	"slices"

	"weir/internal/net/socket"
)

// KnownBroker is a broker whose address at the proxy is known to clients.
type KnownBroker struct {
	Cluster  string   // the name of its cluster
	Upstream []string // of the cluster
	ID       int32
	Addr     string // where the proxy reaches it; "" if it does not know that yet
}

// HandOver returns the listening sockets and the known brokers, so that another process can take
// them over. Until KeepSockets or StopAccepting is called, the proxy goes on as before, but opens
// no further ports: clients that need one wait.
func (p *Proxy) HandOver() (sockets []net.Listener, brokers []KnownBroker) {
	p.reloadMu.Lock()
	defer p.reloadMu.Unlock()
	for _, c := range p.clusters {
		c.mu.Lock() // no port is about to be opened
		defer c.mu.Unlock()
		brokers = append(brokers, c.knownBrokers()...)
	}
	p.handover.begin()
	p.mu.Lock()
	defer p.mu.Unlock()
	for l := range p.listeners {
		sockets = append(sockets, socket.Parts(l.socket)...)
	}
	return sockets, brokers
}

// KeepSockets ends HandOver if no other process has taken the sockets.
func (p *Proxy) KeepSockets() { p.handover.end() }

// StopAccepting closes the listening sockets. Open connections go on until Drain or Close.
func (p *Proxy) StopAccepting() {
	p.mu.Lock()
	p.stopped = true
	for l := range p.listeners {
		l.socket.Close()
	}
	p.mu.Unlock()
	if p.handover.end() {
		p.replaced.Store(true)
	}
	p.accepting.Wait() // so that Drain knows the latest connections
}

// offerKnown offers the brokers that clients know already. The caller holds c.mu.
func (c *cluster) offerKnown(all []KnownBroker) {
	for _, known := range c.selectOwn(all) {
		c.restoreBroker(known.ID, known.Addr)
	}
}

// selectOwn returns the cluster's brokers. If it has another upstream now, they have no addresses.
func (c *cluster) selectOwn(all []KnownBroker) []KnownBroker {
	own := slices.DeleteFunc(slices.Clone(all), func(b KnownBroker) bool { return b.Cluster != c.name })
	isOurs := func(addr string) bool { return slices.Contains(c.config().Upstream, addr) }
	if !slices.ContainsFunc(own, func(b KnownBroker) bool { return isOurs(b.Addr) || slices.ContainsFunc(b.Upstream, isOurs) }) {
		for i := range own {
			own[i].Addr = ""
		}
	}
	return own
}
