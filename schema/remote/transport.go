package remote

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"

	"weir/security"
	"weir/security/jaas"
	"weir/security/tokens"
)

// transportConnections limits the connections of a NewTransport to each address.
const transportConnections = 8

// NewTransport returns a Config.Transport for the configs ssl.* and bearer.auth.* of Confluent's
// registry clients, after a prefix such as "schema.registry.". As in Confluent's serializers,
// bearer.auth.* may also lack the prefix. It returns nil if there are no such configs.
func NewTransport(configs map[string]string, prefix string) (http.RoundTripper, error) {
	own := map[string]string{}
	for name, value := range configs {
		if rest, ok := strings.CutPrefix(name, prefix); ok {
			own[rest] = value
		} else if _, isSet := configs[prefix+name]; !isSet && strings.HasPrefix(name, "bearer.auth.") {
			own[name] = value
		}
	}
	ssl, err := security.OptionsSSL(own)
	if err != nil {
		return nil, fmt.Errorf("%sssl.*: %w", prefix, err)
	}
	token, err := readToken(own)
	if err != nil {
		return nil, fmt.Errorf("%sbearer.auth.*: %w", prefix, err)
	}
	if ssl == nil && token == nil {
		return nil, nil
	}
	var secure func(host string) *tls.Config
	if ssl != nil {
		secure = ssl.Client
	}
	if token == nil {
		return newTransport(secure), nil
	}
	return &bearer{newTransport(secure), token, own["bearer.auth.logical.cluster"], own["bearer.auth.identity.pool.id"]}, nil
}

// NewTransportWith is NewTransport for certificates that are already loaded and a fixed token. Either
// may be missing.
func NewTransportWith(certificates *security.TLS, token string) http.RoundTripper {
	var secure func(host string) *tls.Config
	if certificates != nil {
		secure = certificates.Client
	}
	if token == "" {
		return newTransport(secure)
	}
	return &bearer{next: newTransport(secure), token: fixedToken(token)}
}

// newTransport returns a transport that connects with the TLS configuration of secure, unless that is nil.
func newTransport(secure func(host string) *tls.Config) *http.Transport {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.MaxConnsPerHost = transportConnections
	transport.MaxIdleConnsPerHost = transportConnections
	if secure != nil {
		transport.Proxy = nil // through a proxy, net/http would ignore the dialer and its trust store
		transport.DialTLSContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, transport.TLSHandshakeTimeout)
			defer cancel()
			host, _, _ := net.SplitHostPort(address)
			return (&tls.Dialer{Config: secure(host)}).DialContext(ctx, network, address)
		}
	}
	return transport
}

// NewTransportOrWarn is like NewTransport, but ignores all of the configs if one is unusable. Files for
// Confluent's programs may name plugins or stores that the registry does not require, and must keep working.
func NewTransportOrWarn(configs map[string]string, prefix string, warn func(message string, args ...any)) http.RoundTripper {
	transport, err := NewTransport(configs, prefix)
	if err != nil {
		warn("ignoring the TLS and token configs for the schema registry: " + err.Error())
	}
	return transport
}

// SendsToken reports whether a result of NewTransport authenticates with a bearer token.
func SendsToken(t http.RoundTripper) bool {
	_, ok := t.(*bearer)
	return ok
}

type tokenSource = func(context.Context) (string, error)

func fixedToken(token string) tokenSource {
	return func(context.Context) (string, error) { return token, nil }
}

// readToken returns nil if no token is configured.
func readToken(configs map[string]string) (tokenSource, error) {
	switch source, token := configs["bearer.auth.credentials.source"], configs["bearer.auth.token"]; {
	case source == "" && token == "":
		return nil, nil
	case source == "OAUTHBEARER":
		return readIssuer(configs)
	case source != "" && source != "STATIC_TOKEN":
		return nil, fmt.Errorf("the credentials source %s is not supported: use STATIC_TOKEN or OAUTHBEARER", source)
	case token == "":
		return nil, errors.New("STATIC_TOKEN needs bearer.auth.token")
	default:
		return fixedToken(token), nil
	}
}

// readIssuer translates Confluent's configs for the grant client_credentials to Kafka's.
func readIssuer(configs map[string]string) (tokenSource, error) {
	kafka := map[string]string{
		"sasl.login.callback.handler.class": "OAuthBearerLoginCallbackHandler",
		"sasl.oauthbearer.scope":            configs["bearer.auth.scope"],
		"sasl.oauthbearer.sub.claim.name":   configs["bearer.auth.sub.claim.name"],
	}
	for _, name := range [...]struct{ confluent, kafka string }{
		{"bearer.auth.issuer.endpoint.url", "sasl.oauthbearer.token.endpoint.url"},
		{"bearer.auth.client.id", "sasl.oauthbearer.client.credentials.client.id"},
		{"bearer.auth.client.secret", "sasl.oauthbearer.client.credentials.client.secret"},
	} {
		if configs[name.confluent] == "" {
			return nil, fmt.Errorf("OAUTHBEARER needs %s", name.confluent)
		}
		kafka[name.kafka] = configs[name.confluent]
	}
	source, err := tokens.Open(tokens.Config{
		Get:    func(name string) (string, bool) { v, ok := kafka[name]; return v, ok },
		Module: jaas.Module{Options: configs}, // ssl.* also applies to the issuer
	})
	if err != nil {
		return nil, err
	}
	return source.Token, nil
}

// bearer adds a token to each request that has no credentials yet.
type bearer struct {
	next          http.RoundTripper
	token         tokenSource
	cluster, pool string // for Confluent Cloud
}

// RoundTrip implements http.RoundTripper.
func (b *bearer) RoundTrip(q *http.Request) (*http.Response, error) {
	if q.Header.Get("Authorization") != "" {
		return b.next.RoundTrip(q)
	}
	token, err := b.token(q.Context())
	if err != nil {
		if q.Body != nil {
			q.Body.Close()
		}
		return nil, err
	}
	q = q.Clone(q.Context())
	q.Header.Set("Authorization", "Bearer "+token)
	if b.cluster != "" {
		q.Header.Set("target-sr-cluster", b.cluster)
	}
	if b.pool != "" {
		q.Header.Set("Confluent-Identity-Pool-Id", b.pool)
	}
	return b.next.RoundTrip(q)
}
