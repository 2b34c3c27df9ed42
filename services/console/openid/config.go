package openid

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"weir/internal/text/weburl"
	"weir/security"
)

const (
	prefix         = "console.oidc."
	requestTimeout = 10 * time.Second
	maxResponse    = 1 << 20
)

// ownParameters are those of the authorization request that no config may replace.
var ownParameters = []string{"client_id", "code_challenge", "code_challenge_method", "nonce", "redirect_uri",
	"response_mode", "response_type", "scope", "state"}

// New reads the configs console.oidc.*. It returns nil if they specify no provider, and does not
// connect.
func New(get security.Setting) (*Provider, error) {
	text := func(name string) string {
		value, _ := get(prefix + name)
		return value
	}
	p := &Provider{issuer: text("issuer.url"), usesIDToken: text("token") == "id",
		client: oauth2.Config{ClientID: text("client.id"), ClientSecret: text("client.secret")}}
	if p.issuer == "" && p.client.ClientID == "" {
		return nil, nil
	}
	issuer, err := weburl.Parse(p.issuer)
	switch {
	case err != nil || issuer.Scheme != "https" && issuer.Scheme != "http" || issuer.User != nil:
		return nil, errors.New(prefix + "issuer.url must be a URL such as https://login.example.com/realms/main")
	case p.client.ClientID == "":
		return nil, errors.New(prefix + "client.id is missing: register the console as a client of the provider")
	case !slices.Contains([]string{"", "access", "id"}, text("token")):
		return nil, errors.New(prefix + "token must be access or id")
	}
	p.client.Scopes = strings.Fields(strings.ReplaceAll(text("scopes"), ",", " "))
	if !slices.Contains(p.client.Scopes, oidc.ScopeOpenID) {
		p.client.Scopes = slices.Insert(p.client.Scopes, 0, oidc.ScopeOpenID)
	}
	parameters, err := url.ParseQuery(text("parameters"))
	if err != nil {
		return nil, fmt.Errorf("%sparameters must be a query such as audience=kafka: %w", prefix, err)
	}
	for name, values := range parameters {
		if slices.Contains(ownParameters, name) || len(values) > 1 {
			return nil, fmt.Errorf("%sparameters sets %s, which the request already has: remove it", prefix, name)
		}
		p.parameters = append(p.parameters, oauth2.SetAuthURLParam(name, values[0]))
	}
	store, format := text("ssl.truststore.location"), cmp.Or(text("ssl.truststore.type"), "PEM")
	ssl, err := security.NewSSL(func(name string) (string, bool) {
		switch name {
		case "ssl.truststore.location":
			return store, store != ""
		case "ssl.truststore.password": // only a Java store can have an empty one
			password, isSet := get(prefix + name)
			return password, password != "" || isSet && store != "" && !strings.EqualFold(format, "PEM")
		case "ssl.truststore.type":
			return format, store != ""
		}
		return "", false
	})
	if err != nil {
		return nil, fmt.Errorf("%sssl.truststore.location: %w", prefix, err)
	}
	p.key = []byte(rand.Text())
	p.http = &http.Client{Transport: &transport{ssl, issuer.Scheme == "https"}, Timeout: requestTimeout,
		// A redirect could take the client's secret to another host.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	return p, nil
}

// transport connects for each request, because a provider's endpoints can be on several hosts, and the
// trust store can change.
type transport struct {
	ssl      *security.SSL
	needsTLS bool
}

func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if t.needsTLS && r.URL.Scheme != "https" {
		return nil, errors.New("the issuer uses HTTPS, but this endpoint does not")
	}
	once := &http.Transport{Proxy: weburl.FindProxy, DisableKeepAlives: true, TLSClientConfig: t.ssl.Client(r.URL.Hostname())}
	resp, err := once.RoundTrip(r)
	if err == nil {
		resp.Body = http.MaxBytesReader(nil, resp.Body, maxResponse)
	}
	return resp, err
}
