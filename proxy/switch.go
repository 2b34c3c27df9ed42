package proxy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"weir/internal/net/handshake"
)

// Switching moves the clients of a cluster to its Standby. The steps are up to the caller:
// HoldClients, then whatever the other cluster needs before it may get records, then Finish. Cancel
// ends the switch at any time before that, and clients go on where they were.
//
// A Switching is not safe for concurrent use.
type Switching struct {
	cluster *cluster
	from    *Cluster
	to      Cluster  // the configuration after the switch
	ownFrom *Cluster // from and to, with the login of the proxy itself
	ownTo   *Cluster
	ended   bool
}

// BeginSwitch begins to move the clients of a cluster to its Standby. It returns an error if no
// broker there answers. Clients notice nothing until HoldClients.
//
// Until the switch ends, Reload returns an error. The caller must end it with Finish or Cancel.
func (p *Proxy) BeginSwitch(ctx context.Context, name string) (*Switching, error) {
	s, err := p.reserveSwitch(name)
	if err != nil {
		return nil, err
	}
	if err := s.check(ctx); err != nil {
		s.Cancel()
		return nil, err
	}
	return s, nil
}

// reserveSwitch finds the cluster, and keeps others from changing its configuration.
func (p *Proxy) reserveSwitch(name string) (*Switching, error) {
	p.reloadMu.Lock()
	defer p.reloadMu.Unlock()
	i := slices.IndexFunc(p.clusters, func(c *cluster) bool { return c.name == name })
	switch {
	case i < 0:
		return nil, fmt.Errorf("no cluster has the name %q", name)
	case p.clusters[i].switching:
		return nil, fmt.Errorf("cluster %q is already being switched", name)
	case p.clusters[i].config().Standby == nil:
		return nil, fmt.Errorf("cluster %q has no standby", name)
	}
	c := p.clusters[i]
	c.switching = true
	s := &Switching{cluster: c, from: c.config(), to: c.config().Switched()}
	s.ownFrom = s.from.withOwnLogin()
	s.ownTo = s.to.withOwnLogin()
	return s, nil
}

// HeldClients returns the Switching of a cluster that was started with Held. Its clients go on
// after Cancel. The result is nil if there is no such cluster. HeldClients must be called once.
func (p *Proxy) HeldClients(name string) *Switching {
	p.reloadMu.Lock()
	defer p.reloadMu.Unlock()
	for _, c := range p.clusters {
		if now := *c.config(); c.name == name && now.Held {
			now.Held = false
			return &Switching{cluster: c, from: &now, to: now.Switched(), ownFrom: now.withOwnLogin()}
		}
	}
	return nil
}

// withOwnLogin returns the configuration for connections that serve no client.
func (v Cluster) withOwnLogin() *Cluster {
	if v.SwitchMechanism != nil {
		v.UpstreamSASL = nil
		v.UpstreamMechanism = v.SwitchMechanism
	}
	return &v
}

// Upstream returns the addresses of the cluster that clients are moved to.
func (s *Switching) Upstream() []string { return s.to.Upstream }

// Dial connects to a broker of the cluster that clients are moved to, as the proxy does for
// clients: through Via, with TLS, and logged in.
func (s *Switching) Dial(ctx context.Context, _, addr string) (net.Conn, error) {
	return s.cluster.dialWith(ctx, s.ownTo, addr)
}

// Present returns the addresses of the cluster that clients are moved from.
func (s *Switching) Present() []string { return s.from.Upstream }

// DialPresent is Dial for the cluster that clients are moved from.
func (s *Switching) DialPresent(ctx context.Context, _, addr string) (net.Conn, error) {
	return s.cluster.dialWith(ctx, s.ownFrom, addr)
}

// check returns an error if no broker of the other cluster answers.
func (s *Switching) check(ctx context.Context) error {
	var errs []error
	for _, addr := range s.to.Upstream {
		err := s.checkBroker(ctx, addr)
		if err == nil {
			return nil
		}
		errs = append(errs, err)
	}
	return fmt.Errorf("the standby of cluster %q does not respond: %w", s.cluster.name, errors.Join(errs...))
}

func (s *Switching) checkBroker(ctx context.Context, addr string) error {
	ctx, cancel := handshake.WithTimeout(ctx, s.cluster.proxy.cfg.DialTimeout)
	defer cancel()
	broker, err := s.cluster.dialWith(ctx, s.ownTo, addr)
	if err != nil {
		return err
	}
	defer broker.Close()
	defer context.AfterFunc(ctx, func() { broker.Close() })()
	versions, err := s.cluster.proxy.greet(broker)
	if err == nil && s.ownTo.upstreamLogin() == nil {
		return nil // brokers may refuse everything else
	}
	if err == nil {
		_, err = askBrokers(broker, versions)
	}
	if err != nil && ctx.Err() != nil {
		err = ctx.Err() // the broker has not answered in time
	}
	if err != nil {
		return fmt.Errorf("%s: %w", addr, err)
	}
	return nil
}

// drainTime is how long clients get the responses to requests that they have sent before a switch.
var drainTime = 2 * time.Second

// HoldClients stops sending requests to the upstream. It waits a moment for responses, and then
// ends the connections of clients. They connect again, and wait for Finish or Cancel.
//
// When HoldClients returns, no client gets another response from the upstream. So each record that
// the upstream has acknowledged was written before that.
func (s *Switching) HoldClients() {
	c := s.cluster
	c.pause.begin()
	c.mu.Lock()
	c.generation.Add(1) // of connections that begin now
	c.mu.Unlock()
	c.finishClients(drainTime)
	c.forgetBrokers()
}

// Finish lets the clients go on in the other cluster.
func (s *Switching) Finish() {
	if !s.ended {
		s.cluster.log.Info("switched clients to the other cluster", "from", s.from.Upstream, "to", s.to.Upstream)
	}
	s.end(&s.to)
}

// Cancel lets the clients go on in the cluster where they were. After Finish it does nothing.
func (s *Switching) Cancel() { s.end(s.from) }

func (s *Switching) end(config *Cluster) {
	if s.ended {
		return
	}
	s.ended = true
	c := s.cluster
	c.proxy.reloadMu.Lock()
	defer c.proxy.reloadMu.Unlock()
	c.cfg.Store(config)
	c.switching = false
	c.pause.end()
}

// pause lets connections to brokers wait while a cluster is being switched.
type pause struct {
	mu   sync.Mutex
	over chan struct{} // closed at the end of the pause; nil if there is none
}

func (p *pause) begin() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.over == nil {
		p.over = make(chan struct{})
	}
}

// end reports whether there was a pause.
func (p *pause) end() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.over == nil {
		return false
	}
	close(p.over)
	p.over = nil
	return true
}

func (p *pause) isActive() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.over != nil
}

// await waits for the end of the pause.
func (p *pause) await(ctx context.Context) error {
	p.mu.Lock()
	over := p.over
	p.mu.Unlock()
	if over == nil {
		return nil
	}
	select {
	case <-over:
		return nil
	case <-ctx.Done():
		return errClosing
	}
}

// finishClients ends all client connections, after the responses to the requests that were read. It
// waits for them no longer than limit.
func (c *cluster) finishClients(limit time.Duration) {
	var clients []*conn
	c.proxy.mu.Lock()
	for client := range c.proxy.conns {
		if client.cluster == c {
			clients = append(clients, client)
		}
	}
	c.proxy.mu.Unlock()
	for _, client := range clients {
		client.finish()
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	for _, client := range clients {
		select {
		case <-client.ctx.Done():
		case <-ctx.Done():
		}
		client.end()
	}
}
