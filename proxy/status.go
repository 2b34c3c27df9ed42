package proxy

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"weir/internal/net/httproute"
)

// Status returns the HTTP handler for monitoring. /metrics serves Prometheus metrics. /healthz
// answers as long as the process runs. /readyz reports for each cluster whether a broker
// responds to ApiVersions, after TLS and SASL; its status is 503 if no cluster is reachable.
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
			if err := upstream.checkReady(); err != nil {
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

// checkReady returns nil if a broker has responded. A proxy that is ready must serve the brokers' addresses, so
// the first check lists them.
func (c *cluster) checkReady() error {
	configured := c.config().Upstream
	err := c.probeAny(configured)
	if err != nil {
		others := slices.DeleteFunc(c.bootstrapAddrs(), func(addr string) bool { return slices.Contains(configured, addr) })
		if len(others) == 0 || c.probeAny(others) != nil {
			return err
		}
	}
	if c.config().hasBrokerPorts() && !c.isListed() && !c.needsClients.Load() && !c.pause.isActive() {
		c.listedForReady.Do(func() { _ = c.requestBrokers() }) // if it fails, the first client lists them
	}
	return nil
}
