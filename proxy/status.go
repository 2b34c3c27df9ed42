package proxy

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"weir/internal/handshake"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"weir/internal/httproute"
)

// reachabilityTTL is how long /readyz reuses a result, so that frequent checks do not each open a
// connection.
const reachabilityTTL = time.Second

// Status returns the HTTP handler for monitoring. /metrics serves Prometheus metrics. /healthz
// answers as long as the process runs. /readyz reports for each cluster whether the proxy can
// connect to a broker, including TLS and SASL; its status is 503 if no cluster is reachable.
// /readyz?cluster=NAME checks a single cluster. After Drain, the status is always 503, unless
// another process has taken over the sockets: then the address is still served, and each response
// closes its connection, so that the next check reaches that process.
func (p *Proxy) Status() http.Handler {
	mux := new(httproute.Mux)
	mux.Handle("GET /metrics", promhttp.HandlerFor(p.meters.registry, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /readyz", p.readyz)
	return mux.Behind(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p.replaced.Load() {
			w.Header().Set("Connection", "close")
		}
		mux.ServeHTTP(w, r)
	}))
}

func (p *Proxy) readyz(w http.ResponseWriter, r *http.Request) {
	if p.draining.Load() && !p.replaced.Load() {
		http.Error(w, "the proxy is stopping", http.StatusServiceUnavailable)
		return
	}
	p.reloadMu.Lock()
	clusters := slices.Clone(p.clusters)
	p.reloadMu.Unlock()
	query := r.URL.Query()
	text := ""
	ready := false
	for _, c := range clusters {
		if query.Has("cluster") && query.Get("cluster") != c.name {
			continue
		}
		if err := c.whyUnserved(); err != nil {
			text += fmt.Sprintf("%s: %v\n", c.name, err)
			continue
		}
		for i, upstream := range c.upstreams() {
			name := c.name
			if i > 0 {
				name = fmt.Sprintf("%s route %d", c.name, i)
			}
			if err := upstream.checkReachable(p.ctx); err != nil {
				text += fmt.Sprintf("%s: %v\n", name, err)
			} else {
				text += name + ": ok\n"
				ready = true
			}
		}
	}
	if !ready {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	fmt.Fprint(w, text)
}

// reachability is the result of the latest connection attempt to a cluster.
type reachability struct {
	mu        sync.Mutex
	checkedAt time.Time
	err       error
}

// checkReachable connects to a broker in the same way as for a client, and closes the connection.
func (c *cluster) checkReachable(ctx context.Context) error {
	latest := &c.reachability
	latest.mu.Lock()
	defer latest.mu.Unlock()
	if c.proxy.cfg.Now().Sub(latest.checkedAt) <= reachabilityTTL {
		return latest.err
	}
	timeout := c.proxy.cfg.DialTimeout * time.Duration(len(c.config().Upstream))
	ctx, cancel := handshake.WithTimeout(ctx, timeout)
	defer cancel()
	upstream, err := c.dialNow(ctx, -1)
	if err == nil {
		upstream.Close()
	}
	latest.checkedAt = c.proxy.cfg.Now()
	latest.err = err
	return err
}
