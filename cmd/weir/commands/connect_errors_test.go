package commands

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/broker/brokertest"
)

// listenTLS returns the address of a server that closes each connection after the TLS handshake.
func listenTLS(t *testing.T) string {
	t.Helper()
	other := httptest.NewTLSServer(http.NotFoundHandler()) // has a certificate
	t.Cleanup(other.Close)
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: other.TLS.Certificates})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				_ = conn.(*tls.Conn).Handshake()
				conn.Close()
			}()
		}
	}()
	return l.Addr().String()
}

// A command says why it cannot connect, as the doctor does.
func TestReasons(t *testing.T) {
	web := httptest.NewServer(http.NotFoundHandler())
	defer web.Close()
	secured := listenTLS(t)
	login := brokertest.Start(t, brokertest.Set("listeners", "SASL_PLAINTEXT://127.0.0.1:0"),
		brokertest.Set("security.inter.broker.protocol", "SASL_PLAINTEXT"),
		brokertest.Set("sasl.enabled.mechanisms", "PLAIN"), brokertest.Set("sasl.mechanism.inter.broker.protocol",
			"PLAIN"),
		brokertest.Set("listener.name.sasl_plaintext.plain.sasl.jaas.config",
			`org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="a" user_a="a";`))
	for server, want := range map[string]string{
		"127.0.0.1:1":                "the connection is refused",
		web.Listener.Addr().String(): "A web server answers",
		secured:                      "uses TLS, and the client does not",
		login.Addr():                 "requires a login",
	} {
		_, err := Connect(t.Context(), Options{Server: server}, Streams{})
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "What to change: ") {
			t.Errorf("%s: got the error %v, want %q", server, err, want)
		}
	}
}

// The command for looking further has the properties file.
func TestHint(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0") // accepts connections and never answers
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	file := filepath.Join(t.TempDir(), "client.properties")
	if err := os.WriteFile(file, []byte("default.api.timeout.ms=100\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	server := silent.Addr().String()
	_, err = Connect(t.Context(), Options{Server: server, Config: file}, Streams{})
	want := "type: weir doctor " + server + " --command-config " + file
	if err == nil || !strings.HasSuffix(err.Error(), want) {
		t.Errorf("got the error %v, want %q at its end", err, want)
	}
}
