package services

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/pprof"
	"slices"
	"strings"

	"github.com/klauspost/compress/gzhttp"
	"github.com/klauspost/compress/gzip"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"weir/broker"
	"weir/broker/control"
	"weir/config"
	"weir/internal/report/audit"
	"weir/security/acl"
	"weir/security/web"
)

// brokerPages lists all pages that a broker serves over HTTP. To add a page, add a line.
func brokerPages(s *config.Static, b *Embedded, log *slog.Logger) []web.Page {
	// A page of another port of this host must not change anything. The console has its own check.
	foreign := http.NewCrossOriginProtection()
	pages := []web.Page{
		{Pattern: "/", Handler: b.console(s, log)},
		{Pattern: "GET /healthz", Handler: http.HandlerFunc(healthz), Always: true},
		{Pattern: "GET /readyz", Handler: http.HandlerFunc(b.readyz), Always: true},
		{Pattern: "GET /readyz/in-sync", Handler: b.check((*broker.Broker).CheckInSync), Always: true},
		{Pattern: "GET /metrics", Handler: b.entry.protectMetrics(b.metrics()), Always: true},
		{Pattern: "POST /reset", Handler: web.Audited(b.entry.audit, testEvent("Reset"), true, foreign.Handler(b.reset(s, log)))},
	}
	if s.Bool("control.enable") { // waits must not use up the room for other pages
		pages = append(pages, web.Page{Pattern: control.Prefix, Handler: http.HandlerFunc(b.control), Always: true})
	}
	if s.Bool("http.pprof.enable") {
		pages = append(pages, []web.Page{
			{Pattern: "GET /debug/pprof/", Handler: http.HandlerFunc(pprof.Index)},
			{Pattern: "GET /debug/pprof/profile", Handler: http.HandlerFunc(pprof.Profile)},
			{Pattern: "GET /debug/pprof/trace", Handler: http.HandlerFunc(pprof.Trace)},
		}...)
	}
	return pages
}

// testEvent describes an operation of /reset or the control API, which have no users.
func testEvent(operation string) audit.Event {
	return audit.Event{Principal: web.Anonymous, Listener: "control", Operation: operation, Resource: "Cluster:" + acl.ClusterName}
}

// control serves the control API.
func (b *Embedded) control(w http.ResponseWriter, r *http.Request) {
	now, err := b.await(r.Context())
	if err != nil {
		return
	}
	operation, ok := now.Control().OperationOf(r)
	if !ok {
		b.entry.audit.AuthenticationFailed(audit.Event{Address: r.RemoteAddr, Listener: "control", Service: "control", Reason: "wrong control_url"})
	} else {
		warnOfQuery(b.entry.log, r, "/"+operation, "timeout_ms")
	}
	e := testEvent(operation)
	e.Request = r.Method + " " + control.Prefix + "[hidden]/" + operation
	web.Audited(b.entry.audit, e, control.IsAdministrative(operation), now.Control()).ServeHTTP(w, r)
}

// warnOfQuery logs the query parameters of a request other than the only one that its operation reads.
func warnOfQuery(log *slog.Logger, r *http.Request, operation, known string) {
	query := r.URL.Query()
	if query.Del(known); len(query) > 0 {
		log.Warn("unknown query parameters have no effect: use "+known, "operation", operation,
			"parameters", fmt.Sprintf("%.200s", strings.Join(slices.Sorted(maps.Keys(query)), ",")))
	}
}

