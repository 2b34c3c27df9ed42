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

	"weir/internal/text/repeats"
	"weir/protocol"
	"weir/proxy/filter"
)

// cluster is a virtual cluster: an upstream cluster, the addresses at which the proxy offers it,
// and the filters between them.
type cluster struct {
	proxy     *Proxy
	name      string
	log       *slog.Logger
	meters    *clusterMeters
	cfg       atomic.Pointer[Cluster]
	chain     atomic.Pointer[filter.Chain]
	metadata  *metadataCache // used if all brokers share one address
	probes    probes
	pause     pause
	switching bool // guarded by proxy.reloadMu

	mu        sync.Mutex
	bootstrap *listener
	topology
	sites                         *sites // nil if all topics live in one cluster
	warned                        repeats.Filter
	closed                        bool
	warnedOfPorts, listedForReady sync.Once
	warnedOfRepeats               sync.Once
	unserved                      error // why bootstrap is nil

	removed context.Context // ends when closeListeners is called
	remove  context.CancelFunc
}

// config returns the current configuration.
func (c *cluster) config() *Cluster { return c.cfg.Load() }

// brokerByServerName returns the broker that a client selected by the server name in its TLS hello,
// or -1 for the bootstrap address. The broker may be unknown: another proxy can have advertised it.
func (c *cluster) brokerByServerName(server string) (int32, error) {
	bootstrap, _, _ := splitAdvertised(c.config().Advertise)
	if server == "" || strings.EqualFold(server, bootstrap) {
		return -1, nil
	}
	if id, ok := c.config().brokerOfName(server); ok {
		return id, nil
	}
	return -1, fmt.Errorf("%w: TLS server name %q is neither the bootstrap host nor the name of a broker",
		protocol.ErrMalformed, server)
}

// dialBroker connects to a broker, or to any broker if id is -1. While the cluster is being
// switched, it waits.
func (c *cluster) dialBroker(ctx context.Context, id int32) (*upstreamConn, error) {
	if err := c.pause.await(ctx); err != nil {
		return nil, err
	}
	var failure error
	known := c.brokerAddr(id)
	if known != "" {
		upstream, err := c.dialAny(ctx, c.config(), []string{known})
		if failure = err; err == nil || !c.mayHaveMoved(id) {
			return upstream, err
		}
	}
	others := slices.DeleteFunc(c.bootstrapAddrs(), func(addr string) bool { return addr == known })
	if len(others) == 0 {
		return nil, failure
	}
	upstream, err := c.dialAny(ctx, c.config(), others)
	if err != nil {
		return nil, errors.Join(failure, err)
	}
	upstream.isGuess = id >= 0
	return upstream, nil
}

// dialAny connects to the first address that accepts the connection.
func (c *cluster) dialAny(ctx context.Context, config *Cluster, addrs []string) (*upstreamConn, error) {
	var errs []error
	for _, addr := range addrs {
		upstream, err := c.dialWith(ctx, config, addr)
		if err == nil {
			return upstream, nil
		}
		errs = append(errs, err)
		if ctx.Err() != nil {
			break
		}
		signal(c.doubted)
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

// forgetUpstream forgets the brokers' addresses, after the upstream was replaced by another
// cluster, and ends all client connections.
func (c *cluster) forgetUpstream() {
	c.mu.Lock()
	c.generation.Add(1)
	c.mu.Unlock()
	c.forgetBrokers()
	c.endClients()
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
