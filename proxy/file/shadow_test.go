package file

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/proxy"
	"weir/security/securitytest"
)

// startFile runs a proxy with the configuration in a text, and returns the address of the first
// cluster.
func startFile(t *testing.T, text string) string {
	t.Helper()
	log := slog.New(slog.NewTextHandler(t.Output(), nil))
	f, err := ReadLogged(write(t, text), log)
	if err != nil {
		t.Fatal(err)
	}
	p, err := proxy.Start(proxy.Config{Clusters: f.Clusters, Logger: log})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		p.Close()
		f.Close()
	})
	return p.Addr()
}

// The filter shadow reaches the second cluster with TLS and a login, as a cluster its upstream.
func TestShadowLogsIn(t *testing.T) {
	t.Parallel()
	first := brokertest.Start(t)
	second := brokertest.Start(t)
	ca := securitytest.NewCA(t, t.TempDir(), "ca")
	cert, key := ca.Issue(t, "server", "localhost")
	secured := startFile(t, `
clusters:
  - upstream: ["`+second.Addr()+`"]
    listen: 127.0.0.1:0
    mode: single
    tls: {cert: `+cert+`, key: `+key+`}
    sasl: {users: [{name: shadow, password: of a doubt}]}
`)
	addr := startFile(t, `
clusters:
  - upstream: ["`+first.Addr()+`"]
    listen: 127.0.0.1:0
    filters:
      - shadow:
          topics: [orders]
          name: orders-2
          upstream: ["`+strings.Replace(secured, "127.0.0.1", "localhost", 1)+`"]
          upstream-tls: {ca: `+ca.File+`}
          upstream-sasl: {mechanism: SCRAM-SHA-256, user: shadow, password: of a doubt}
`)
	for topic, at := range map[string]string{"orders": first.Addr(), "orders-2": second.Addr()} {
		admin, err := kgo.NewClient(kgo.SeedBrokers(at))
		if err != nil {
			t.Fatal(err)
		}
		defer admin.Close()
		if _, err := kadm.NewClient(admin).CreateTopic(t.Context(), 1, 1, nil, topic); err != nil {
			t.Fatal(err)
		}
	}
	producer, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	if err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("a book")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	consumer, err := kgo.NewClient(kgo.SeedBrokers(second.Addr()), kgo.ConsumeTopics("orders-2"))
	if err != nil {
		t.Fatal(err)
	}
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	fetches := consumer.PollFetches(ctx)
	if err := fetches.Err(); err != nil || string(fetches.Records()[0].Value) != "a book" {
		t.Errorf("the second cluster has %v, error %v", fetches.Records(), err)
	}
}

// Mistakes in the settings of the filter shadow are reported with their lines.
func TestShadowProblems(t *testing.T) {
	for settings, want := range map[string]string{
		"upstream: [b:1]":                                        "5: filter shadow: no topics",
		"topics: [a]":                                            "6: filter shadow: no upstream address",
		"topics: [a]\n      upstream: [b]":                       `7: filter shadow: invalid upstream "b"`,
		"topics: ['[']\n      upstream: [b:1]":                   "5: filter shadow: topics:",
		"topics: [a, b]\n      name: c\n      upstream: [b:1]":   `5: filter shadow: name: all topics would become "c"`,
		"topics: [a]\n      buffer: -1\n      upstream: [b:1]":   "5: filter shadow: buffer: -1 is negative",
		"topics: [a]\n      buffer: 1 MB\n      upstream: [b:1]": `7: invalid value "1 MB": want an integer`,
		"topics: [a]\n      upstream: [b:1]\n      upstream-sasl:\n        mechanism: X\n        user: u": "8: filter shadow: upstream",
		"topics: [a]\n      upstream: [b:1]\n      upstream-proxy: x":                                     "8: upstream-proxy: want socks5",
		"topics: [a]\n      upstream: [b:1]\n      upstream-tls: {cert: /none}":                           "8: a certificate and its key",
	} {
		name := write(t, "clusters:\n- upstream: [a:1]\n  listen: :1\n  filters:\n  - shadow:\n      "+settings+"\n")
		err := Check(name)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s:\ngot  %v\nwant %s", settings, err, want)
		}
	}
	if err := Check(write(t, "clusters:\n- upstream: [a:1]\n  listen: :1\n  filters: [shadow]\n")); err == nil {
		t.Error("the filter is accepted without settings")
	}
}
