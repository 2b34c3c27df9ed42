package main

import (
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"weir/config"
	"weir/rest/schemas"
	v2 "weir/rest/v2"
	v3 "weir/rest/v3"
	"weir/web"
)

// restConnections limits the connections to a REST proxy.
const restConnections = 10_000

// restServer is a REST proxy with its HTTP listener.
type restServer struct {
	http    *web.Server
	handler atomic.Pointer[http.ServeMux]
	later   atomic.Pointer[restSetup] // with which the first request opens the proxy

	opening sync.Mutex // held while the proxy opens, closes or is paused
	close   []func()
}

// listenForREST opens the HTTP listener of a REST proxy.
func listenForREST(settings *config.Static, log *slog.Logger) (*restServer, error) {
	s := &restServer{}
	var err error
	s.http, err = web.Start(web.Config{
		Name:           "the REST proxy",
		Addresses:      settings.HTTPAddresses(restListeners),
		AnyHost:        true,
		Origins:        settings.List("rest.access.control.allow.origin"),
		OriginMethods:  settings.List("rest.access.control.allow.methods"),
		MaxConnections: restConnections,
		Log:            log,
	}, []web.Page{{Pattern: "/", Handler: s}})
	return s, err
}

// open begins to answer clients. It does not connect to the cluster yet.
func (s *restServer) open(setup *restSetup) error {
	mux := http.NewServeMux()
	address := s.advertisedURL(setup)
	registry := setup.newSchemas()
	if setup.settings.Bool("rest.api.v2.enable") {
		api, err := v2.New(v2Config(setup, address, registry))
		if err != nil {
			return err
		}
		s.close = append(s.close, api.Close)
		mux.Handle("/", api)
	}
	if setup.settings.Bool("rest.api.v3.enable") {
		api, err := v3.New(v3.Config{
			Client:  slices.Concat(setup.clients, setup.producer),
			URL:     address,
			Schemas: registry,
			Log:     setup.log,
		})
		if err != nil {
			return err
		}
		s.close = append(s.close, api.Close)
		mux.Handle("/v3/", api)
	}
	s.handler.Store(mux)
	return nil
}

// openLater makes the first request open the proxy, so that an unused proxy has no Kafka clients.
func (s *restServer) openLater(setup *restSetup) { s.later.Store(setup) }

// opened returns the handler, or nil if the broker of this process does not run yet.
func (s *restServer) opened() *http.ServeMux {
	if mux := s.handler.Load(); mux != nil {
		return mux
	}
	s.opening.Lock()
	defer s.opening.Unlock()
	if setup := s.later.Load(); setup != nil && s.handler.Load() == nil {
		if err := s.open(setup); err != nil {
			setup.log.Warn("the REST proxy cannot start", "error", err.Error())
			s.later.Store(nil)
		}
	}
	return s.handler.Load()
}

// pause closes the Kafka clients and consumer instances, and so forgets all topics and schemas. New
// requests wait until the caller calls resume, and then open the proxy again.
func (s *restServer) pause() (resume func()) {
	s.opening.Lock()
	s.handler.Store(nil)
	for _, end := range s.close {
		end()
	}
	s.close = nil
	return s.opening.Unlock
}

// newSchemas returns a client of the schema registry, or nil if there is none.
func (s *restSetup) newSchemas() *schemas.Client {
	if len(s.registry) == 0 {
		return nil
	}
	return schemas.New(schemas.Config{
		URLs: s.registry,
		User: s.settings.String("schema.registry.basic.auth.user.info"),
	})
}

func v2Config(setup *restSetup, address string, registry *schemas.Client) v2.Config {
	settings := setup.settings
	c := v2.Config{
		Client:     setup.clients,
		Producer:   setup.producer,
		Consumer:   setup.consumer,
		URL:        address,
		ID:         settings.String("rest.id"),
		Schemas:    registry,
		Instances:  setup.instances,
		Idle:       settings.Duration("rest.consumer.instance.timeout.ms"),
		FetchBytes: settings.Int64("rest.consumer.request.max.bytes"),
		Log:        setup.log,
	}
	c.Instances.Wait = settings.Duration("rest.consumer.request.timeout.ms")
	c.Instances.MinBytes = settings.Int64("rest.fetch.min.bytes")
	return c
}

// advertisedURL returns the address for answers, or "" for the one that the client has used.
func (s *restServer) advertisedURL(setup *restSetup) string {
	if all := setup.settings.List("rest.advertised.listeners"); len(all) > 0 {
		return all[0]
	}
	host := setup.settings.String("rest.host.name")
	if host == "" {
		return ""
	}
	port := s.http.Sockets()[0].Addr().(*net.TCPAddr).Port
	return "http://" + net.JoinHostPort(host, fmt.Sprint(port))
}

// ServeHTTP answers with status 503 until the broker of this process runs.
func (s *restServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	mux := s.opened()
	if mux == nil {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprintln(w, `{"error_code":50302,"message":"The REST proxy is starting"}`)
		return
	}
	mux.ServeHTTP(w, r)
}

// Close stops the proxy. Consumer instances leave their groups, so the cluster must still run.
func (s *restServer) Close() {
	s.http.Close()
	s.later.Store(nil)
	s.pause()()
}

// describeURLs returns the addresses of the proxy for a message.
func (s *restServer) describeURLs() string { return strings.Join(s.http.URLs(), ",") }
