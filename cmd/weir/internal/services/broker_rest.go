package services

import (
	"fmt"
	"log/slog"
	"net/http"

	"weir/client"
	"weir/config"
	"weir/config/confluent"
	"weir/config/demand"
	"weir/schema/remote"
	"weir/security/web"
)

const (
	restListeners = restPrefix + "listeners" // starts a REST proxy in the process of a broker
	restMethod    = restPrefix + "authentication.method"
)

// listenForBrokerREST opens the HTTP listener of the broker's REST proxy. It returns nil if there is none.
func listenForBrokerREST(s *config.Static, now *Embedded, log *slog.Logger) (*restServer, error) {
	if len(s.List(restListeners)) == 0 || !s.HasRole("broker") {
		return nil, nil
	}
	if isDefault(s, restListeners) && s.String(restMethod) == "" && (!now.entry.Methods().Anonymous || now.entry.hasAuthorizer()) {
		log.Info("this broker has no REST proxy, because its clients must authenticate: to enable it, set " + restListeners)
		return nil, nil
	}
	var server *restServer
	setup, err := brokerRESTSetup(s, now, log)
	if err == nil {
		server, err = listenForREST(setup)
	}
	if err != nil {
		return nil, keepClosed(s, "REST proxy", restListeners, err, log)
	}
	return server, nil
}

func brokerRESTSetup(s *config.Static, now *Embedded, log *slog.Logger) (*RESTSetup, error) {
	own := confluent.Settings(s.Below(restPrefix))
	login, err := confluent.ReadLogin(own)
	if err != nil {
		return nil, fmt.Errorf("configs with the prefix %s: %w", restPrefix, err)
	}
	e, method := now.entry, loginMethod(login, confluent.ReadOAuth(own))
	if err := e.checkDemands(demand.REST, restPrefix, method); err != nil {
		return nil, err
	}
	warning, err := e.checkAPI("the REST proxy", restPrefix, method)
	if err != nil {
		return nil, err
	}
	if warning != "" {
		log.Warn(warning, restListeners, s.String(restListeners))
	}
	setup := &RESTSetup{settings: s, gate: e.gate("rest", method), log: log, origin: now.origin}
	// Each caller brings its own brokers.
	if setup.clients, err = client.Options(client.Properties{"bootstrap.servers": "127.0.0.1:0"}); err != nil {
		return nil, err
	}
	for _, setting := range []string{"schema.registry.url", "rest.schema.registry.url"} {
		if other := s.List(setting); len(other) > 0 {
			setup.registry = other
		}
	}
	if setup.registry != nil {
		setup.registryTransport = remote.NewTransportOrWarn(registryClientConfigs(s), registryPrefix, log.Warn)
	} else if own := now.registry; own != nil {
		setup.registry = []string{ownRegistryURL}
		setup.registryAs = func(p *web.Place) http.RoundTripper { return own.Transport(p.Caller()) }
	}
	if err := e.secure(&setup.port, restPrefix); err != nil {
		return nil, err
	}
	setup.tokens, err = e.requireTokens(setup.gate, restPrefix, method)
	return setup, err
}
