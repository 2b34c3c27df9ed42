package main

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker"
	"weir/client"
	"weir/cmd/weir/schemas"
	"weir/config"
	"weir/registry/confluent"
)

// The settings of the schema registry in the process of a broker have Confluent's names behind this
// prefix.
const (
	registryPrefix    = "schema.registry."
	registryListeners = registryPrefix + "listeners"
)

// brokerRegistry is the schema registry in the process of a broker. Without addresses to listen on,
// it is empty.
type brokerRegistry struct{ *schemas.Server }

// listenForBroker opens the HTTP listener of the broker's schema registry. The registry uses the
// broker when a client sends the first request.
func listenForBroker(
	s *config.Static, now *running, environ []string, log *slog.Logger,
) (*brokerRegistry, error) {
	none := &brokerRegistry{}
	if len(s.List(registryListeners)) == 0 || !s.HasRole("broker") {
		return none, nil
	}
	settings, err := readRegistry(s)
	if err != nil {
		return nil, err
	}
	warnOfIgnored(log, settings)
	isDefault := isDefault(s, registryListeners)
	access, err := chooseAccess(s, settings)
	if isDefault && (err != nil || access.exposes) {
		log.Info("this broker has no schema registry, because its clients authenticate over TLS and the registry has " +
			"no certificate: to enable the registry, set " + registryListeners)
		return none, nil
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", registryListeners, err)
	}
	if access.exposes {
		log.Warn("the schema registry does not use TLS, so its clients' passwords can be read on the network: use an "+
			"https address", registryListeners,
			s.String(registryListeners))
	}
	server, err := schemas.Listen(schemas.Config{
		Settings: settings,
		Connect: func() ([]kgo.Opt, error) {
			if settings.Client["bootstrap.servers"] != "" {
				return registryClient(settings, environ)
			}
			return connectToOwn(now)
		},
		LogIn:   access.logIn(now),
		Realm:   "Kafka",
		Version: versionText(nil),
		Log:     log,
	})
	if isDefault && err != nil {
		log.Warn("this broker has no schema registry", "error", err.Error())
		return none, nil
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", registryListeners, err)
	}
	log.Info("the schema registry is listening", "address", strings.Join(server.URLs(), ","))
	for _, url := range server.URLs() {
		if strings.HasPrefix(url, "http://") && now.registry.url == "" {
			now.registry = ownRegistry{url: url, passwords: access.passwords, reader: access.reader}
		}
	}
	now.registry.reset = server.Reset
	return &brokerRegistry{server}, nil
}

// readRegistry reads the settings of the registry. Some of Confluent's names begin with the prefix
// themselves, and need it only once.
func readRegistry(s *config.Static) (*confluent.Registry, error) {
	values := confluent.Settings(s.Below(registryPrefix))
	for _, name := range []string{"group.id", "resource.extension.class"} {
		if value, found := values[name]; found {
			values[registryPrefix+name] = value
			delete(values, name)
		}
	}
	settings, err := confluent.ReadRegistry(values)
	if err != nil {
		return nil, fmt.Errorf("configs with the prefix %s: %w", registryPrefix, err)
	}
	return settings, nil
}

// connectToOwn returns the options of a Kafka client that uses the broker of this process. The
// client has the login with which brokers connect to each other.
func connectToOwn(now *running) ([]kgo.Opt, error) {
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

// close stops the registry. The broker must still run, so that the registry can leave its group.
func (r *brokerRegistry) close() {
	if r.Server != nil {
		r.Close()
	}
}
