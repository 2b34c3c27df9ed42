package schemas

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/config/confluent"
	"weir/internal/report/audit"
	"weir/protocol"
	"weir/schema"
	"weir/security"
	"weir/security/web"
	"weir/services/registry"
)

// maxConnections limits the connections to a schema registry: each producer and consumer keeps at
// least one.
const maxConnections = 10_000

// Config says how a registry serves clients, and how it reaches its cluster.
type Config struct {
	Settings *confluent.Registry
	// Connect returns the options of the Kafka client. It is called when the topic is opened.
	Connect func() ([]kgo.Opt, error)
	// Origin, if set, returns a number that changes when the cluster is replaced by another one.
	Origin func() uint64
	// Gate authenticates callers, and OpenGate does so for authentication.skip.paths. Without them, every
	// client may do everything.
	Gate, OpenGate *web.Gate
	// Permissions returns what a caller may do.
	Permissions func(context.Context, *web.Caller) (registry.User, error)
	// Relay, if set, connects a caller to the registry with a URL in another broker, or returns nil.
	Relay func(ctx context.Context, url string, who *web.Caller) net.Conn
	// SSL and TLS, if set, replace Settings.TLS.
	SSL     *security.SSL
	TLS     *tls.Config
	Proxies web.Proxies
	Audit   *audit.Log
	Version string // of this program
	Log     *slog.Logger
}

// Server is a schema registry.
type Server struct {
	Config
	http  *web.Server
	topic *topic
	api   http.Handler
	outer atomic.Pointer[http.Handler] // see Wrap

	instance string // see protocol.RegistryReport
}

// Listen opens the HTTP listeners of a registry.
func Listen(c Config) (*Server, error) {
	s := &Server{Config: c, instance: rand.Text()}
	if _, valid := schema.ParseLevel(c.Settings.Level); !valid && c.Settings.Level != "" {
		return nil, fmt.Errorf("schema.compatibility.level=%s: must be none, backward, forward, full, "+
			"backward_transitive, forward_transitive or full_transitive", c.Settings.Level)
	}
	if name := c.Settings.KeyTopic; name != "" && !protocol.IsKeyTopic(name) {
		c.Log.Warn("a reset deletes the encryption keys, and branch.topics can omit them: begin their topic's name with "+
			protocol.KeyTopic, "dek.registry.topic", name)
	}
	listeners, err := s.listeners()
	if err != nil {
		return nil, err
	}
	s.topic = newTopic(s)
	api := sync.OnceValue(s.newAPI)
	s.api = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { api().ServeHTTP(w, s.authenticate(w, r)) })
	s.outer.Store(&s.api)
	// The first request can come before all listeners are open, and needs their addresses.
	listening := make(chan struct{})
	defer close(listening)
	s.http, err = startPages(listeners, []web.Page{{
		Pattern: "/",
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			<-listening
			switch {
			case s.serveInstance(w, r):
			case web.InternalCaller(r) != nil:
				s.api.ServeHTTP(w, r)
			default:
				(*s.outer.Load()).ServeHTTP(w, r)
			}
		}),
	}})
	return s, err
}

// Wrap puts a handler around the API for the requests to its ports. The broker's own services bypass it.
func (s *Server) Wrap(around func(http.Handler) http.Handler) { s.outer.Store(new(around(s.api))) }

// startPages is web.Start, except in a test.
var startPages = web.Start

// listeners reads the addresses, and the certificates for those with TLS.
func (s *Server) listeners() (c web.Config, err error) {
	c = web.Config{Name: "the schema registry", AnyHost: true, MaxConnections: maxConnections, Log: s.Log,
		TLS: s.TLS, Proxies: s.Proxies, Audit: s.Audit}
	// Other registries forward the requests of browsers to host.name.
	c.ChecksBrowsers, c.Hosts, c.HostsAre = true, append([]string{s.Settings.HostName}, s.Settings.Hosts...), "the config http.hosts"
	c.Origins = s.Settings.Origins
	c.OriginMethods = s.Settings.Methods
	for _, l := range s.Settings.Listeners {
		if l.Secured {
			c.SecuredAddresses = append(c.SecuredAddresses, l.Address)
		} else {
			c.Addresses = append(c.Addresses, l.Address)
		}
	}
	web.WarnIfUnverified(s.Log, s.Settings.TLS.Lookup, c.Addresses)
	if s.SSL != nil || len(s.Settings.TLS) == 0 && len(c.SecuredAddresses) == 0 {
		return c, nil
	}
	if s.SSL, err = web.OpenSSL(c.Name, s.Settings.TLS.Lookup, s.Log); err != nil {
		return c, err
	}
	if len(c.SecuredAddresses) > 0 {
		c.TLS, err = s.SSL.Server()
	}
	return c, err
}

