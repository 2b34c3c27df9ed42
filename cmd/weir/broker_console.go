package main

import (
	"context"
	"crypto/tls"
	"errors"
	"iter"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"weir/broker"
	"weir/broker/metrics"
	"weir/broker/trace"
	"weir/client"
	"weir/config"
	"weir/console"
	"weir/security"
)

// console returns the handler for the web console, which shows the cluster of this broker. The
// console is a normal Kafka client, so the broker checks the permissions of its users.
func (b *running) console(s *config.Static, log *slog.Logger) http.Handler {
	var lock sync.Mutex
	var pages *console.Console
	open := func() (*console.Console, error) {
		lock.Lock()
		defer lock.Unlock()
		now := b.Load()
		if pages != nil || now == nil {
			return pages, nil
		}
		setup, err := consoleSetup(s, now.ClientListeners())
		if err == nil {
			setup.Log = log
			setup.Traffic = func() metrics.Traffic { return b.Load().Traffic() }
			setup.Trace = func(ctx context.Context, client string) (iter.Seq[trace.Exchange], bool) {
				return b.Load().TraceProcess(ctx, client)
			}
			if s.String("schema.registry.url") == "" {
				setup.Client["schema.registry.url"] = b.registry.url
				setup.RegistryLogin = b.registry.passwords
			}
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

// consoleSetup returns the client settings for the console. If clients of the broker must log in,
// users of the console must log in too.
func consoleSetup(s *config.Static, all []broker.ClientListener) (c console.Config, err error) {
	l, certified, err := consoleListener(s, all)
	if err != nil {
		return c, err
	}
	d := &ownDialer{told: net.JoinHostPort(l.AdvertisedHost, strconv.Itoa(int(l.AdvertisedPort))),
		bound: reachable(l.Bound)}
	if l.Protocol == config.SSL || l.Protocol == config.SASLSSL {
		get := (&config.Layers{Static: s}).ForListener(l.Name)
		d.ssl, err = security.NewSSL(func(name string) (string, bool) {
			// With SASL, users log in by name, so the console can use the broker's own certificate.
			// Without SASL, that certificate would give every user the broker's permissions.
			if l.Protocol == config.SSL &&
				(strings.HasPrefix(name, "ssl.keystore.") || strings.HasPrefix(name, "ssl.key.")) {
				return "", false
			}
			return get(name)
		})
	}
	c.Client = client.Properties{"bootstrap.servers": d.bound, "security.protocol": l.Protocol.String()}
	for _, name := range []string{"schema.registry.url", "schema.registry.basic.auth.user.info"} {
		c.Client[name] = s.String(name)
	}
	c.Name = d.told
	c.ReadOnly = s.Bool("console.read.only")
	c.Dial = d.dial
	if certified {
		c.DialWith = d.dialWith
	}
	return c, err
}

// consoleListener chooses the listener that the console connects to. It prefers a listener with
// SASL. Without an authorizer, the next choice is a listener without a login. The last choice is a
// listener where users log in with certificates, for which certified is true.
func consoleListener(
	s *config.Static, all []broker.ClientListener,
) (l *broker.ClientListener, certified bool, err error) {
	first := func(ok func(l *broker.ClientListener) bool) bool {
		i := slices.IndexFunc(all, func(x broker.ClientListener) bool { return ok(&x) })
		if i >= 0 {
			l = &all[i]
		}
		return i >= 0
	}
	is := func(p config.Protocol, auth ...string) func(l *broker.ClientListener) bool {
		return func(l *broker.ClientListener) bool {
			asks, _ := (&config.Layers{Static: s}).ForListener(l.Name)("ssl.client.auth")
			return l.Protocol == p && (auth == nil || slices.Contains(auth, strings.ToLower(asks)))
		}
	}
	authorizer := s.String("authorizer.class.name") != ""
	switch {
	case len(all) == 0:
		return nil, false, errors.New("this node has no client listener: open a broker's console")
	case first(is(config.SASLPlaintext)), first(is(config.SASLSSL)):
		return l, false, nil
	case !authorizer && (first(is(config.Plaintext)) || first(is(config.SSL, "", "none", "requested"))):
		return l, false, nil
	case first(is(config.SSL, "required", "requested")):
		return l, true, nil
	}
	return nil, false, errors.New("the console needs a listener with authentication, because this broker has an " +
		"authorizer: add a SASL_PLAINTEXT or SASL_SSL listener")
}

// reachable returns an address for connections to a socket that listens on all interfaces. Such a
// socket also accepts IPv4, and containers often have no IPv6.
func reachable(bound string) string {
	host, port, err := net.SplitHostPort(bound)
	if ip := net.ParseIP(host); err == nil && ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, port)
}

// ownDialer connects to this process's own broker at the address on which it listens, and to other
// brokers at their advertised addresses. In a container, the advertised address of the own broker
// may not be reachable.
type ownDialer struct {
	net.Dialer
	told, bound string
	ssl         *security.SSL
	user        *tls.Certificate // nil for the certificate of ssl, if there is one
}

// dialWith returns the function to connect as a user with a certificate.
func (d *ownDialer) dialWith(
	user tls.Certificate,
) func(ctx context.Context, network, address string) (net.Conn, error) {
	dialer := *d
	dialer.user = &user
	return dialer.dial
}

func (d *ownDialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	isOwn := address == d.told || address == d.bound
	target := address
	if isOwn {
		target = d.bound
	}
	conn, err := d.DialContext(ctx, network, target)
	if err != nil || d.ssl == nil {
		return conn, err
	}
	host, _, _ := net.SplitHostPort(address)
	setup := d.ssl.Client(host)
	if isOwn {
		setup.VerifyConnection = nil // the other end is this process
	}
	if d.user != nil {
		setup.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return d.user, nil }
	}
	secured := tls.Client(conn, setup)
	if err := secured.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, err
	}
	return secured, nil
}
