package commands

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/internal/report/status"
	"weir/internal/text/cmdline"
	"weir/proxy"
	"weir/proxy/filter"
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
		"127.0.0.1:1":                "connection refused",
		web.Listener.Addr().String(): "A web server responds",
		secured:                      "uses TLS, and the client does not",
		login.Addr():                 "requires SASL authentication",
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
	want := "run: weir doctor " + server + " --command-config " + cmdline.Quote(file)
	if err == nil || !strings.HasSuffix(err.Error(), want) {
		t.Errorf("got the error %v, want %q at its end", err, want)
	}
}

// outdated is a filter that acts like a broker with outdated metadata and a problem.
type outdated struct{}

func (outdated) Hooks() []filter.Hook {
	return []filter.Hook{
		filter.OnRequest(func(*filter.Exchange, *kmsg.MetadataRequest) (kmsg.Response, error) {
			return nil, errors.New("outdated")
		}),
		filter.OnRequest(func(*filter.Exchange, *kmsg.DescribeClusterRequest) (kmsg.Response, error) {
			return nil, errors.New("outdated")
		}),
		filter.OnResponse(func(_ *filter.Exchange, r *kmsg.DescribeQuorumResponse) error {
			(&status.Survey{Nodes: map[int32]*status.NodeReport{1: {NotReady: "its disk is hung"}}}).AddTo(r)
			return nil
		}),
	}
}

// Bootstrap servers that are frozen or close connections do not fail a command if another one
// responds. If the only one closes connections, the error has its problem.
func TestSickBootstrapServers(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for timeouts")
	}
	t.Parallel()
	b := brokertest.Start(t)
	p, err := proxy.Start(proxy.Config{Clusters: []proxy.Cluster{{Upstream: []string{b.Addr()}, Listen: "127.0.0.1:0",
		Filters: []filter.Filter{outdated{}}}}})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	frozen, err := net.Listen("tcp", "127.0.0.1:0") // accepts connections and never responds
	if err != nil {
		t.Fatal(err)
	}
	defer frozen.Close()
	sh := shell{t, Options{Server: strings.Join([]string{frozen.Addr().String(), p.Addr(), b.Addr()}, ",")}}
	text := sh.try("", func(ctx context.Context, s *Session) error {
		for range 6 { // the client asks the servers in turn
			if _, err := s.Request(ctx, kmsg.NewPtrMetadataRequest()); err != nil {
				return err
			}
		}
		return s.ShowBrokers(ctx, nil)
	})
	if !strings.HasPrefix(text, "SERVER: 1 broker\n") {
		t.Errorf("got:\n%s", text)
	}

	file := filepath.Join(t.TempDir(), "client.properties")
	if err := os.WriteFile(file, []byte("default.api.timeout.ms=100\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err = Connect(t.Context(), Options{Server: p.Addr(), Config: file}, Streams{})
	if want := "use another broker\nnode 1: its disk is hung"; err == nil || !strings.HasSuffix(err.Error(), want) {
		t.Errorf("got the error %v, want %q at its end", err, want)
	}
}