func (s *Server) newAPI() http.Handler {
	return registry.New(registry.Config{
		Store:            s.topic,
		Keys:             func(ctx context.Context) (registry.Store, error) { return s.topic.opened().Keys(ctx) },
		ClusterID:        s.topic.ClusterID,
		Group:            s.Settings.Group,
		Version:          s.Version,
		Log:              s.Log,
		LogIn:            s.logIn,
		Realm:            "Kafka",
		Audit:            s.Audit,
		Prepare:          s.topic.Prepare,
		FixedModes:       s.Settings.FixedModes,
		RejectsSensitive: s.Settings.HasEncoderSecret,
		Forwards:         s.clientForLeader(),
		ForwardedHeaders: s.Settings.ForwardedHeaders,
	})
}

// clientForLeader returns the client that sends requests to the registry that writes. It has the
// certificates of this registry.
func (s *Server) clientForLeader() *http.Client {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	if s.SSL != nil {
		transport.DialTLSContext = s.dialLeader
	}
	return &http.Client{Transport: toLeader{s, transport}}
}

func (s *Server) dialLeader(ctx context.Context, network, address string) (net.Conn, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	dialer := tls.Dialer{Config: s.SSL.Client(host)}
	return dialer.DialContext(ctx, network, address)
}

// Open opens the topic now, and not at the first request. After a temporary error, it waits as
// long as the settings say, because registries often start together with their brokers.
func (s *Server) Open(ctx context.Context) error {
	limit := time.After(s.Settings.Patience)
	for {
		err := s.topic.Prepare(ctx)
		if !isTemporary(err) {
			return err
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-limit:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// isTemporary reports whether an error can end by itself while a cluster starts. A replication factor is invalid until
// the listed brokers are unfenced.
func isTemporary(err error) bool {
	network, isNetwork := errors.AsType[*net.OpError](err)
	return isNetwork && network.Op == "dial" || kerr.IsRetriable(err) || kgo.IsRetryableBrokerErr(err) ||
		errors.Is(err, kerr.InvalidReplicationFactor)
}

// Reset forgets all schemas but those that the cluster has since its own reset.
func (s *Server) Reset(ctx context.Context) error { return s.topic.reset(ctx) }

// URLs returns the addresses of the registry.
func (s *Server) URLs() []string { return s.http.URLs() }

// AdvertisedURL returns the address at which other registries reach this one, or "" if it is unknown.
func (s *Server) AdvertisedURL() string {
	url, _ := s.ownAddress() // opening the topic reports the error
	return url
}

// Transport sends a caller's requests to the registry in memory.
func (s *Server) Transport(who *web.Caller) http.RoundTripper { return s.http.Transport(who) }

// ServeCaller serves a relay from another broker.
func (s *Server) ServeCaller(nc net.Conn, who *web.Caller) { s.http.ServeCaller(nc, who) }

// Close stops the registry.
func (s *Server) Close() {
	s.http.Close()
	s.topic.close()
}

// ownAddress returns the address at which other registries reach this one. It is the address of the
// first listener with the scheme that registries use for each other, or else of the first listener.
func (s *Server) ownAddress() (string, error) {
	urls := s.http.URLs()
	first := 0
	for i := len(urls) - 1; i >= 0; i-- {
		if strings.HasPrefix(urls[i], s.Settings.Scheme+"://") {
			first = i
		}
	}
	scheme, _, _ := strings.Cut(urls[first], "://")
	bound := s.http.Sockets()[first].Addr().(*net.TCPAddr)
	host := s.Settings.HostName
	if host == "" {
		host = bound.IP.String()
	}
	if s.Settings.HostName == "" && bound.IP.IsUnspecified() {
		name, err := os.Hostname()
		if err != nil {
			return "", fmt.Errorf("cannot determine the host name: %w", err)
		}
		host = name
	}
	port := bound.Port
	if s.Settings.Port != 0 {
		port = s.Settings.Port
	}
	return scheme + "://" + net.JoinHostPort(host, fmt.Sprint(port)), nil
}
