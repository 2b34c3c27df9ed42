package main

import (
	"log/slog"
	"strings"

	"weir/broker"
	"weir/cmd/weir/internal/rpk"
	"weir/config"
)

// services are the servers in the process of a broker that are clients of the broker.
type services struct {
	registry *brokerRegistry
	rest     *brokerREST
	admin    *rpk.Admin // nil unless the broker replaces Redpanda
	now      *running
}

// listenForServices opens the HTTP listeners of the services that have one in the settings.
func listenForServices(
	s *config.Static, now *running, environ []string, log *slog.Logger,
) (*services, error) {
	registry, err := listenForBroker(s, now, environ, log)
	if err != nil {
		return nil, err
	}
	rest, err := listenForBrokerREST(s, now, log)
	if err != nil {
		registry.close()
		return nil, err
	}
	return &services{registry, rest, listenForRPK(s, now, environ, log), now}, nil
}

// origin returns broker.Local.Origin, or 0 until the broker has started.
func (b *running) origin() uint64 {
	if started := b.Load(); started != nil {
		return broker.NewLocal(started).Origin()
	}
	return 0
}

// start connects the services to the broker, which has started.
func (s *services) start(log *slog.Logger) {
	if s.registry.Server != nil {
		s.now.entry.Provide(s.registry.AdvertisedURL, s.registry.ServeCaller)
	}
	if server := s.rest.server; server != nil {
		server.start()
		log.Info("the REST proxy is ready", "address", strings.Join(server.http.URLs(), ","))
	}
}

// close stops the services. The broker must still run.
func (s *services) close() {
	s.admin.Close()
	s.rest.close()
	s.registry.close()
}
