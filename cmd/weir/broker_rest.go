package main

import (
	"errors"
	"fmt"
	"log/slog"

	"weir/broker"
	"weir/config"
)

// restListeners is the setting that starts a REST proxy in the process of a broker.
const restListeners = "rest.listeners"

// brokerREST is the REST proxy in the process of a broker. It is empty without the setting.
type brokerREST struct{ server *restServer }

// listenForBrokerREST opens the HTTP listener of the broker's REST proxy.
func listenForBrokerREST(s *config.Static, log *slog.Logger) (*brokerREST, error) {
	if len(s.List(restListeners)) == 0 {
		return &brokerREST{}, nil
	}
	server, err := listenForREST(s, log)
	if err != nil && isDefault(s, restListeners) {
		log.Warn("this broker has no REST proxy", "error", err.Error())
		return &brokerREST{}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", restListeners, err)
	}
	return &brokerREST{server}, nil
}

// start makes the proxy a client of the broker. registry has the addresses of the schema registry
// in this process, which the proxy uses if no setting names another.
func (r *brokerREST) start(
	s *config.Static, b *broker.Broker, registry []string, log *slog.Logger,
) error {
	if r.server == nil {
		return nil
	}
	clients, err := ownClient(s, b.ClientListeners())
	if errors.Is(err, errLoginNeeded) && isDefault(s, restListeners) {
		log.Info("this broker has no REST proxy, because its clients must authenticate")
		r.close()
		return nil
	}
	if errors.Is(err, errLoginNeeded) {
		return errors.New(restListeners + ": clients of this broker must authenticate, and its REST proxy cannot: " +
			"run weir rest with --command-config instead")
	}
	if err != nil {
		return err
	}
	for _, setting := range []string{"schema.registry.url", "rest.schema.registry.url"} {
		if other := s.List(setting); len(other) > 0 {
			registry = other
		}
	}
	setup := &restSetup{settings: s, clients: clients, registry: registry, log: log}
	r.server.openLater(setup)
	log.Info("the REST proxy is ready", "address", r.server.describeURLs())
	return nil
}

// close stops the proxy. The broker must still run, so that consumers can leave their groups.
func (r *brokerREST) close() {
	if r.server != nil {
		r.server.Close()
		r.server = nil
	}
}
