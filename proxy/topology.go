package proxy

import (
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"
)

// topology is what the proxy knows of an upstream cluster's brokers. Only this file changes it. It has four sources:
//
//   - the responses that pass through the proxy
//   - the proxy's own requests, periodically and after a failed connection (find_brokers.go)
//   - requests on a client's connection, if only clients can authenticate (verify_broker.go)
//   - the process that this one replaces, or its state (handover.go, broker_book.go)
//
// Invariants:
//
//  1. An address that clients may hold is served before its broker's address is known. Such a connection goes
//     to a bootstrap server, and ends as soon as that turns out to be another broker.
//  2. A broker keeps its listener until the cluster is closed, because clients return to it.
//  3. An address that came through a connection to a replaced upstream is never learned.
//
// cluster.mu guards the fields that are not atomic.
type topology struct {
	brokers map[int32]*broker
	// fallbacks are the brokers' addresses in an earlier run. They may have passed to another cluster since, so
	// they are tried only while no broker is known and no bootstrap server responds.
	fallbacks  []string
	generation atomic.Int32 // how often the upstream was replaced; changed with cluster.mu held

	listed  chan struct{} // closed when the brokers are known
	changed chan struct{} // has a value if an address has changed since it was stored
	doubted chan struct{} // has a value if a connection has failed since the last refresh

	// needsClients is set while the brokers reject the proxy's own requests for lack of credentials.
	needsClients atomic.Bool
	askedAt      atomic.Int64  // when a client's connection last listed the brokers for the proxy, in Unix nanoseconds
	nextUpstream atomic.Uint32 // index of the upstream address to try first
}

func newTopology() topology {
	return topology{
		brokers: map[int32]*broker{},
		listed:  make(chan struct{}), changed: make(chan struct{}, 1), doubted: make(chan struct{}, 1),
	}
}

// maxBrokers bounds the brokers of a cluster. Each broker takes a port, and a response from
// upstream can name any number of brokers.
const maxBrokers = 1024

// broker is one broker of the upstream cluster.
type broker struct {
	id       int32
	addr     string    // its address upstream
	listener *listener // its listener; the bootstrap listener in the modes with one port
	soughtAt time.Time // see mayHaveMoved
	offerErr error     // why the broker cannot be offered to clients
}

// learnBroker records the upstream address of a broker. If the broker is new, learnBroker opens its
// port. generation is that of the view whose connection the address came through: an address of a
// cluster that was replaced in the meantime is refused.
func (c *cluster) learnBroker(generation, id int32, upstream address) (*broker, error) {
	if id < 0 || !upstream.isValid() {
		return nil, fmt.Errorf("broker %d has an invalid address: host %q, port %d",
			id, upstream.host, upstream.port)
	}
	addr := upstream.String()
	c.mu.Lock()
	defer c.mu.Unlock()
	b := c.brokers[id]
	if b != nil && b.addr == addr && b.offerErr == nil {
		return b, nil
	}
	if c.closed || generation != c.generation.Load() {
		return nil, errClosing
	}
	if b == nil {
		if len(c.brokers) >= maxBrokers {
			return nil, fmt.Errorf("the cluster has more than %d brokers", maxBrokers)
		}
		b = &broker{id: id}
		c.brokers[id] = b
	} else if b.addr != addr && b.addr != "" && b.offerErr == nil {
		c.log.Info("upstream broker has a new address", "broker", id, "from", b.addr, "to", addr)
	}
	b.addr, c.fallbacks = addr, nil
	signal(c.changed)
	if b.listener == nil {
		b.offerErr = c.offerBroker(b)
	}
	return b, b.offerErr
}

// offerBroker gives a new broker a listener: the bootstrap listener, or a port of its own. The
// caller holds c.mu.
func (c *cluster) offerBroker(b *broker) error {
	if !c.config().hasBrokerPorts() {
		b.listener = c.bootstrap
		c.log.Info("new upstream broker", "broker", b.id, "upstream", b.addr)
		return nil
	}
	var err error
	b.listener, err = c.listenForBroker(b.id)
	if err == nil {
		c.log.Info("new upstream broker", "broker", b.id, "upstream", b.addr, "at",
			b.listener.addr())
		if detour := c.proxy.ports.explainDetour(c.name, c.config().BasePort, b.id); detour != nil {
			c.log.Warn(detour.Error())
		}
	}
	return err
}

