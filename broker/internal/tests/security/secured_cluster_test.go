package security_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
	"weir/broker/otel"
	"weir/config"
	"weir/security/securitytest"
)

// A cluster forms with the settings that Kafka needs for secured listeners, and no others. It forms
// again after one of its nodes was away. Logins work while spans are exported.
func TestSecuredCluster(t *testing.T) {
	ca := securitytest.NewCA(t, t.TempDir(), "ca")
	tls := []string{
		"ssl.keystore.type=PEM", "ssl.keystore.location=" + ca.KeyStore(t), "ssl.truststore.type=PEM", "ssl.truststore.location=" + ca.File,
		"advertised.listeners=", "ssl.client.auth=required",
	}
	for name, set := range map[string][]string{
		"SSL": tls,
		"SASL_PLAINTEXT": {
			"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN", "listener.name.sasl_plaintext.plain.sasl.jaas.config=" + testbed.PlainLogin,
		},
		"SASL_SSL": append([]string{
			"sasl.enabled.mechanisms=SCRAM-SHA-512", "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512", "listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=" + testbed.ScramLogin,
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin",
		}, tls...),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			log := &testbed.Lines{}
			collector := httptest.NewServer(http.NotFoundHandler())
			defer collector.Close()
			spans := otel.New([]string{"OTEL_EXPORTER_OTLP_ENDPOINT=" + collector.URL}, "", slog.New(slog.DiscardHandler))
			defer spans.Close()
			all := []string{"listeners=" + name + "://localhost:0", "security.inter.broker.protocol=" + name}
			for _, s := range set {
				if s != "advertised.listeners=" {
					all = append(all, s)
				}
			}
			ctx, cancel := context.WithTimeout(t.Context(), 2*testbed.Patience) // for two starts
			defer cancel()
			c, err := broker.StartCluster(ctx, 3, broker.ClusterConfig{Config: broker.Config{Logger: slog.New(slog.NewTextHandler(log, nil)), Spans: spans}, Dir: t.TempDir(), Set: all})
			if err != nil {
				t.Fatalf("%v\n%s", err, log)
			}
			defer c.Close()
			if err := c.Stop(3); err != nil {
				t.Error(err)
			}
			if err := c.Restart(ctx, 3); err != nil {
				t.Fatalf("%v\n%s", err, log)
			}
			if err := c.Wait(ctx); err != nil {
				t.Errorf("%v\n%s", err, log)
			}
			if strings.Contains(log.String(), "hush") {
				t.Errorf("the log has a password:\n%s", log)
			}
		})
	}
}

// As in Kafka, the settings of a controller lack the login of the listener between brokers. Brokers
// connect to controllers, and never the other way round.
func TestSecuredRoles(t *testing.T) {
	t.Parallel()
	var common []string
	testbed.StartAtKnownPort(t, func(address string) []string {
		common = []string{
			"controller.listener.names=CONTROLLER", "controller.quorum.voters=100@" + address, "sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.controller.protocol=PLAIN",
			"listener.name.controller.plain.sasl.jaas.config=" + testbed.PlainLogin,
		}
		return append(slices.Clone(common), "process.roles=controller", "node.id=100", "listeners=CONTROLLER://"+address,
			"listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT")
	})
	for id := range 2 {
		b, err := testbed.StartNode(t, t.TempDir(), append(common, "process.roles=broker", fmt.Sprintf("node.id=%d", id+1), "listeners=BROKERS://127.0.0.1:0",
			"listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT,BROKERS:SASL_PLAINTEXT", "inter.broker.listener.name=BROKERS",
			"sasl.mechanism.inter.broker.protocol=PLAIN", "listener.name.brokers.plain.sasl.jaas.config="+strings.ReplaceAll(testbed.PlainLogin, "hush-hush", "other"))...)
		if err != nil {
			t.Fatal(err)
		}
		if b.NodeID() != int32(id+1) {
			t.Errorf("node %d", b.NodeID())
		}
	}
}

// While the nodes of a cluster move to a secured controller listener, one that is only a controller
// has both listeners. It still reaches brokers whose listener has no login.
func TestSecondControllerListener(t *testing.T) {
	t.Parallel()
	ca := securitytest.NewCA(t, t.TempDir(), "ca")
	var common []string
	testbed.StartAtKnownPort(t, func(address string) []string {
		common = []string{"controller.quorum.voters=100@" + address, "listener.security.protocol.map=OLD:PLAINTEXT,NEW:SSL,PLAINTEXT:PLAINTEXT"}
		return append(slices.Clone(common), "process.roles=controller", "node.id=100", "controller.listener.names=OLD,NEW", "listeners=OLD://"+address+",NEW://127.0.0.1:0",
			"ssl.keystore.type=PEM", "ssl.keystore.location="+ca.KeyStore(t), "ssl.truststore.type=PEM", "ssl.truststore.location="+ca.File)
	})
	if _, err := testbed.StartNode(t, t.TempDir(), append(common, "process.roles=broker", "node.id=1", "controller.listener.names=OLD")...); err != nil {
		t.Error(err)
	}
}

// A node with another password stays out.
func TestSecuredClusterRefusesStrangers(t *testing.T) {
	t.Parallel()
	set := func(password string) []string {
		return []string{
			"listeners=SASL_PLAINTEXT://localhost:0", "security.inter.broker.protocol=SASL_PLAINTEXT", "sasl.enabled.mechanisms=SCRAM-SHA-256",
			"sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256",
			"listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config=" + strings.ReplaceAll(testbed.ScramLogin, "hush-hush", password),
		}
	}
	c, err := broker.StartCluster(t.Context(), 1, broker.ClusterConfig{Config: broker.Config{Logger: slog.New(slog.DiscardHandler)}, Dir: t.TempDir(), Set: set("right")})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	source, err := config.FromSets(append(set("wrong"), "node.id=2", "log.dirs="+t.TempDir(), "cluster.join="+c.Addrs()[0], "initial.broker.registration.timeout.ms=2000"))
	if err != nil {
		t.Fatal(err)
	}
	static, _, err := config.Resolve(source)
	if err != nil {
		t.Fatal(err)
	}
	b, err := broker.Start(t.Context(), broker.Config{Settings: static, Logger: slog.New(slog.DiscardHandler)})
	if err == nil {
		b.Close()
		t.Fatal("a node without the password is in the cluster")
	}
}

// With an authorizer, a node without the right to ClusterAction cannot join, also while the others
// start and have no ACLs yet.
func TestAuthorizerRefusesAnonymousNodes(t *testing.T) {
	t.Parallel()
	start := func(users string, more ...string) error {
		ctx, cancel := context.WithTimeout(t.Context(), testbed.Patience)
		defer cancel()
		set := append(more, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users="+users)
		c, err := broker.StartCluster(ctx, 2, broker.ClusterConfig{Config: broker.Config{Logger: slog.New(slog.DiscardHandler)}, Dir: t.TempDir(), Set: set})
		if err == nil {
			c.Close()
		}
		return err
	}
	if err := start("User:admin", "initial.broker.registration.timeout.ms=2000"); err == nil {
		t.Error("a node without rights has joined")
	}
	if err := start("User:ANONYMOUS"); err != nil {
		t.Error(err)
	}
}
