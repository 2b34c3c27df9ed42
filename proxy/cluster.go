package proxy

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/repeats"
	"weir/protocol"
	"weir/proxy/filter"
)

// maxBrokers bounds the brokers of a cluster. Each broker takes a port, and a response from
// upstream can name any number of brokers.
const maxBrokers = 1024

// cluster is a virtual cluster: an upstream cluster, the addresses at which the proxy offers it,
// and the filters between them.
type cluster struct {
	proxy        *Proxy
	name         string
	log          *slog.Logger
	meters       *clusterMeters
	cfg          atomic.Pointer[Cluster]
	chain        atomic.Pointer[filter.Chain]
	nextUpstream atomic.Uint32  // index of the upstream address to try first
	metadata     *metadataCache // used if all brokers share one address
	reachability reachability
	pause        pause
	switching    bool // guarded by proxy.reloadMu

	mu        sync.Mutex
	bootstrap *listener
	brokers   map[int32]*broker
	sites     *sites // nil if all topics live in one cluster
	// How often the upstream was replaced; changed with mu held.
	generation atomic.Int32
	warned     repeats.Filter
	closed     bool
	unserved   error // why bootstrap is nil

	listed  chan struct{}   // closed when the brokers are known
	removed context.Context // ends when closeListeners is called
	remove  context.CancelFunc
}

// broker is one broker of the upstream cluster.
type broker struct {
	id       int32
	addr     string    // its address upstream
	listener *listener // its listener; the bootstrap listener in the modes with one port
	offerErr error     // why the broker cannot be offered to clients
}

// config returns the current configuration.
func (c *cluster) config() *Cluster { return c.cfg.Load() }

// brokerByServerName returns the broker that a client selected by the server name in its TLS hello,
// or -1 for the bootstrap address.
func (c *cluster) brokerByServerName(server string) (int32, error) {
	bootstrap, _, _ := splitAdvertised(c.config().Advertise)
	if server == "" || strings.EqualFold(server, bootstrap) {
		return -1, nil
	}
	if id, ok := c.config().brokerOfName(server); ok && c.offeredBroker(id) != nil {
		return id, nil
	}
	return -1, fmt.Errorf("%w: TLS server name %q matches no known broker",
		protocol.ErrMalformed, server)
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
	} else if b.addr != addr && b.offerErr == nil {
		c.log.Info("upstream broker has a new address", "broker", id, "from", b.addr, "to", addr)
	}
	b.addr = addr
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

// upstreamAddrs returns the addresses to try for a broker id, or for the bootstrap address if id is
// -1.
func (c *cluster) upstreamAddrs(id int32) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	configured := c.config().Upstream
	if id >= 0 {
		switch b := c.brokers[id]; {
		case b == nil || b.offerErr != nil:
			return nil
		case b.addr == "": // any broker can tell the client where this one is
			return configured
		default:
			return []string{b.addr}
		}
	}
	first := int(c.nextUpstream.Add(1)-1) % len(configured)
	addrs := slices.Concat(configured[first:], configured[:first])
	for _, b := range c.brokers { // while the configured brokers are down, another may be up
		if b.addr != "" && !slices.Contains(addrs, b.addr) {
			addrs = append(addrs, b.addr)
		}
	}
	return addrs
}

// hasOtherAddr reports whether broker id is known to have another address, or has none yet.
func (c *cluster) hasOtherAddr(id int32, addr string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	b := c.brokers[id]
	return b != nil && b.addr != addr
}

// leadsToWrongBroker reports whether a connection for broker id leads to another broker. After the
// upstream was replaced, a connection may go to any broker until a response has the right address.
func (c *cluster) leadsToWrongBroker(id int32, upstream *upstreamConn) bool {
	if upstream.guessedAddr == "" {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	b := c.brokers[id]
	return b != nil && b.addr != "" && b.addr != upstream.guessedAddr
}

// dialBroker connects to a broker, or to any broker if id is -1. While the cluster is being
// switched, it waits.
func (c *cluster) dialBroker(ctx context.Context, id int32) (*upstreamConn, error) {
	if err := c.pause.await(ctx); err != nil {
		return nil, err
	}
	return c.dialNow(ctx, id)
}

// dialNow is dialBroker without the wait.
func (c *cluster) dialNow(ctx context.Context, id int32) (*upstreamConn, error) {
	addrs := c.upstreamAddrs(id)
	if len(addrs) == 0 {
		return nil, fmt.Errorf("broker %d is unknown", id)
	}
	var errs []error
	for _, addr := range addrs {
		upstream, err := c.dialAddr(ctx, addr)
		if err == nil {
			if id >= 0 && c.hasOtherAddr(id, addr) {
				upstream.guessedAddr = addr
			}
			return upstream, nil
		}
		errs = append(errs, err)
		if ctx.Err() != nil {
			break
		}
	}
	return nil, errors.Join(errs...)
}

// warnLimited logs a warning at most every ten seconds for each key.
func (c *cluster) warnLimited(key, text string, args ...any) {
	c.logLimited(slog.LevelWarn, key, text, args...)
}

// logLimited is warnLimited for any level.
func (c *cluster) logLimited(level slog.Level, key, text string, args ...any) {
	if c.warned.IsNew(c.proxy.cfg.Now(), 10*time.Second, key) {
		c.log.Log(context.Background(), level, text, args...)
	}
}

// closeListeners stops accepting connections. Open connections continue.
func (c *cluster) closeListeners() {
	c.remove()
	c.mu.Lock()
	c.closed = true
	if c.sites != nil {
		c.sites.stop()
	}
	all := []*listener{c.bootstrap}
	for _, b := range c.brokers {
		all = append(all, b.listener)
	}
	c.mu.Unlock()
	for _, l := range all {
		if l != nil {
			l.socket.Close()
		}
	}
	c.proxy.meters.forgetCluster(c.name)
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

// forgetUpstream forgets the brokers' addresses, after the upstream was replaced by another
// cluster, and ends all client connections.
func (c *cluster) forgetUpstream() {
	c.mu.Lock()
	c.generation.Add(1)
	c.mu.Unlock()
	c.forgetBrokers()
	c.endClients()
}

// forgetBrokers forgets what the proxy has learned from responses of the upstream.
func (c *cluster) forgetBrokers() {
	c.mu.Lock()
	for _, b := range c.brokers {
		b.addr = ""
	}
	c.mu.Unlock()
	c.metadata.reset()
}

// endClients ends all client connections.
func (c *cluster) endClients() {
	c.proxy.mu.Lock()
	defer c.proxy.mu.Unlock()
	for client := range c.proxy.conns {
		if client.cluster == c {
			client.end()
		}
	}
}
