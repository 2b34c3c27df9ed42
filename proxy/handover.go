package proxy

import (
	"net"
	"slices"

	"weir/internal/socket"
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
		for _, b := range c.brokers {
			if b.offerErr == nil {
				brokers = append(brokers, KnownBroker{
					Cluster: c.name, Upstream: c.config().Upstream, ID: b.id, Addr: b.addr,
				})
			}
		}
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

// offerKnown offers the brokers that clients know already. If the cluster has another upstream now,
// their addresses have to be found out again. The caller holds c.mu.
func (c *cluster) offerKnown(all []KnownBroker) {
	isOurs := func(addr string) bool { return slices.Contains(c.config().Upstream, addr) }
	hasSameUpstream := slices.ContainsFunc(all, func(known KnownBroker) bool {
		return known.Cluster == c.name && (isOurs(known.Addr) || slices.ContainsFunc(known.Upstream, isOurs))
	})
	for _, known := range all {
		if known.Cluster != c.name {
			continue
		}
		b := &broker{id: known.ID}
		if hasSameUpstream {
			b.addr = known.Addr
		}
		c.brokers[b.id] = b
		if b.offerErr = c.offerBroker(b); b.offerErr != nil {
			c.log.Error("broker cannot be advertised to clients yet", "broker", b.id, "error", b.offerErr.Error())
		}
	}
}
