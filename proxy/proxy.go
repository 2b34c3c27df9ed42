package proxy

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/net/socket"
	"weir/internal/report/audit"
	"weir/internal/sys/budget"
	"weir/proxy/filter"
	"weir/security"
)

// Proxy is a running proxy.
type Proxy struct {
	audit          *audit.Log
	cfg            Config
	ctx            context.Context
	cancel         context.CancelFunc
	requestMemory  memoryBudgets
	responseMemory memoryBudgets
	fetchBytes     int // see shortenFetch; 0 for no limit
	connections    *connectionBudgets
	meters         *meters
	loopMark       []byte // detects proxy loops, see markRequest

	ports      *portBook
	brokerBook brokerBook

	watching sync.Once   // for watchLifetimes
	draining atomic.Bool // Drain was called
	replaced atomic.Bool // another process has taken over the sockets

	reloadMu sync.Mutex
	clusters []*cluster // guarded by reloadMu

	mu        sync.Mutex
	listeners map[*listener]struct{}
	conns     map[*conn]struct{}
	closed    bool
	stopped   bool // see StopAccepting
	wg        sync.WaitGroup
	accepting sync.WaitGroup // goroutines of acceptConns

	handover pause // see HandOver
}

// listener is one open port.
type listener struct {
	cluster  *cluster
	socket   net.Listener
	brokerID int32 // the broker whose clients connect here; -1 for the bootstrap address
	port     int
}

func (l *listener) addr() string { return l.socket.Addr().String() }

// Start opens the listeners of all clusters. A cluster whose brokers need ports of another cluster
// is not served, and the log says why. To find out, Start asks clusters that have their own ports
// for each broker, and waits up to three seconds for them. A single cluster is not asked: its first
// connection is opened when a client sends a request, or after a second, see refreshBrokers.
func Start(cfg Config) (*Proxy, error) {
	p, err := newProxy(cfg)
	if err != nil {
		return nil, err
	}
	if err := p.openAll(); err != nil {
		p.Close()
		return nil, err
	}
	p.logLimits()
	p.logNotes(p.cfg.Clusters)
	p.watchLifetimes(p.cfg.Clusters)
	return p, nil
}

// newProxy returns a proxy without clusters.
func newProxy(cfg Config) (*Proxy, error) {
	cfg.limits = cmp.Or(cfg.limits, budget.Process().Limits)
	explicit, limits := cfg.Memory, cfg.limits
	cfg, err := cfg.complete()
	if err != nil {
		return nil, err
	}
	p := &Proxy{
		cfg: cfg, loopMark: newLoopMark(), ports: newPortBook(cfg), connections: newConnectionBudgets(limits),
		listeners: map[*listener]struct{}{}, conns: map[*conn]struct{}{}, audit: audit.New(cfg.Logger),
	}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.brokerBook.all = cfg.RememberedBrokers
	p.divideMemory(limits, explicit)
	p.meters = newMeters(func() float64 {
		return float64(p.requestMemory.usedBytes() + p.responseMemory.usedBytes())
	})
	p.meters.addPools(
		slices.Concat(p.requestMemory.pools(), p.responseMemory.pools(),
			[]*budget.Pool{p.connections.memory, budget.Process().Work}),
		[]*budget.Pool{p.connections.clients, p.connections.upstream, p.connections.pipes})
	p.meters.registry.MustRegister(uncheckedCollector(p.collectFilterMetrics))
	return p, nil
}

// openAll opens all clusters, except those that cannot have their ports.
func (p *Proxy) openAll() error {
	p.reloadMu.Lock()
	defer p.reloadMu.Unlock()
	for _, v := range p.cfg.Clusters {
		p.clusters = append(p.clusters, p.newCluster(v))
	}
	for _, err := range p.openClusters(p.clusters) {
		if !errors.As(err, new(*PortProblem)) {
			return err
		}
		p.cfg.Logger.Error(err.Error())
	}
	p.cfg.KnownBrokers = nil // clusters that are added later have others
	return nil
}

// logLimits logs the limits of the process, and what follows from them.
func (p *Proxy) logLimits() {
	l, c := p.cfg.limits, p.connections
	args := []any{"memory", l.DescribeMemory()}
	if l.Files > 0 {
		args = append(args, "open_files", l.Files, "connections", min(c.clients.Size(), c.memory.Size()/(2*socketBytes)))
	}
	p.cfg.Logger.Info("resource limits", append(args, "decoded_request_bytes", min(p.largestDecoded(), p.cfg.MaxRequestBytes))...)
}

