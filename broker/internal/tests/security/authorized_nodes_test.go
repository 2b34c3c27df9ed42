package security_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
	"weir/config"
	"weir/security/securitytest"
)

// Nodes need the permission ClusterAction to join a cluster with an authorizer. As in Kafka, an ACL
// is enough, and so is allow.everyone.if.no.acl.found: they need not be super users. A new node
// does not know the ACLs yet, and a node that was away may have old ones.
func TestPermissionToJoin(t *testing.T) {
	ca := securitytest.NewCA(t, t.TempDir(), "ca")
	logins := map[string][]string{
		"User:node": {
			"listeners=SASL_PLAINTEXT://localhost:0", "security.inter.broker.protocol=SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN",
			`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="p" user_node="p";`,
		},
		"User:CN=localhost": {
			"listeners=SSL://localhost:0", "security.inter.broker.protocol=SSL", "ssl.client.auth=required",
			"ssl.keystore.type=PEM", "ssl.keystore.location=" + ca.KeyStore(t), "ssl.truststore.type=PEM", "ssl.truststore.location=" + ca.File,
		},
	}
	for user, login := range logins {
		common := append(login, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:root")
		fixtures := t.TempDir()
		acl := `{"principal":"` + user + `","cluster":true,"operations":["cluster_action"]}`
		if err := os.WriteFile(filepath.Join(fixtures, "acls.jsonl"), []byte(acl), 0o600); err != nil {
			t.Fatal(err)
		}
		t.Run(user+" with an ACL", func(t *testing.T) { testJoins(t, common, "fixtures="+fixtures) })
		t.Run(user+" where everyone may", func(t *testing.T) {
			testJoins(t, append(slices.Clone(common), "allow.everyone.if.no.acl.found=true"))
		})
		t.Run(user+" without permission", func(t *testing.T) { testDenied(t, common, user) })
	}
}

// joining returns the setting of a node that joins the cluster of b. Its host name is the one in
// the certificates.
func joining(b *broker.Broker) string {
	return "cluster.join=" + strings.Replace(b.Addr(), "127.0.0.1", "localhost", 1)
}

// testJoins starts a cluster of three nodes. founder has further settings of the first one.
func testJoins(t *testing.T, common []string, founder ...string) {
	t.Parallel()
	dir := t.TempDir()
	first, err := testbed.StartNode(t, dir, append(slices.Clone(common), founder...)...)
	if err != nil {
		t.Fatal(err)
	}
	join := joining(first)
	for range 2 {
		b, err := testbed.StartNode(t, t.TempDir(), append(slices.Clone(common), join)...)
		if err != nil {
			t.Fatal(err)
		}
		if b.ClusterID() != first.ClusterID() {
			t.Errorf("in another cluster: %s", b.Ready())
		}
		join = joining(b)
	}
	// The others elect a leader, and let the first node in again.
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := testbed.StartNode(t, dir, append(slices.Clone(common), join)...); err != nil {
		t.Errorf("again: %v", err)
	}
}

// testDenied starts a node whose user may not join the cluster. The logs of both nodes name the
// user and say what to do.
func testDenied(t *testing.T, common []string, user string) {
	t.Parallel()
	start := func(ctx context.Context, log *testbed.Lines, more ...string) (*broker.Broker, error) {
		source, err := config.FromSets(append(append(slices.Clone(common), "log.dirs="+t.TempDir()), more...))
		if err != nil {
			t.Fatal(err)
		}
		static, _, err := config.Resolve(source)
		if err != nil {
			t.Fatal(err)
		}
		b, err := broker.Start(ctx, broker.Config{Settings: static, Logger: slog.New(slog.NewTextHandler(log, nil))})
		if err == nil {
			t.Cleanup(func() { b.Close() })
		}
		return b, err
	}
	ctx, cancel := context.WithTimeout(t.Context(), testbed.Patience)
	defer cancel()
	want := user + " is not authorized to act as a node: add it to super.users, or grant it ClusterAction"
	var logs [2]testbed.Lines
	first, err := start(ctx, &logs[0])
	if err != nil {
		t.Fatal(err)
	}
	go func() { // a refused node tries again, until its start is canceled
		defer cancel()
		for ctx.Err() == nil && !strings.Contains(logs[1].String(), want) {
			<-time.After(10 * time.Millisecond)
		}
		<-time.After(2 * time.Second)
	}()
	_, err = start(ctx, &logs[1], joining(first))
	if err == nil {
		t.Fatal("a node without permission has joined")
	}
	for i, text := range []string{logs[0].String(), logs[1].String()} {
		if strings.Count(text, want) != 1 {
			t.Errorf("the log of node %d: %s", i+1, text)
		}
	}
	if !strings.Contains(err.Error(), want) {
		t.Error(err)
	}
}