// protectMetrics applies http.metrics.authentication.enable. Describe on the cluster also shows a Kafka
// client the names of all topics and groups.
func (e *entry) protectMetrics(metrics http.Handler) http.Handler {
	if !e.settings.Bool("http.metrics.authentication.enable") {
		return metrics
	}
	if e.Methods().Anonymous && !e.hasAuthorizer() {
		err := errors.New("http.metrics.authentication.enable requires authentication, but no Kafka listener authenticates " +
			"its clients: add a SASL listener or require client certificates, or remove this config")
		e.log.Error("this broker serves no metrics", "error", err.Error())
		return unavailable(err)
	}
	gate := e.gate("metrics", "")
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch who, err := gate.Caller(r); {
		case web.IsRejection(err):
			gate.Challenge(w.Header())
			http.Error(w, err.Error(), http.StatusUnauthorized)
		case err != nil:
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		case !who.May(acl.Describe, acl.Cluster, acl.ClusterName):
			e.audit.Denied(audit.Event{Principal: who.Principal, Address: who.Address, Listener: gate.Service,
				Operation: "Describe", Resource: "Cluster:" + acl.ClusterName, Service: gate.Service, Request: audit.RequestLine(r)})
			http.Error(w, who.Principal+" lacks Describe on the cluster", http.StatusForbidden)
		default:
			metrics.ServeHTTP(w, r)
		}
	})
}

// healthz answers as long as the process runs.
func healthz(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") }

// readyz selects its check by a parameter, not a path, so that a probe also works with earlier versions.
func (b *Embedded) readyz(w http.ResponseWriter, r *http.Request) {
	health := (*broker.Broker).CheckReady
	if r.URL.Query().Get("exclude") == "controller" {
		health = (*broker.Broker).CheckServing
	}
	b.check(health).ServeHTTP(w, r)
}

// check serves a page that is "ok" if a check of the broker succeeds. Otherwise the page has status
// 503 and the reason.
func (b *Embedded) check(health func(*broker.Broker) error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		now := b.Load()
		if now == nil {
			http.Error(w, "the broker is starting", http.StatusServiceUnavailable)
			return
		}
		if err := health(now); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	})
}

// metrics serves the metrics of the process, and the metrics of the broker after it has started.
// The format is always text, because the broker does not write the other formats that a client may
// prefer. Prometheus accepts gzip, which makes the page about twenty times smaller. The page is
// compressed while it is written, because a broker with many partitions has tens of megabytes.
func (b *Embedded) metrics() http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	process := promhttp.HandlerFor(registry, promhttp.HandlerOpts{DisableCompression: true})
	// Only unknown levels are an error.
	compress, _ := gzhttp.NewWrapper(gzhttp.CompressionLevel(gzip.BestSpeed))
	return compress(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		plain := r.Clone(r.Context())
		plain.Header.Del("Accept")
		process.ServeHTTP(w, plain)
		if now := b.Load(); now != nil {
			_ = now.WriteMetrics(r.Context(), w) // fails only if the client has disconnected
		}
	}))
}

// serveBroker opens the HTTP listener of a broker. It returns an error for addresses that the user
// has set and that cannot be bound. Invalid configs of the console or of HTTPS only keep those closed.
func serveBroker(s *config.Static, b *Embedded, log *slog.Logger) (_ *web.Server, err error) {
	if b.entry, err = newEntry(s, log); err != nil {
		return nil, err
	}
	c := web.Config{AnyPort: !s.IsSet("http.listeners"), HostsAre: "the config " + hostsConfig, Name: "the console and metrics", Log: log}
	if err := b.entry.secure(&c, "http."); err != nil {
		b.siteErr, c.SecuredAddresses = fmt.Errorf("http.listeners: %w", err), nil
		log.Error("this broker serves no health checks or metrics over HTTPS", "error", b.siteErr.Error())
	}
	if p := b.entry.Policy(); (p.EncryptsSecrets() || p.NeedsCertificate) && !allLoopback(c.Addresses) && s.HasRole("broker") {
		log.Warn("the console does not use TLS, so its users' passwords and keys can be read on the network: use an "+
			"HTTPS address", "http.listeners", s.String("http.listeners"))
	}
	for _, address := range slices.Concat(c.Addresses, c.SecuredAddresses) {
		if host, _, _ := net.SplitHostPort(address); !web.IsLoopback(host) {
			log.Warn("every machine that can reach the HTTP listener can use all endpoints that need no authentication",
				"http.listeners", address)
		}
	}
	get := func(name string) (string, bool) { return s.String(name), s.IsSet(name) }
	b.site, err = readConsoleSite(get, &c)
	b.siteErr = cmp.Or(b.siteErr, err)
	return web.Start(c, brokerPages(s, b, log))
}