// largestDecoded returns the size of the largest request frame that the memory for decoding can hold.
func (p *Proxy) largestDecoded() int {
	return p.requestMemory.frames.Largest() / p.requestMemory.copies
}

// logNotes logs the certificates that cannot be used.
func (p *Proxy) logNotes(clusters []Cluster) {
	for _, v := range clusters {
		all := []*security.TLS{v.TLS, v.UpstreamTLS}
		if v.Standby != nil {
			all = append(all, v.Standby.UpstreamTLS)
		}
		for _, route := range v.Routes {
			all = append(all, route.UpstreamTLS)
		}
		for _, t := range all {
			if t == nil {
				continue
			}
			for _, note := range t.Notes() {
				p.cfg.Logger.Warn(note, "cluster", v.Name)
			}
		}
	}
}

// Reload replaces the proxy's clusters.
//
// A cluster that keeps its name, addresses and mode also keeps its client connections. Its new
// filters apply from the next request on, its new upstream from the next connection on. If no new
// upstream address is an old one, or that of a known broker, the upstream is another cluster. Then
// the client connections end, because they lead to brokers of the old one. They also end if the
// cluster gets other addresses, or another mode, name or Naming. A cluster that is no longer listed
// stops accepting connections, and keeps its open ones until another has its name or address.
//
// If the new configuration is invalid, or a cluster is being switched, Reload changes nothing. If
// the listener of a cluster cannot be opened, Reload returns an error but still applies the changes
// to the other clusters.
func (p *Proxy) Reload(clusters []Cluster) error {
	cfg := p.cfg
	cfg.Clusters = clusters
	cfg, err := cfg.complete()
	if err != nil {
		return err
	}
	p.logNotes(cfg.Clusters)
	p.reloadMu.Lock()
	defer p.reloadMu.Unlock()
	for _, c := range p.clusters {
		if c.switching {
			return fmt.Errorf("cluster %q is being switched", c.name)
		}
	}
	kept := map[string]*cluster{}
	var gone []*filter.Chain
	for _, c := range p.clusters {
		i := slices.IndexFunc(cfg.Clusters, func(v Cluster) bool { return v.Name == c.name })
		if i >= 0 && c.isServed() && cfg.Clusters[i].hasSameAddresses(c.config()) {
			c.reconfigure(&cfg.Clusters[i])
			kept[c.name] = c
			continue
		}
		c.closeListeners()
		gone = append(gone, c.chain.Load())
	}
	p.endReplacedClients(kept, cfg.Clusters)
	p.ports.renew(cfg.Clusters)
	p.clusters = nil
	var added []*cluster
	for _, v := range cfg.Clusters {
		c := kept[v.Name]
		if c == nil {
			c = p.newCluster(v)
			c.chain.Load().SucceedOthers(gone)
			added = append(added, c)
		}
		p.clusters = append(p.clusters, c)
	}
	p.watchLifetimes(cfg.Clusters)
	return errors.Join(p.openClusters(added)...)
}

// endReplacedClients closes the connections of the clusters that are not kept, also of those that an
// earlier reload has removed, if one of next has their name or address. They have outdated filters,
// and broker addresses that another cluster may use now.
func (p *Proxy) endReplacedClients(kept map[string]*cluster, next []Cluster) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for client := range p.conns {
		c := client.cluster
		if kept[c.name] != c && slices.ContainsFunc(next, func(v Cluster) bool {
			return v.Name == c.name || v.Listen == c.config().Listen && !isAnyPort(v.Listen)
		}) {
			client.end()
		}
	}
}

// reconfigure replaces the configuration of a cluster that keeps its addresses.
func (c *cluster) reconfigure(v *Cluster) {
	old := c.cfg.Swap(v)
	next := v.newChain()
	next.Succeed(c.chain.Load())
	c.chain.Store(next)
	sameUpstream := slices.ContainsFunc(v.Upstream, func(addr string) bool {
		return slices.Contains(old.Upstream, addr) || c.hasBrokerAt(addr)
	})
	if !sameUpstream {
		c.forgetUpstream()
	}
	if v.Naming != old.Naming {
		c.endClients()
	}
	c.reconfigureSites(old, v)
	c.needsClients.Store(false) // it may have credentials now
	signal(c.doubted)
}

// Addr returns the bootstrap address of the first cluster that is served, or "" if there is none.
func (p *Proxy) Addr() string {
	p.reloadMu.Lock()
	defer p.reloadMu.Unlock()
	for _, c := range p.clusters {
		if c.isServed() {
			return c.bootstrap.addr()
		}
	}
	return ""
}

