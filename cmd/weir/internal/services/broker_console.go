package services

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"log/slog"
	"net/http"
	"sync"

	"weir/broker/callers"
	"weir/broker/metrics"
	"weir/broker/trace"
	"weir/client"
	"weir/config"
	"weir/security/web"
	"weir/services/console"
)

// console returns the handler for the web console, which shows the cluster of this broker. The
// console is a Kafka client for each caller, so the brokers check their permissions.
func (b *Embedded) console(s *config.Static, log *slog.Logger) http.Handler {
	if err := cmp.Or(b.siteErr, b.entry.checkConsoleDemands()); err != nil {
		log.Error("this broker has no console", "error", err.Error())
		return unavailable(err)
	}
	var lock sync.Mutex
	var pages *console.Console
	open := func() (*console.Console, error) {
		lock.Lock()
		defer lock.Unlock()
		if pages != nil || b.Load() == nil {
			return pages, nil
		}
		setup, err := b.consoleSetup(s, log)
		if err == nil {
			pages, err = console.New(setup)
		}
		return pages, err
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		pages, err := open()
		switch {
		case err != nil:
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		case pages == nil:
			w.Header().Set("Refresh", "1")
			http.Error(w, "The broker is starting. This page loads when the broker is ready.",
				http.StatusServiceUnavailable)
		default:
			pages.ServeHTTP(w, r)
		}
	})
}

// unavailable returns a page that only says why it is closed.
func unavailable(reason error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, reason.Error(), http.StatusServiceUnavailable)
	})
}

// consoleSetup configures the console of a broker that has started.
func (b *Embedded) consoleSetup(s *config.Static, log *slog.Logger) (c console.Config, err error) {
	if c.Gate, err = b.entry.consoleGate(); err != nil {
		return c, err
	}
	c.Name, c.ReadOnly, c.Log, c.Audit = b.entry.Address(), s.Bool("console.read.only"), log, b.entry.audit
	c.URL, c.OIDC, c.SchemaFiles = b.site.url, b.site.oidc, b.site.files
	c.Client = client.Properties{"bootstrap.servers": c.Name}
	if s.String("schema.registry.url") != "" {
		c.Client.Merge(registryClientConfigs(s))
	} else if b.registry != nil {
		c.Registry = b.registry.Transport
	}
	c.Traffic = func() metrics.Traffic { return b.Load().Traffic() }
	c.Trace = func(ctx context.Context, client string) (iter.Seq[trace.Exchange], bool) {
		return b.Load().TraceProcess(ctx, client)
	}
	return c, nil
}

// consoleGate returns the console's gate. With an authorizer, it admits anonymous users only on request:
// they are often super users, for the sake of a private listener, and the console is on by default.
func (e *entry) consoleGate() (*web.Gate, error) {
	gate := e.gate("console", "")
	switch m := e.Methods(); {
	case !e.settings.HasRole("broker"):
		return nil, errors.New("this node has no client listener: open a broker's console")
	case !m.Anonymous, !e.hasAuthorizer(), len(e.settings.List(callers.ListenerNames)) > 0:
	case !m.Certificate:
		return nil, errors.New("the console needs a listener with authentication, because this broker has an " +
			"authorizer: add a SASL_PLAINTEXT or SASL_SSL listener, or admit User:ANONYMOUS with " +
			callers.ListenerNames + "=" + e.Policy().Listeners()[0])
	default:
		gate.Authenticator = identified{gate.Authenticator}
	}
	return gate, nil
}

// identified rejects anonymous callers.
type identified struct{ web.Authenticator }

func (i identified) Methods() web.Methods {
	m := i.Authenticator.Methods()
	m.Anonymous = false
	return m
}

func (i identified) Authenticate(ctx context.Context, c web.Credentials) (*web.Caller, error) {
	who, err := i.Authenticator.Authenticate(ctx, c)
	if err == nil && who.Principal == web.Anonymous {
		return nil, i.Methods().Reject("")
	}
	return who, err
}
