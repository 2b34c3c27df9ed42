package services

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker"
	"weir/client"
	"weir/cmd/weir/internal/services/schemas"
	"weir/config"
	"weir/config/confluent"
	"weir/config/demand"
	"weir/security/acl"
	"weir/security/web"
	"weir/services/registry"
)

// The settings of the schema registry in the process of a broker have Confluent's names behind this
// prefix.
const (
	registryPrefix    = "schema.registry."
	registryListeners = registryPrefix + "listeners"
)

// listenForRegistry opens the HTTP listener of the broker's schema registry. The registry uses the
// broker when a client sends the first request.
func (b *Embedded) listenForRegistry(s *config.Static, environ []string, log *slog.Logger) error {
	if len(s.List(registryListeners)) == 0 || !s.HasRole("broker") {
		return nil
	}
	if err := b.openRegistry(s, environ, log); err != nil {
		return keepClosed(s, "schema registry", registryListeners, err, log)
	}
	return nil
}

func (b *Embedded) openRegistry(s *config.Static, environ []string, log *slog.Logger) error {
	settings, err := readRegistry(s)
	if err != nil {
		return err
	}
	warnOfIgnored(log, settings)
	settings.Hosts = append(settings.Hosts, b.entry.hosts()...)
	e, method := b.entry, loginMethod(settings.Login, settings.OAuth)
	if err := e.checkDemands(demand.Registry, registryPrefix, method); err != nil {
		return err
	}
	warning, err := e.checkAPI("the schema registry", registryPrefix, method)
	if isDefault(s, registryListeners) && (err != nil && method != "BASIC" || warning != "" && method != "NONE") {
		log.Info("this broker has no schema registry, because its clients authenticate over TLS and the registry has " +
			"no certificate: to enable the registry, set " + registryListeners)
		return nil
	}
	var stores portTLS
	if err == nil && len(s.HTTPSAddresses(registryListeners)) > 0 {
		stores, err = e.openTLS(registryPrefix)
	}
	if err != nil {
		return err
	}
	gate := e.gate("registry", method)
	if b.registryTokens, err = e.requireTokens(gate, registryPrefix, method); err != nil {
		return err
	}
	if warning != "" {
		log.Warn(warning, registryListeners, s.String(registryListeners))
	}
	if open := settings.Login.OpenPaths; len(open) > 0 && (!e.Methods().Anonymous || b.registryTokens != nil) {
		log.Warn("the schema registry admits everybody to some paths as User:ANONYMOUS",
			registryPrefix+"authentication.skip.paths", strings.Join(open, ","))
	}
	server, err := schemas.Listen(schemas.Config{
		Settings: settings,
		Connect: func() ([]kgo.Opt, error) {
			if settings.Client["bootstrap.servers"] != "" {
				return registryClient(settings, environ)
			}
			return connectToOwn(b)
		},
		Origin:   b.origin,
		Gate:     gate,
		OpenGate: e.gate("registry", "NONE"),
		Permissions: func(ctx context.Context, who *web.Caller) (registry.User, error) {
			_, err := b.await(ctx)
			return who, err
		},
		Relay:   e.DialService,
		SSL:     stores.ssl,
		TLS:     stores.server,
		Proxies: e.proxies,
		Audit:   e.audit,
		Version: b.version,
		Log:     log,
	})
	if err != nil {
		return err
	}
	log.Info("the schema registry is listening", "address", boundURLs(server.URLs()))
	b.registry = server
	return nil
}

// ownRegistryURL stands for the registry of this process in clients whose transport is in memory.
const ownRegistryURL = "http://built-in-registry.invalid"

// OfferTo lets the broker read all schemas, and tell clients where the registry is.
func (b *Embedded) OfferTo(c *broker.Config) {
	r := b.registry
	if r == nil {
		return
	}
	reads := func(op acl.Operation, _ acl.Resource, _ string) bool { return op == acl.Read || op == acl.Describe }
	c.SchemaRegistry, c.SchemaRegistryTransport = []string{ownRegistryURL}, r.Transport(&web.Caller{Allows: reads})
	c.SchemaRegistryReport = r.Report()
}

// registryClientConfigs returns the configs with which the console and the REST proxy reach another
// registry. If the broker serves one, the key store belongs to its port, and must not identify callers.
func registryClientConfigs(s *config.Static) client.Properties {
	p := client.Properties{}
	for name, value := range s.Below(registryPrefix) {
		if !strings.HasPrefix(name, "ssl.key") || len(s.HTTPSAddresses(registryListeners)) == 0 {
			p[registryPrefix+name] = value
		}
	}
	return p
}

// UnknownToRegistry returns a warning for each config that the broker's schema registry would ignore.
func UnknownToRegistry(s *config.Static) (all []config.Warning) {
	settings, err := readRegistry(s)
	if err != nil { // Listen reports it
		return nil
	}
	for _, name := range settings.Ignored {
		text := "the schema registry does not support the config " + registryPrefix + name
		if similar := confluent.SimilarRegistryConfig(name); similar != "" && similar != name {
			text += ": did you mean " + registryPrefix + strings.TrimPrefix(similar, registryPrefix) + "?"
		}
		all = append(all, config.Warning{Key: registryPrefix + name, Text: text, IsUnknown: true})
	}
	return all
}

// readRegistry reads the settings of the registry. Some of Confluent's names begin with the prefix
// themselves, and need it only once.
func readRegistry(s *config.Static) (*confluent.Registry, error) {
	values := confluent.Settings(s.Below(registryPrefix))
	delete(values, "listener.protocol.map") // config.Resolve has applied it
	for _, name := range []string{"group.id", "resource.extension.class"} {
		if value, found := values[name]; found {
			values[registryPrefix+name] = value
			delete(values, name)
		}
	}
	if s.IsSet("schema.registry.url") || s.IsSet("rest.schema.registry.url") { // see registryClientConfigs
		maps.DeleteFunc(values, func(name, _ string) bool { return strings.HasPrefix(name, "bearer.auth.") })
	}
	settings, err := confluent.ReadRegistry(values)
	if err != nil {
		return nil, fmt.Errorf("configs with the prefix %s: %w", registryPrefix, err)
	}
	return settings, nil
}

// connectToOwn returns the options of a Kafka client that uses the broker of this process. The
// client has the login with which brokers connect to each other.
func connectToOwn(now *Embedded) ([]kgo.Opt, error) {
	b := broker.NewLocal(now.Load()) // it has started, because the user of the request is known
	options, err := client.ServiceOptions(client.Properties{
		"bootstrap.servers": b.Address(),
		"client.id":         "schema-registry",
	})
	if err != nil {
		return nil, err
	}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		return broker.NewLocal(now.Load()).Dial(ctx, network, address)
	}
	return append(options, kgo.Dialer(dial)), nil
}
