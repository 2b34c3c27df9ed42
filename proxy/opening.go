package proxy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"weir/internal/net/handshake"
	"weir/internal/net/socket"
)

const (
	// listLimit is how long a start waits for clusters to list their brokers.
	listLimit = 3 * time.Second
	// maxAwaitPause is the time between two attempts to get the brokers of a cluster for which
	// another one waits.
	maxAwaitPause = 10 * time.Second
	// maxPortTries bounds the search for a port that no other cluster has had.
	maxPortTries = 10
)

// newCluster returns a cluster without a listener.
func (p *Proxy) newCluster(v Cluster) *cluster {
	c := &cluster{
		proxy: p, name: v.Name, log: p.cfg.Logger,
		meters:   &clusterMeters{meters: p.meters, cluster: v.Name},
		metadata: newMetadataCache(),
		topology: newTopology(),
	}
	c.removed, c.remove = context.WithCancel(p.ctx)
	if v.Name != "" {
		c.log = c.log.With("cluster", v.Name)
	}
	c.cfg.Store(&v)
	c.chain.Store(v.newChain())
	if v.Held {
		c.switching = true
		c.pause.begin()
	}
	return c
}

// openClusters opens the bootstrap listeners of new clusters. It first finds out whether clusters
// need the same ports: clusters that cannot have all their ports stay closed. The caller holds
// p.reloadMu.
func (p *Proxy) openClusters(all []*cluster) (errs []error) {
	var contested []*cluster
	for _, c := range all {
		if p.ports.needsBrokers(c.name) {
			contested = append(contested, c)
		} else if err := p.openCluster(c); err != nil {
			errs = append(errs, err)
		}
	}
	listBrokers(p.ctx, contested)
	for _, c := range contested {
		if err := p.openCluster(c); err != nil {
			errs = append(errs, err)
		}
	}
	return errs
}

// listBrokers asks clusters for their brokers. The brokers of a cluster that does not answer in
// time stay unknown.
func listBrokers(ctx context.Context, all []*cluster) {
	ctx, cancel := handshake.WithTimeout(ctx, listLimit)
	defer cancel()
	var asked sync.WaitGroup
	for _, c := range all {
		asked.Go(func() {
			if _, err := c.listBrokers(ctx); err != nil {
				c.log.Debug("the brokers have not been discovered yet", "error", err.Error())
			}
		})
	}
	asked.Wait()
}

// openCluster opens the bootstrap listener of a cluster. If the cluster has to wait for the brokers
// of another one, openCluster returns a PortProblem, and opens the listener later.
func (p *Proxy) openCluster(c *cluster) error {
	earlier, problem := p.ports.admit(c.name, c.isFreePort)
	c.mu.Lock() // a client may connect before listen returns
	defer c.mu.Unlock()
	if problem != nil {
		c.unserved = problem
		if !problem.Refused {
			p.wg.Go(func() { p.openLater(c, earlier) })
		}
		return problem
	}
	v := c.config()
	var err error
	c.bootstrap, err = p.listen(c, v.Listen, -1)
	if err != nil {
		c.unserved = fmt.Errorf("cluster %q: %w", v.Name, err)
		return c.unserved
	}
	c.unserved = nil
	c.sites = c.openSites(v)
	c.offerKnown(p.cfg.KnownBrokers)
	c.offerRemembered()
	p.wg.Go(c.refreshBrokers)
	return nil
}

// isServed reports whether clients can connect to the cluster.
func (c *cluster) isServed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bootstrap != nil
}

// whyUnserved returns why clients cannot connect to the cluster, or nil.
func (c *cluster) whyUnserved() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.unserved
}

// waitsForOther reports whether err says that a cluster will be served later.
func waitsForOther(err error) bool {
	problem, ok := errors.AsType[*PortProblem](err)
	return ok && !problem.Refused
}

// openLater opens the listener of a cluster when the brokers of an earlier one are known.
func (p *Proxy) openLater(c *cluster, earlier string) {
	p.reloadMu.Lock()
	i := slices.IndexFunc(p.clusters, func(c *cluster) bool { return c.name == earlier })
	p.reloadMu.Unlock()
	if i < 0 {
		return // Reload has replaced all clusters that are not served
	}
	if !p.clusters[i].awaitBrokers(c.removed) {
		return
	}
	listBrokers(c.removed, []*cluster{c})
	p.reloadMu.Lock()
	defer p.reloadMu.Unlock()
	if c.removed.Err() != nil {
		return
	}
	err := p.openCluster(c)
	switch {
	case err == nil:
		c.log.Info("now serving the cluster", "at", c.bootstrap.addr())
	case !waitsForOther(err):
		c.log.Error(err.Error())
	}
}

// awaitBrokers waits until the brokers of the cluster are known. It asks for them, but only clients
// may be able to log in to the brokers. It returns false if ctx ends first.
func (c *cluster) awaitBrokers(ctx context.Context) bool {
	for pause := firstFindPause; ; pause = min(2*pause, maxAwaitPause) {
		select {
		case <-c.listed:
			return true
		case <-ctx.Done():
			return false
		case <-time.After(pause):
			listBrokers(ctx, []*cluster{c})
		}
	}
}

// isFreePort reports whether a broker of the cluster could be offered at a port.
func (c *cluster) isFreePort(port int) bool {
	host, _, err := net.SplitHostPort(c.config().Listen)
	if err != nil {
		return false
	}
	l, err := socket.ListenJoined(c.proxy.cfg.Listen, net.JoinHostPort(host, strconv.Itoa(port)))
	if err != nil {
		return false
	}
	l.Close()
	return true
}

// listenForBroker opens the port of a broker.
func (c *cluster) listenForBroker(id int32) (*listener, error) {
	host, _, err := net.SplitHostPort(c.config().Listen)
	if err != nil {
		return nil, err
	}
	port, err := c.proxy.ports.reservePort(c.name, id)
	if err != nil {
		return nil, err
	}
	l, err := c.proxy.listen(c, net.JoinHostPort(host, strconv.Itoa(port)), id)
	if c.config().BasePort >= 0 {
		return l, err
	}
	for range maxPortTries { // any port that no other cluster has had
		if err == nil && c.proxy.ports.notePort(c.name, id, l.port) {
			return l, nil
		}
		if err == nil {
			l.socket.Close()
		}
		l, err = c.proxy.listen(c, net.JoinHostPort(host, "0"), id)
	}
	return l, err
}