// Ready returns one line that lists the listeners and their upstream clusters.
func (p *Proxy) Ready() string {
	p.reloadMu.Lock()
	defer p.reloadMu.Unlock()
	var parts []string
	for _, c := range p.clusters {
		if !c.isServed() {
			continue
		}
		name := "proxy"
		if c.name != "" {
			name += " " + c.name
		}
		upstream := strings.Join(c.config().Upstream, ",")
		parts = append(parts, fmt.Sprintf("%s on %s for %s", name, c.bootstrap.addr(), upstream))
	}
	return strings.Join(parts, "; ")
}

// listen opens a port for a cluster and starts accepting connections on it. Connections to the port
// belong to broker id, or to the bootstrap address if id is -1.
func (p *Proxy) listen(c *cluster, addr string, id int32) (*listener, error) {
	if err := p.handover.await(p.ctx); err != nil {
		return nil, err
	}
	nl, err := socket.ListenJoined(p.cfg.Listen, addr)
	if err != nil {
		return nil, err
	}
	l := &listener{cluster: c, socket: nl, brokerID: id}
	if a, ok := nl.Addr().(*net.TCPAddr); ok {
		l.port = a.Port
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || p.stopped {
		nl.Close()
		return nil, errClosing
	}
	p.listeners[l] = struct{}{}
	p.wg.Add(1)
	p.accepting.Add(1)
	go p.acceptConns(l)
	return l, nil
}

// acceptConns accepts connections until the listener is closed.
func (p *Proxy) acceptConns(l *listener) {
	defer p.wg.Done()
	defer p.accepting.Done()
	defer func() {
		p.mu.Lock()
		delete(p.listeners, l)
		p.mu.Unlock()
	}()
	pause := time.Duration(0)
	for {
		nc, err := l.socket.Accept()
		if err != nil {
			if errors.Is(err, net.ErrClosed) || p.ctx.Err() != nil {
				return
			}
			// The usual cause is too many open files. Wait until other connections have
			// ended.
			l.cluster.warnLimited("accept", "accepting a connection failed",
				"listener", l.addr(), "error", err.Error())
			pause = min(max(2*pause, 5*time.Millisecond), time.Second)
			select {
			case <-time.After(pause):
			case <-p.ctx.Done():
			}
			continue
		}
		pause = 0
		p.serveConn(l, nc)
	}
}

// serveConn starts to serve a new connection.
func (p *Proxy) serveConn(l *listener, nc net.Conn) {
	if files := l.cluster.config().TLS; files != nil {
		server, err := files.Server()
		if err != nil {
			nc.Close()
			return
		}
		nc = tls.Server(nc, server)
	}
	release, err := p.connections.admit(nc)
	if err != nil {
		l.cluster.warnLimited("admit", "client rejected", "client", nc.RemoteAddr().String(), "reason", err.Error())
		nc.Close()
		return
	}
	c := newConn(l, nc)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		release()
		nc.Close()
		return
	}
	// The upstream may have been replaced since newConn. forgetUpstream could not end this
	// connection then, because it was not in p.conns yet.
	c.view.generation = l.cluster.generation.Load()
	p.conns[c] = struct{}{}
	p.wg.Add(1)
	open := p.meters.open.WithLabelValues(l.cluster.name)
	open.Inc()
	p.meters.opened.WithLabelValues(l.cluster.name).Inc()
	go func() {
		defer p.wg.Done()
		c.serve()
		release()
		open.Dec()
		p.mu.Lock()
		delete(p.conns, c)
		p.mu.Unlock()
	}()
}

// endsAtOwnListener reports whether an upstream connection ends at a listener of this proxy.
func (p *Proxy) endsAtOwnListener(nc net.Conn) bool {
	remote, remoteOK := nc.RemoteAddr().(*net.TCPAddr)
	local, localOK := nc.LocalAddr().(*net.TCPAddr)
	if !remoteOK || !localOK {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for l := range p.listeners {
		a, ok := l.socket.Addr().(*net.TCPAddr)
		if !ok || a.Port != remote.Port {
			continue
		}
		if a.IP.Equal(remote.IP) || a.IP.IsUnspecified() && local.IP.Equal(remote.IP) {
			return true
		}
	}
	return false
}

// Close closes all listeners and connections, and waits until their goroutines have ended.
func (p *Proxy) Close() error {
	p.mu.Lock()
	p.closed = true
	p.cancel()
	for l := range p.listeners {
		l.socket.Close()
	}
	conns := make([]*conn, 0, len(p.conns))
	for c := range p.conns {
		conns = append(conns, c)
	}
	p.mu.Unlock()
	for _, c := range conns {
		c.end()
	}
	p.wg.Wait()
	p.audit.Close()
	return nil
}
