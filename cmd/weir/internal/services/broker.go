package services

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"

	"weir/broker"
	"weir/broker/control/controlcodec"
	"weir/cmd/weir/internal/rpk"
	"weir/cmd/weir/internal/services/realm"
	"weir/cmd/weir/internal/services/schemas"
	"weir/config"
	"weir/security/web"
)

// Embedded has the HTTP services in a broker's process. They listen before the broker starts, so that
// health checks work during a long recovery.
type Embedded struct {
	first   atomic.Pointer[broker.Broker]
	started chan struct{} // closed when the broker has started

	// The rest does not change after Listen.
	version        string
	entry          *entry
	pages          *web.Server
	site           consoleSite
	siteErr        error           // why the console's configs keep it closed
	registry       *schemas.Server // nil without a registry
	registryTokens *realm.Tokens   // nil without the registry's own OAuth configs
	rest           *restServer     // nil without a REST proxy
	admin          *rpk.Admin      // nil unless the broker replaces Redpanda

	closeClients sync.Once
}

// Listen opens the listeners of the services that a broker's configs enable.
func Listen(s *config.Static, environ []string, version string, log *slog.Logger) (_ *Embedded, err error) {
	b := &Embedded{started: make(chan struct{}), version: version}
	if b.pages, err = serveBroker(s, b, log); err != nil {
		return nil, err
	}
	if err = b.listenForRegistry(s, environ, log); err == nil {
		b.rest, err = listenForBrokerREST(s, b, log)
	}
	if err != nil {
		b.Close()
		return nil, err
	}
	b.admin = listenForRPK(s, b, environ, log)
	return b, nil
}

// Start connects the services to the broker, which has started.
func (b *Embedded) Start(now *broker.Broker) {
	b.entry.Start(now)
	if c := now.Control(); c != nil {
		c.UseCodec(controlcodec.Open)
		observed := func(service string, next http.Handler) http.Handler {
			return web.Observed(next, func(r *http.Request, status int, message string) { c.NoteResponse(service, r, status, message) })
		}
		if b.registry != nil { // an injected status is no rejection
			b.registry.Wrap(func(api http.Handler) http.Handler { return c.AroundRegistry(observed("schema registry", api)) })
		}
		if b.rest != nil {
			b.rest.outer.Store(new(observed("REST proxy", http.HandlerFunc(b.rest.serve))))
		}
	}
	b.first.Store(now)
	close(b.started)
	if b.registry != nil {
		b.entry.Provide(b.registry.AdvertisedURL, b.registry.ServeCaller)
	}
	if b.rest != nil {
		b.rest.start()
		b.entry.log.Info("the REST proxy is ready", "address", boundURLs(b.rest.http.URLs()))
	}
}

// Load returns the broker, or nil until it has started. The control API can leave it stopped.
func (b *Embedded) Load() *broker.Broker { return b.first.Load() }

// await returns the broker when it has started.
func (b *Embedded) await(ctx context.Context) (*broker.Broker, error) {
	select {
	case <-b.started:
		return b.Load(), nil
	case <-ctx.Done():
		return nil, errors.New("the broker is starting")
	}
}

// origin returns broker.Local.Origin, or 0 until the broker has started.
func (b *Embedded) origin() uint64 {
	if started := b.Load(); started != nil {
		return broker.NewLocal(started).Origin()
	}
	return 0
}

// URLs are the addresses of the services. Those of a service that does not run are empty.
type URLs struct{ Console, Registry, REST, Control []string }

// URLs returns the addresses. The control API has one only after Start.
func (b *Embedded) URLs() URLs {
	u := URLs{Console: b.pages.URLs()}
	if b.registry != nil {
		u.Registry = b.registry.URLs()
	}
	if b.rest != nil {
		u.REST = b.rest.http.URLs()
	}
	if now := b.Load(); now != nil && now.Control() != nil && len(u.Console) > 0 {
		u.Control = []string{u.Console[0] + now.Control().Path()}
	}
	return u
}

// Routes returns the patterns of the pages on the console's port, except for the console's own.
func (b *Embedded) Routes() (patterns []string) {
	for _, p := range brokerPages(b.entry.settings, b, b.entry.log) {
		patterns = append(patterns, p.Pattern)
	}
	return patterns
}

// CloseClients stops the services that are clients of the broker. The broker must still run, so that they
// can leave their groups.
func (b *Embedded) CloseClients() {
	b.closeClients.Do(func() {
		b.admin.Close()
		if b.rest != nil {
			b.rest.Close()
		}
		if b.registry != nil {
			b.registry.Close()
		}
		b.registryTokens.Close()
	})
}

// Close stops all services.
func (b *Embedded) Close() {
	b.CloseClients()
	b.pages.Close()
	b.entry.audit.Close()
}

// boundURLs returns a service's addresses for the log. URLs have localhost only in place of all interfaces.
func boundURLs(urls []string) string {
	return strings.ReplaceAll(strings.Join(urls, ","), "//localhost:", "//0.0.0.0:")
}
