package compat

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// startProxy starts a proxy in front of a broker, and returns the proxy's address.
func startProxy(t *testing.T, upstream string, flags ...string) string {
	t.Helper()
	return StartProxy(t, append([]string{"--upstream", upstream, "--listen", "127.0.0.1:0"}, flags...)...)[""]
}

// Stock clients write and read through the proxy in both modes, and never see the broker's own
// address.
func TestProxyClients(t *testing.T) {
	long(t)
	b := Shared(t)
	for _, mode := range [][]string{nil, {"--single"}} {
		through := &Broker{Addr: startProxy(t, b.Addr, mode...), kind: external}
		for _, c := range Clients() {
			topic := CreateTopic(t, through, 3)
			sent := mixed(300, 3)
			Produce(t, c, through.Addr, topic, Options{Codec: "zstd"}, sent)
			checkRead(t, through, topic, sent, 3)
		}
		client, err := kgo.NewClient(kgo.SeedBrokers(through.Addr))
		if err != nil {
			t.Fatal(err)
		}
		m, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), client)
		if err != nil {
			t.Fatal(err)
		}
		for _, seen := range m.Brokers {
			if addr := fmt.Sprintf("%s:%d", seen.Host, seen.Port); addr == b.Addr {
				t.Errorf("a client saw %s, the broker's own address", addr)
			}
		}
		client.Close()
	}
}

// Clients authenticate to the proxy, in front of a broker without SASL. Clients without SASL
// connect through a second proxy, which authenticates to the first.
func TestProxySASL(t *testing.T) {
	b := Shared(t)
	file := func(upstream, rest string) string {
		name := filepath.Join(t.TempDir(), "proxy.yaml")
		text := "clusters:\n- listen: 127.0.0.1:0\n  upstream: [\"" + upstream + "\"]\n" + rest
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	for _, mode := range []string{"ports", "single"} {
		outer := StartProxy(t, "--config", file(b.Addr, "  mode: "+mode+"\n  sasl: {users: [{name: alice, password: wonderland}]}\n"))[""]
		topic := CreateTopic(t, b, 3)
		scrams := scram.Auth{User: "alice", Pass: "wonderland"}
		for i, m := range []sasl.Mechanism{plain.Auth{User: "alice", Pass: "wonderland"}.AsMechanism(), scrams.AsSha256Mechanism(), scrams.AsSha512Mechanism()} {
			c, err := kgo.NewClient(kgo.SeedBrokers(outer), kgo.SASL(m), kgo.DefaultProduceTopic(topic))
			if err != nil {
				t.Fatal(err)
			}
			if err := c.ProduceSync(t.Context(), kgo.StringRecord(m.Name())).FirstErr(); err != nil {
				t.Error(mode, m.Name(), err)
			}
			c.Close()
			inner := StartProxy(t, "--config", file(outer, "  mode: "+mode+"\n  upstream-sasl: {user: alice, password: wonderland, mechanism: "+m.Name()+"}\n"))[""]
			c, err = kgo.NewClient(kgo.SeedBrokers(inner), kgo.ConsumeTopics(topic))
			if err != nil {
				t.Fatal(err)
			}
			got := 0
			for got < i+1 {
				f := c.PollFetches(WaitContext(t))
				if err := f.Err(); err != nil {
					t.Fatal(err)
				}
				got += f.NumRecords()
			}
			c.Close()
		}
		c, err := kgo.NewClient(kgo.SeedBrokers(outer), kgo.SASL(plain.Auth{User: "alice", Pass: "x"}.AsMechanism()))
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Ping(t.Context()); !errors.Is(err, kerr.SaslAuthenticationFailed) {
			t.Error(mode, err)
		}
		c.Close()
	}
}

// The proxy records the traffic of clients. Replayed to an empty broker, the requests get the same
// responses.
func TestProxyReplay(t *testing.T) {
	long(t)
	binary, err := Binary()
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "rec")
	through := &Broker{Addr: startProxy(t, Start(t).Addr, "--record", file), kind: external}
	for _, c := range Clients() {
		t.Run(c.Name(), func(t *testing.T) {
			topic := CreateTopic(t, through, 3)
			sent := mixed(300, 3)
			Produce(t, c, through.Addr, topic, Options{Codec: "zstd"}, sent)
			checkRead(t, through, topic, sent, 3)
		})
	}
	out, err := exec.Command(binary, "replay", file, "--to", Start(t).Addr).CombinedOutput()
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	if err != nil || !strings.Contains(lines[0], " 0 missing") {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, line := range lines[1:] {
		if !strings.HasPrefix(line, "ignored ") {
			t.Error(line)
		}
	}
}

// The tests of franz-go's client also pass through the proxy, in both modes, in front of three
// brokers.
func TestProxyFranzSuite(t *testing.T) {
	long(t)
	b := StartCluster(t, ClusterConfig{Brokers: 3, Settings: SuiteSettings})[0]
	for _, mode := range [][]string{nil, {"--single"}} {
		t.Run(strings.Join(mode, ""), func(t *testing.T) {
			SuiteRun{Seeds: startProxy(t, b.Addr, mode...), Replicas: 1, Tests: SuiteTests(t, false)}.MustPass(t)
		})
	}
}

// The tests of franz-go's client run twice at the same time, as two tenants of one broker. Both
// runs pass, and neither sees the other's topics.
func TestTenantsFranzSuite(t *testing.T) {
	long(t)
	b := Start(t, SuiteSettings...)
	config := "clusters:\n"
	tenants := []string{"red", "blue"}
	for _, name := range tenants {
		config += fmt.Sprintf("- name: %s\n  upstream: [%q]\n  listen: 127.0.0.1:0\n  filters:\n  - tenant: {prefix: %s.}\n", name, b.Addr, name)
	}
	file := filepath.Join(t.TempDir(), "proxy.yaml")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	addrs := StartProxy(t, "--config", file)
	names := slices.DeleteFunc(SuiteTests(t, false), func(name string) bool {
		// These tests need __consumer_offsets, which tenants do not see.
		return slices.Contains([]string{"Test848RegexBrokerResolves", "TestConsumeRegex", "TestConsumeRegexShareSkipsInternal"}, name)
	})
	var wg sync.WaitGroup
	for _, tenant := range tenants {
		wg.Go(func() { SuiteRun{Seeds: addrs[tenant], Replicas: 1, Tests: names}.MustPass(t) })
	}
	wg.Wait()
	// All remaining topics have the prefix of a tenant, and each tenant sees its own topics only.
	seen := map[string][]string{}
	for name, addr := range map[string]string{"red": addrs["red"], "blue": addrs["blue"], "all": b.Addr} {
		client, err := kgo.NewClient(kgo.SeedBrokers(addr))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		topics, err := kadm.NewClient(client).ListTopics(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		seen[name] = topics.Names()
	}
	for _, topic := range seen["all"] {
		tenant, rest, _ := strings.Cut(topic, ".")
		if !slices.Contains(tenants, tenant) {
			t.Errorf("topic %s has no tenant's prefix", topic)
		} else if !slices.Contains(seen[tenant], rest) {
			t.Errorf("%s does not see %s", tenant, topic)
		}
	}
	if n := len(seen["red"]) + len(seen["blue"]); n != len(seen["all"]) {
		t.Errorf("the tenants see %d topics, but the broker has %d", n, len(seen["all"]))
	}
}
