package schemas

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/config/confluent"
	"weir/security/securitytest"
	"weir/security/web"
)

func startServer(t *testing.T, broker string, settings confluent.Settings) *Server {
	t.Helper()
	read, err := confluent.ReadRegistry(settings)
	if err != nil {
		t.Fatal(err)
	}
	s, err := Listen(Config{
		Settings: read,
		Connect:  func() ([]kgo.Opt, error) { return []kgo.Opt{kgo.SeedBrokers(broker)}, nil },
		Log:      slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

func send(t *testing.T, c *http.Client, method, url, body string) string {
	t.Helper()
	q, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	resp, err := c.Do(q)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(answer))
}

// TestUnusedRegistry checks that a registry creates its topic only for a request that needs it.
func TestUnusedRegistry(t *testing.T) {
	b := brokertest.Start(t)
	s := startServer(t, b.Addr(), confluent.Settings{
		"listeners": "127.0.0.1:0", "kafkastore.topic": "own", "schema.compatibility.level": "full",
	})
	hasTopic := func() bool {
		client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		topics, err := kadm.NewClient(client).ListTopics(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return slices.Contains(topics.Names(), "own")
	}
	url := s.URLs()[0]
	for _, path := range []string{"/", "/schemas/types", "/v1/metadata/version", "/unknown"} {
		send(t, http.DefaultClient, "GET", url+path, "")
	}
	if hasTopic() {
		t.Error("the topic exists before a request needs it")
	}
	if got := send(t, http.DefaultClient, "GET", url+"/config", ""); !strings.Contains(got, "FULL") {
		t.Errorf("the level of compatibility is %s", got)
	}
	if !hasTopic() {
		t.Error("the registry does not use the topic of its settings")
	}
}

// TestTLS registers a schema at a registry that forwards it to another one. Both demand
// certificates.
func TestTLS(t *testing.T) {
	b := brokertest.Start(t, brokertest.Set("group.initial.rebalance.delay.ms", "0"))
	ca := securitytest.NewCA(t, t.TempDir(), "ca")
	cert, key := ca.Issue(t, "registry", "localhost")
	settings := confluent.Settings{
		"listeners":                      "https://127.0.0.1:0",
		"host.name":                      "localhost",
		"inter.instance.protocol":        "https",
		"ssl.client.authentication":      "REQUIRED",
		"ssl.truststore.type":            "PEM",
		"ssl.truststore.location":        ca.File,
		"ssl.keystore.type":              "PEM",
		"ssl.keystore.certificate.chain": readFile(t, cert),
		"ssl.keystore.key":               readFile(t, key),
	}
	leader := startServer(t, b.Addr(), settings)
	settings["leader.eligibility"] = "false"
	follower := startServer(t, b.Addr(), settings)
	for _, s := range []*Server{leader, follower} {
		if err := s.Open(t.Context()); err != nil {
			t.Fatal(err)
		}
		// A registry that may not lead must not be the only member of the group.
		if _, err := s.topic.Leader(t.Context()); err != nil {
			t.Fatal(err)
		}
	}

	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM([]byte(readFile(t, ca.File)))
	own, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	client := func(certificates ...tls.Certificate) *http.Client {
		return &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{
			RootCAs: trusted, ServerName: "localhost", Certificates: certificates,
		}}}
	}
	url := follower.URLs()[0] + "/subjects/s/versions"
	if got := send(t, client(own), "POST", url, `{"schema":"\"string\""}`); got != `{"id":1}` {
		t.Errorf("got %s", got)
	}
	if resp, err := client().Get(url); err == nil {
		resp.Body.Close()
		t.Errorf("a client without a certificate gets status %d", resp.StatusCode)
	}
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestRegistryBeforeBroker opens a registry whose broker does not answer at first.
func TestRegistryBeforeBroker(t *testing.T) {
	b := brokertest.Start(t)
	read, err := confluent.ReadRegistry(confluent.Settings{"listeners": "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	attempts := 0
	s, err := Listen(Config{
		Settings: read,
		Connect: func() ([]kgo.Opt, error) {
			if attempts++; attempts == 1 {
				return []kgo.Opt{kgo.SeedBrokers("127.0.0.1:1")}, nil
			}
			return []kgo.Opt{kgo.SeedBrokers(b.Addr())}, nil
		},
		Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	if err := s.Open(t.Context()); err != nil || attempts != 2 {
		t.Errorf("after %d attempts: %v", attempts, err)
	}
}

// TestEarlyRequest sends a request as soon as the first listener is open, as health checks do.
func TestEarlyRequest(t *testing.T) {
	b := brokertest.Start(t)
	answer := make(chan string, 1)
	startPages = func(c web.Config, pages []web.Page) (*web.Server, error) {
		server, err := web.Start(c, pages)
		if err != nil {
			return nil, err
		}
		r := httptest.NewRequest("GET", "/subjects", nil)
		w := httptest.NewRecorder()
		handled := make(chan struct{})
		go func() {
			defer close(handled)
			defer func() {
				if failure := recover(); failure != nil {
					w.WriteString(fmt.Sprint("panic: ", failure))
				}
				answer <- w.Body.String()
			}()
			pages[0].Handler.ServeHTTP(w, r)
		}()
		select {
		case <-handled: // the handler has not waited
		case <-time.After(100 * time.Millisecond):
		}
		return server, nil
	}
	defer func() { startPages = web.Start }()
	startServer(t, b.Addr(), confluent.Settings{"listeners": "127.0.0.1:0"})
	if got := strings.TrimSpace(<-answer); got != "[]" {
		t.Errorf("a request while the registry starts gets %s", got)
	}
}

// TestClosedRegistry checks that a registry does not create its topic while it stops.
func TestClosedRegistry(t *testing.T) {
	s := startServer(t, "127.0.0.1:1", confluent.Settings{"listeners": "127.0.0.1:0"})
	s.Close()
	if err := s.Open(context.Background()); err == nil {
		t.Error("a closed registry opens its topic")
	}
}

func TestInvalidSettings(t *testing.T) {
	for name, value := range map[string]string{
		"schema.compatibility.level": "half",
		"listeners":                  "https://127.0.0.1:0", // without a certificate
	} {
		read, err := confluent.ReadRegistry(confluent.Settings{name: value})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := Listen(Config{Settings: read, Log: slog.New(slog.DiscardHandler)}); err == nil {
			t.Errorf("%s=%s is accepted", name, value)
		}
	}
}

// The topic has no leader when the registry starts, as after a restart of all containers.
func TestOpenRetries(t *testing.T) {
	b := brokertest.Start(t)
	settings, err := confluent.ReadRegistry(confluent.Settings{"listeners": "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	for _, first := range []error{kerr.LeaderNotAvailable, kerr.TopicAuthorizationFailed} {
		failure := first
		s, err := Listen(Config{Settings: settings, Log: slog.New(slog.DiscardHandler), Connect: func() (_ []kgo.Opt, err error) {
			err, failure = failure, nil
			return []kgo.Opt{kgo.SeedBrokers(b.Addr())}, err
		}})
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Open(t.Context()); (err == nil) != kerr.IsRetriable(first) {
			t.Errorf("after %v: got %v", first, err)
		}
		s.Close()
	}
}
