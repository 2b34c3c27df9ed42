package services

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"weir/cmd/weir/internal/container"
	"weir/schema/remote"
	"weir/security/web"
	"weir/services/rest"
	"weir/services/rest/schemas"
	v2 "weir/services/rest/v2"
	v3 "weir/services/rest/v3"
)

// restConnections limits the connections to a REST proxy.
const restConnections = 10_000

// restServer is a REST proxy with its HTTP listener.
type restServer struct {
	http  *web.Server
	setup *RESTSetup
	proxy atomic.Pointer[rest.Proxy]   // nil until start, and during a pause
	outer atomic.Pointer[http.Handler] // if set, it gets the requests, and calls serve

	opening sync.Mutex // held while the proxy opens, closes or is paused
}

// listenForREST opens the HTTP listener of a REST proxy.
func listenForREST(setup *RESTSetup) (s *restServer, err error) {
	s, c := &restServer{setup: setup}, setup.port
	c.Name, c.AnyHost, c.MaxConnections, c.Log = "the REST proxy", true, restConnections, setup.log
	c.ChecksBrowsers, c.HostsAre = true, "the config "+hostsConfig
	c.Hosts = append(c.Hosts, setup.settings.String("rest.host.name"))
	for _, address := range setup.settings.List("rest.advertised.listeners") {
		if u, err := url.Parse(address); err == nil {
			c.Hosts = append(c.Hosts, u.Hostname())
		}
	}
	c.Origins = setup.settings.List("rest.access.control.allow.origin")
	c.OriginMethods = setup.settings.List("rest.access.control.allow.methods")
	s.http, err = web.Start(c, []web.Page{{Pattern: "/", Handler: s}})
	if err != nil {
		setup.tokens.Close()
	}
	return s, err
}

// start begins to serve clients. It does not connect to the cluster yet.
func (s *restServer) start() {
	setup, address := s.setup, s.advertisedURL(s.setup)
	c := rest.Config{Gate: setup.gate, Schemas: setup.newSchemas(), Audit: setup.audit}
	if setup.settings.Bool("rest.api.v2.enable") {
		c.V2 = new(v2Config(setup, address))
	}
	if setup.settings.Bool("rest.api.v3.enable") {
		c.V3 = &v3.Config{Client: slices.Concat(setup.clients, setup.producer), URL: address, Log: setup.log}
	}
	s.proxy.Store(rest.New(c))
}

// opened returns the handler, or nil if the broker of this process does not run yet.
func (s *restServer) opened() *rest.Proxy {
	if proxy := s.proxy.Load(); proxy != nil {
		return proxy
	}
	s.opening.Lock()
	defer s.opening.Unlock()
	return s.proxy.Load()
}

// pause closes the Kafka clients and consumer instances, and so forgets all topics and schemas. New
// requests wait until the caller calls resume.
func (s *restServer) pause() (resume func()) {
	s.opening.Lock()
	proxy := s.proxy.Swap(nil)
	if proxy == nil {
		return s.opening.Unlock
	}
	proxy.Close()
	return func() {
		s.start()
		s.opening.Unlock()
	}
}

// newSchemas implements rest.Config.Schemas.
func (s *RESTSetup) newSchemas() func(*web.Place) *schemas.Client {
	var shared *schemas.Client
	if len(s.registry) > 0 {
		shared = schemas.New(remote.Config{URLs: s.registry, Transport: s.registryTransport,
			User: s.settings.String(registryUser), Log: s.log}, s.origin)
		shared.IgnoreEncryptRules = s.settings.Bool("rest.ignore.encrypt.rules")
	}
	return func(p *web.Place) *schemas.Client {
		if shared == nil || s.registryAs == nil {
			return shared
		}
		return shared.As(s.registryAs(p))
	}
}

func v2Config(setup *RESTSetup, address string) v2.Config {
	settings := setup.settings
	c := v2.Config{
		Client:     setup.clients,
		Producer:   setup.producer,
		Consumer:   setup.consumer,
		URL:        address,
		ID:         settings.String("rest.id"),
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
func (s *restServer) advertisedURL(setup *RESTSetup) string {
	if all := setup.settings.List("rest.advertised.listeners"); len(all) > 0 {
		return all[0]
	}
	host := setup.settings.String("rest.host.name")
	if host == "" {
		return ""
	}
	port := s.http.Sockets()[0].Addr().(*net.TCPAddr).Port
	scheme, _, _ := strings.Cut(s.http.URLs()[0], "://")
	return scheme + "://" + net.JoinHostPort(host, fmt.Sprint(port))
}

// ServeHTTP implements http.Handler.
func (s *restServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if outer := s.outer.Load(); outer != nil {
		(*outer).ServeHTTP(w, r)
	} else {
		s.serve(w, r)
	}
}

// serve responds with status 503 until the broker of this process runs.
func (s *restServer) serve(w http.ResponseWriter, r *http.Request) {
	proxy := s.opened()
	if proxy == nil {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprintln(w, `{"error_code":50302,"message":"The REST proxy is starting"}`)
		return
	}
	proxy.ServeHTTP(w, r)
}

// Close stops the proxy. Consumer instances leave their groups, so the cluster must still run.
func (s *restServer) Close() {
	s.http.Close()
	s.opening.Lock()
	defer s.opening.Unlock()
	if proxy := s.proxy.Swap(nil); proxy != nil {
		proxy.Close()
	}
	s.setup.audit.Close()
	s.setup.tokens.Close()
}

// RunREST serves the API until ctx ends.
func RunREST(ctx context.Context, p Process, setup *RESTSetup) error {
	s, err := listenForREST(setup)
	if err != nil {
		return explainPort(err, "WEIR_REST_LISTENERS")
	}
	defer s.Close()
	s.start()
	for _, url := range s.http.URLs() {
		fmt.Fprintf(p.Out, "REST proxy: %s is a client of %s\n", url, setup.cluster)
	}
	if container.IsContainer(p.Environ) {
		container.AnnounceService(p.Out)
	}
	<-ctx.Done()
	return nil
}
