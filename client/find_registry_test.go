package client

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"weir/protocol"
	"weir/security/securitytest"
)

func TestRegistryAddresses(t *testing.T) {
	type listeners = []protocol.RegistryListener
	for _, c := range []struct {
		broker string
		listeners
		want string
	}{
		{"kafka", listeners{{Port: 1}}, "http://kafka:1"},
		{"::1", listeners{{Port: 1}}, "http://[::1]:1"},
		{"kafka", listeners{{Host: "127.0.0.1", Port: 1}}, "http://127.0.0.1:1"},
		{"localhost", listeners{{Host: "172.17.0.2", Port: 1}}, "http://172.17.0.2:1 http://localhost:1"},
		{"kafka", listeners{{Port: 1}, {Port: 2, TLS: true}, {Host: "kafka", Port: 1}}, "https://kafka:2 http://kafka:1"},
	} {
		r := ReportedRegistry{protocol.RegistryReport{Listeners: c.listeners}, c.broker}
		if got := strings.Join(r.urls(), " "); got != c.want {
			t.Errorf("%+v: got %s, want %s", r, got, c.want)
		}
	}
}

func TestVerifyRegistry(t *testing.T) {
	var requests atomic.Int32
	serve := func(response string, certificate ...tls.Certificate) protocol.RegistryListener {
		s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			requests.Add(1)
			if r.Header.Get("Authorization") != "" || r.TLS != nil && len(r.TLS.PeerCertificates) > 0 {
				t.Error("a discovered address has received credentials")
			}
			fmt.Fprint(w, response)
		}))
		s.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug)
		t.Cleanup(s.Close)
		if s.TLS = (&tls.Config{Certificates: certificate, ClientAuth: tls.RequestClientCert}); certificate != nil {
			s.StartTLS()
		} else {
			s.Start()
		}
		return protocol.RegistryListener{Port: s.Listener.Addr().(*net.TCPAddr).Port, TLS: certificate != nil}
	}
	ca := securitytest.NewCA(t, t.TempDir(), "ca")
	issue := func(host string) tls.Certificate {
		pair, err := tls.LoadX509KeyPair(ca.Issue(t, host, host))
		if err != nil {
			t.Fatal(err)
		}
		return pair
	}
	type listeners = []protocol.RegistryListener
	own, secured, store := serve(`"own"`), serve(`"own"`, issue("localhost")), ca.KeyStore(t)
	for name, c := range map[string]struct {
		listeners
		protocol   string
		needsLogin bool
		want       string
		requests   int32
	}{
		"own":              {listeners{own}, "PLAINTEXT", false, "found http://localhost:", 1},
		"second address":   {listeners{serve(`"other"`), own}, "PLAINTEXT", false, fmt.Sprint("found http://localhost:", own.Port), 2},
		"another cluster":  {listeners{serve(`"other"`)}, "PLAINTEXT", false, "another server responds", 1},
		"no registry":      {listeners{serve(`<html>`)}, "PLAINTEXT", false, "another server responds", 1},
		"none":             {nil, "PLAINTEXT", false, ErrNoRegistryReported.Error(), 0},
		"login":            {listeners{own}, "SASL_PLAINTEXT", true, "requires authentication", 0},
		"without TLS":      {listeners{own}, "sasl_ssl", false, "does not use TLS", 0},
		"with TLS":         {listeners{own, secured}, "SSL", false, "found https://localhost:", 1},
		"wrong host, HTTP": {listeners{own, serve(`"own"`, issue("other.invalid"))}, "SSL", false, "does not respond", 0},
	} {
		p := Properties{"security.protocol": c.protocol, "basic.auth.user.info": "a:b", "bearer.auth.token": "secret"}
		for _, prefix := range []string{"ssl.", "schema.registry.ssl."} {
			maps.Copy(p, Properties{prefix + "keystore.type": "PEM", prefix + "keystore.location": store,
				prefix + "endpoint.identification.algorithm": ""})
		}
		p["ssl.truststore.type"], p["ssl.truststore.location"] = "PEM", ca.File
		requests.Store(0)
		r := ReportedRegistry{protocol.RegistryReport{Listeners: c.listeners, Instance: "own", NeedsLogin: c.needsLogin}, "localhost"}
		found, err := r.Verify(t.Context(), p)
		got := "found " + found["schema.registry.url"]
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) || requests.Load() != c.requests {
			t.Errorf("%s: got %q after %d requests, want %q after %d", name, got, requests.Load(), c.want, c.requests)
		}
		isCredential := func(key string) bool { return strings.Contains(key, "auth") || strings.Contains(key, "keystore") }
		if slices.ContainsFunc(slices.Collect(maps.Keys(found)), isCredential) {
			t.Errorf("%s: the configs have credentials: %v", name, found)
		}
	}
}