// offeredBroker returns a broker that is offered to clients, or nil.
func (c *cluster) offeredBroker(id int32) *broker {
	c.mu.Lock()
	defer c.mu.Unlock()
	if b := c.brokers[id]; b != nil && b.offerErr == nil {
		return b
	}
	return nil
}

// signal gives a channel with a buffer of one a value, unless it has one.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// restoreBroker offers a broker that clients know from an earlier process. addr may be empty. The caller holds c.mu.
func (c *cluster) restoreBroker(id int32, addr string) {
	if c.brokers[id] != nil || len(c.brokers) >= maxBrokers {
		return
	}
	b := &broker{id: id, addr: addr}
	c.brokers[id] = b
	if b.offerErr = c.offerBroker(b); b.offerErr != nil {
		c.log.Error("broker cannot be advertised to clients yet", "broker", b.id, "error", b.offerErr.Error())
	}
}

// knownBrokers returns the brokers that are offered to clients, by id. The caller holds c.mu.
func (c *cluster) knownBrokers() (all []KnownBroker) {
	for _, id := range slices.Sorted(maps.Keys(c.brokers)) {
		if b := c.brokers[id]; b.offerErr == nil {
			all = append(all, KnownBroker{Cluster: c.name, Upstream: c.config().Upstream, ID: id, Addr: b.addr})
		}
	}
	return all
}

// brokerAddr returns a broker's upstream address, or "" if it is unknown.
func (c *cluster) brokerAddr(id int32) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if b := c.brokers[id]; b != nil {
		return b.addr
	}
	return ""
}

// bootstrapAddrs returns the addresses at which any broker may respond. Those that have failed come last.
func (c *cluster) bootstrapAddrs() []string {
	configured := c.config().Upstream
	first := int(c.nextUpstream.Add(1)-1) % len(configured)
	addrs := slices.Concat(configured[first:], configured[:first])
	c.mu.Lock()
	for _, b := range c.brokers { // while the configured brokers are down, another may be up
		if b.addr != "" && !slices.Contains(addrs, b.addr) {
			addrs = append(addrs, b.addr)
		}
	}
	for _, addr := range c.fallbacks {
		if !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	c.mu.Unlock()
	return c.probes.failedLast(addrs)
}

// mayHaveMoved reports whether a connection for an unreachable broker should go to another one, to look up
// its address there. That is needed if only clients can ask. It is rare, because to the client the broker
// then seems to be up.
func (c *cluster) mayHaveMoved(id int32) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	b, now := c.brokers[id], c.proxy.cfg.Now()
	if b == nil || !c.needsClients.Load() || now.Sub(b.soughtAt) < c.proxy.cfg.refreshEvery {
		return false
	}
	b.soughtAt = now
	return true
}

// leadsToWrongBroker reports whether a connection for broker id is known to lead to another broker.
func (c *cluster) leadsToWrongBroker(id int32, upstream *upstreamConn) bool {
	if !upstream.isGuess {
		return false
	}
	addr := c.brokerAddr(id)
	return addr != "" && addr != upstream.addr
}

// hasBrokerAt reports whether a known broker has this address upstream.
func (c *cluster) hasBrokerAt(addr string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, b := range c.brokers {
		if b.addr == addr {
			return true
		}
	}
	return false
}

// forgetBrokers forgets what the proxy has learned about the upstream.
func (c *cluster) forgetBrokers() {
	c.mu.Lock()
	for _, b := range c.brokers {
		b.addr = ""
	}
	c.fallbacks = nil
	c.mu.Unlock()
	c.needsClients.Store(false)
	c.metadata.reset()
	signal(c.changed)
	signal(c.doubted)
}
