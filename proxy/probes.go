package proxy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"weir/internal/net/handshake"
	"weir/internal/sys/syserr"
)

// probeTTL is how long a probe's result is reused, so that frequent checks do not each open a connection.
const probeTTL = time.Second

// errSilent reports a broker that neither responds nor closes the connection.
var errSilent = errors.New("no response in time")

// probes knows which upstream addresses respond to ApiVersions. An accepted connection proves nothing: the
// port may need TLS, or belong to a tunnel whose far end is gone.
type probes struct {
	mu     sync.Mutex
	byAddr map[string]*probed
}

type probed struct {
	running chan struct{} // nil between two probes
	at      time.Time
	err     error
}

// probe returns a channel that is closed when the address has a recent result.
func (c *cluster) probe(addr string) <-chan struct{} {
	c.probes.mu.Lock()
	defer c.probes.mu.Unlock()
	p := c.probes.byAddr[addr]
	if p == nil {
		if c.probes.byAddr == nil || len(c.probes.byAddr) > 2*maxBrokers {
			c.probes.byAddr = map[string]*probed{}
		}
		p = &probed{}
		c.probes.byAddr[addr] = p
	}
	if p.running != nil {
		return p.running
	}
	done := make(chan struct{})
	if c.proxy.cfg.Now().Sub(p.at) <= probeTTL {
		close(done)
		return done
	}
	p.running = done
	go func() {
		defer close(done)
		err := c.greetAt(addr)
		c.probes.mu.Lock()
		defer c.probes.mu.Unlock()
		p.running, p.at, p.err = nil, c.proxy.cfg.Now(), err
	}()
	return done
}

// greetAt connects in the same way as for a client, and sends ApiVersions.
func (c *cluster) greetAt(addr string) error {
	ctx, cancel := handshake.WithTimeout(c.proxy.ctx, c.proxy.cfg.DialTimeout/2)
	defer cancel()
	upstream, err := c.dialWith(ctx, c.config(), addr)
	if err == nil {
		defer upstream.Close()
		defer context.AfterFunc(ctx, func() { upstream.Close() })()
		_, err = c.proxy.greet(upstream)
	}
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("%s: %w", addr, errSilent)
	case upstream == nil:
		return err
	case errors.Is(err, io.ErrUnexpectedEOF) || syserr.IsReset(err):
		return fmt.Errorf("%s closed the connection instead of responding to ApiVersions: set upstream-tls if the "+
			"port needs TLS, and check the far end of a tunnel", addr)
	}
	return fmt.Errorf("ApiVersions from %s: %w", addr, err)
}

// probeAll returns when all addresses have a recent result, or ctx has ended.
func (c *cluster) probeAll(ctx context.Context, addrs []string) {
	var all []<-chan struct{}
	for _, addr := range addrs {
		all = append(all, c.probe(addr))
	}
	for _, done := range all {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
}

// probeAny returns nil as soon as one address has responded, and otherwise all failures.
func (c *cluster) probeAny(addrs []string) error {
	results := make(chan error, len(addrs))
	for _, addr := range addrs {
		go func() {
			<-c.probe(addr)
			results <- c.probes.failure(addr)
		}()
	}
	var errs []error
	for range addrs {
		err := <-results
		if err == nil {
			return nil
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// failure returns why the last probe of an address has failed, or nil.
func (p *probes) failure(addr string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if x := p.byAddr[addr]; x != nil {
		return x.err
	}
	return nil
}

// failedLast moves the addresses whose last probe has failed to the end.
func (p *probes) failedLast(addrs []string) []string {
	var failed []string
	addrs = slices.DeleteFunc(addrs, func(addr string) bool {
		if p.failure(addr) == nil {
			return false
		}
		failed = append(failed, addr)
		return true
	})
	return append(addrs, failed...)
}
