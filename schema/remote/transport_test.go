package remote

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"weir/security"
	"weir/security/securitytest"
)

func TestTransport(t *testing.T) {
	ca := securitytest.NewCA(t, t.TempDir(), "ca")
	issuer := securitytest.NewIssuer(t, "app", "secret")
	stores := map[string]string{"ssl.keystore.type": "PEM", "ssl.keystore.location": ca.KeyStore(t),
		"ssl.truststore.type": "PEM", "ssl.truststore.location": ca.File, "ssl.client.auth": "required"}
	ssl, err := security.OptionsSSL(stores)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") == "Bearer wrong" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		fmt.Fprintf(w, `"<%s>"`, r.Header.Get("Authorization"))
	}))
	if server.TLS, err = ssl.Server(); err != nil {
		t.Fatal(err)
	}
	server.StartTLS()
	defer server.Close()
	url := strings.Replace(server.URL, "127.0.0.1", "localhost", 1)
	for want, more := range map[string]map[string]string{
		"<>":         nil,
		"<Bearer a>": {"bearer.auth.token": "a"},
		"<Bearer b>": {"bearer.auth.token": "a", "p.bearer.auth.token": "b"},
		"<Bearer ey": {"bearer.auth.credentials.source": "OAUTHBEARER", "bearer.auth.client.id": "app",
			"bearer.auth.client.secret": "secret", "bearer.auth.issuer.endpoint.url": issuer.TokenURL()},
		"credentials in bearer.auth.*": {"bearer.auth.token": "wrong"},
		"CUSTOM is not supported":      {"bearer.auth.credentials.source": "CUSTOM"},
		"unknown authority":            {"p.ssl.truststore.location": securitytest.NewCA(t, t.TempDir(), "other").File},
	} {
		configs := map[string]string{}
		for name, value := range stores {
			configs["p."+name] = value
		}
		maps.Copy(configs, more)
		got := ""
		transport, err := NewTransport(configs, "p.")
		if err == nil {
			err = New(Config{URLs: []string{url}, Setting: "user", Transport: transport}).get(t.Context(), "/", &got)
		}
		if !strings.Contains(fmt.Sprint(got, err), want) {
			t.Errorf("got %q, %v; want %s", got, err, want)
		}
	}
	if transport, err := NewTransport(stores, "p."); transport != nil || err != nil {
		t.Errorf("the stores for Kafka apply to the registry: %v", err)
	}
}
