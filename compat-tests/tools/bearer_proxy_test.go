package tools

import (
	"crypto/tls"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	compat "weir/compat-tests"
)

// tunnel is an HTTP proxy that reaches issuer.test, a name that nobody else knows.
type tunnel struct {
	to    string
	count atomic.Int32 // of connections
}

func (x *tunnel) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodConnect || r.Host != "issuer.test:443" {
		http.Error(w, r.Method+" "+r.Host, http.StatusForbidden)
		return
	}
	server, err := net.Dial("tcp", x.to)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	defer server.Close()
	client, _, err := w.(http.Hijacker).Hijack()
	if err != nil {
		return
	}
	defer client.Close()
	x.count.Add(1)
	if _, err := io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n"); err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(server, client)
		server.Close()
	}()
	_, _ = io.Copy(client, server)
}

// An OAuth server that only an HTTP proxy reaches gives a broker its keys, and clients their
// tokens.
func TestOAuthServerBehindAnHTTPProxy(t *testing.T) {
	issuer := compat.NewIssuer(t)
	files := compat.NewCertificates(t, t.TempDir())
	certificate, err := tls.LoadX509KeyPair(files.Server, files.Server)
	if err != nil {
		t.Fatal(err)
	}
	routes := http.NewServeMux()
	routes.HandleFunc("GET /keys", func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, issuer.Keys) })
	routes.HandleFunc("POST /token", func(w http.ResponseWriter, r *http.Request) {
		id, _, _ := r.BasicAuth()
		json.NewEncoder(w).Encode(map[string]string{"access_token": issuer.Token(t, id, time.Now().Add(time.Hour))})
	})
	server := httptest.NewUnstartedServer(routes)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}}
	server.StartTLS()
	defer server.Close()
	through := &tunnel{to: server.Listener.Addr().String()}
	proxy := httptest.NewServer(through)
	defer proxy.Close()
	host, port, _ := net.SplitHostPort(proxy.Listener.Addr().String())
	options := "-Dhttps.proxyHost=" + host + " -Dhttps.proxyPort=" + port

	var settings []string
	for _, s := range issuer.Settings() {
		switch name, _, _ := strings.Cut(s, "="); name {
		case "sasl.oauthbearer.jwks.endpoint.url":
			s = name + "=https://issuer.test/keys"
		case "KAFKA_OPTS":
			s = name + "=" + options
		}
		settings = append(settings, s)
	}
	t.Setenv("SSL_CERT_FILE", files.CA) // Kafka's JVM has a list of authorities of its own
	b := compat.StartSecured(t, settings...)
	if b.IsKafka() {
		t.Skip("Kafka does not read SSL_CERT_FILE")
	}
	if through.count.Load() == 0 {
		t.Error("the broker did not use the proxy")
	}
	topic := compat.CreateTopic(t, b.Broker, 1)
	const kafka = "org.apache.kafka.common.security.oauthbearer."
	file := filepath.Join(t.TempDir(), "client.properties")
	text := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.login.callback.handler.class=" + kafka +
		"OAuthBearerLoginCallbackHandler\nsasl.oauthbearer.token.endpoint.url=https://issuer.test/token\n" +
		"sasl.oauthbearer.client.credentials.client.id=orders-app\nsasl.oauthbearer.client.credentials.client.secret=change-me\n" +
		"sasl.jaas.config=" + kafka + "OAuthBearerLoginModule required;\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	weir, err := compat.Binary()
	if err != nil {
		t.Fatal(err)
	}
	for name, value := range map[string]string{"KAFKA_OPTS": options, "HTTPS_PROXY": proxy.URL} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(name, value)
			r := run(t, nil, weir, "kafka-topics", "--bootstrap-server", b.SASL, "--list", "--command-config", file)
			if !strings.Contains(r.stdout, topic) {
				t.Errorf("no topic %s in:\n%s%s", topic, r.stdout, r.stderr)
			}
		})
	}
}
