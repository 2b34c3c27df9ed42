package resolve

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"time"
)

const (
	firstWait     = time.Second            // for a name's first lookup; no less than rpc.Calls.WhoIs would wait
	laterWait     = 200 * time.Millisecond // leaves time to connect within the timeouts of failure detection
	lookupTimeout = time.Minute            // the system's resolver normally gives up earlier
	maxNames      = 4096                   // beyond this, all are forgotten
)

// Lookup is like net.Resolver.LookupIPAddr.
type Lookup = func(ctx context.Context, host string) ([]net.IPAddr, error)

// Cache has the latest DNS response for each name. It is safe for concurrent use.
type Cache struct {
	ctx    context.Context
	lookup Lookup
	log    *slog.Logger

	mu    sync.Mutex
	names map[string]*name
}

type name struct {
	ips       []net.IPAddr
	err       error
	isKnown   bool          // ips and err are a response
	isLogged  bool          // as silent, and no response has been prompt since
	done      chan struct{} // of the lookup in progress, or nil
	waitUntil time.Time     // for that lookup
}

// New returns a Cache whose lookups end with ctx.
func New(ctx context.Context, lookup Lookup, log *slog.Logger) *Cache {
	return &Cache{ctx: ctx, lookup: lookup, log: log, names: map[string]*name{}}
}

type (
	cacheKey struct{}
	waitKey  struct{}
)

// NewContext returns a context that carries a node's Cache, which may be nil.
func NewContext(ctx context.Context, c *Cache) context.Context {
	return context.WithValue(ctx, cacheKey{}, c)
}

// FromContext returns the Cache of NewContext, or nil.
func FromContext(ctx context.Context) *Cache {
	c, _ := ctx.Value(cacheKey{}).(*Cache)
	return c
}

// WithFullWait returns a context under which callers wait until a lookup ends. It is for decisions that are not
// repeated.
func WithFullWait(ctx context.Context) context.Context {
	return context.WithValue(ctx, waitKey{}, true)
}

// Lookup returns the addresses of a host, which the caller must not change.
func (c *Cache) Lookup(ctx context.Context, host string) ([]net.IPAddr, error) {
	if !isName(host) {
		return c.lookup(ctx, host)
	}
	c.mu.Lock()
	n := c.refresh(host)
	done, left := n.done, time.Until(n.waitUntil)
	c.mu.Unlock()
	var late <-chan time.Time
	if ctx.Value(waitKey{}) == nil {
		late = time.After(left)
	}
	select {
	case <-done:
	case <-late:
	case <-ctx.Done():
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !n.isKnown {
		return nil, &net.DNSError{Err: "no response from the DNS server", Name: host, IsTimeout: true, IsTemporary: true}
	}
	return n.ips, n.err
}

// IsKnown reports whether DNS has responded about the host of an address, if only with an error. Otherwise it
// starts a lookup. It does not wait. A nil Cache knows every host.
func (c *Cache) IsKnown(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	if c == nil || !isName(host) {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.names[host]; n != nil && n.isKnown {
		return true
	}
	c.refresh(host)
	return false
}

func isName(host string) bool {
	_, err := netip.ParseAddr(host)
	return err != nil && host != ""
}

// refresh starts a lookup unless one is in progress. The lock is held.
func (c *Cache) refresh(host string) *name {
	n, wait := c.names[host], laterWait
	if n == nil {
		if len(c.names) >= maxNames {
			clear(c.names)
		}
		n, wait = new(name), firstWait
		c.names[host] = n
	}
	if n.done == nil {
		n.done, n.waitUntil = make(chan struct{}), time.Now().Add(wait)
		go c.update(host, n)
	}
	return n
}

func (c *Cache) update(host string, n *name) {
	ctx, cancel := context.WithTimeout(c.ctx, lookupTimeout)
	defer cancel()
	report := time.AfterFunc(firstWait, func() {
		c.mu.Lock()
		isNew := !n.isLogged
		n.isLogged = true
		c.mu.Unlock()
		if isNew {
			c.log.Warn("DNS is slow or not responding for a node's name, so that node may be unreachable: check the DNS "+
				"server, or add the name to /etc/hosts", "name", host)
		}
	})
	ips, err := c.lookup(ctx, host)
	isPrompt := report.Stop()
	c.mu.Lock()
	defer c.mu.Unlock()
	if failure, ok := errors.AsType[net.Error](err); ctx.Err() == nil && (!ok || !failure.Timeout()) {
		n.ips, n.err, n.isKnown = ips, err, true
		n.isLogged = n.isLogged && !isPrompt
	}
	close(n.done)
	n.done = nil
}
