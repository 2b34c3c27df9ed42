package security_test

import (
	"context"
	"crypto/pbkdf2"
	"crypto/sha256"
	"errors"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
	"weir/config"
	"weir/protocol"
	"weir/security"
	"weir/security/connect"
	"weir/security/sasl"
)

// The nodes of a cluster go on when somebody sets a new password for the user as which they log in
// to each other, and also connect anew. Clients cannot use the old password. A node that starts
// again needs the new one, and says where it has the old one. Nodes with the new password work
// beside running nodes with the old one.
func TestNewPasswordOfNodes(t *testing.T) {
	testbed.Long(t)
	t.Parallel()
	log := &testbed.Lines{}
	set := func(password string, more ...string) []string {
		return append([]string{
			"listeners=SASL_PLAINTEXT://127.0.0.1:0", "security.inter.broker.protocol=SASL_PLAINTEXT", "sasl.enabled.mechanisms=SCRAM-SHA-256",
			"sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256", "connection.failed.authentication.delay.ms=0",
			"listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config=" + strings.ReplaceAll(testbed.ScramLogin, "hush-hush", password),
		}, more...)
	}
	start := func(limit time.Duration, dir, password string, more ...string) (*broker.Broker, error) {
		source, err := config.FromSets(set(password, append(more, "log.dirs="+dir)...))
		if err != nil {
			t.Fatal(err)
		}
		static, _, err := config.Resolve(source)
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		b, err := broker.Start(ctx, broker.Config{Settings: static, Logger: slog.New(slog.NewTextHandler(log, nil))})
		if err == nil {
			t.Cleanup(func() { b.Close() })
		}
		return b, err
	}
	var dirs []string
	var nodes []*broker.Broker
	var join []string
	for range 3 {
		dirs = append(dirs, t.TempDir())
		b, err := start(testbed.Patience, dirs[len(dirs)-1], "old", join...)
		if err != nil {
			t.Fatalf("%v\n%s", err, log)
		}
		nodes = append(nodes, b)
		join = []string{"cluster.join=" + b.Addr()}
	}

	setPassword(t, nodes[0], "new")
	connected := func(from, to *broker.Broker) error {
		nc, err := broker.NewLocal(from).Dial(t.Context(), "tcp", to.Addr())
		if err == nil {
			nc.Close()
		}
		return err
	}
	eventually := func(what string, f func() error) {
		t.Helper()
		for end := time.Now().Add(testbed.Patience); ; <-time.After(10 * time.Millisecond) {
			err := f()
			if err == nil {
				return
			}
			if time.Now().After(end) {
				t.Fatalf("%s: %v\n%s", what, err, log)
			}
		}
	}
	for _, b := range nodes {
		eventually("the new password", func() error { return logInAs(t, b, "new") })
		var refused *connect.RefusedError
		if err := logInAs(t, b, "old"); !errors.As(err, &refused) {
			t.Errorf("a client with the old password: %v", err)
		}
	}
	all := func() {
		t.Helper()
		for _, from := range nodes {
			for _, to := range nodes {
				eventually("a new connection between nodes", func() error { return connected(from, to) })
			}
		}
	}
	all()

	const setting = "listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config"
	if !strings.Contains(log.String(), setting) {
		t.Errorf("no running node says where to change the password:\n%s", log)
	}
	nodes[2].Close()
	if _, err := start(5*time.Second, dirs[2], "old", "cluster.join="+nodes[0].Addr()); err == nil {
		t.Error("a node starts again with the old password")
	}
	if text := log.String(); !strings.Contains(text, "reject this node's password: change it in "+setting) {
		t.Errorf("the node does not say where to change the password:\n%s", text)
	}
	for i := range slices.Backward(nodes) {
		nodes[i].Close()
		b, err := start(testbed.Patience, dirs[i], "new", "cluster.join="+nodes[(i+1)%3].Addr())
		if err != nil {
			t.Fatalf("node %d with the new password: %v\n%s", i, err, log)
		}
		nodes[i] = b
		all()
	}

	// A node that was down while the password was changed has the old one in its metadata.
	nodes[2].Close()
	setPassword(t, nodes[0], "newest")
	b, err := start(testbed.Patience, dirs[2], "newest", "cluster.join="+nodes[0].Addr())
	if err != nil {
		t.Fatalf("after the password was changed again: %v\n%s", err, log)
	}
	nodes[2] = b
	all()
}

// setPassword sets a password for the user of the nodes.
func setPassword(t *testing.T, b *broker.Broker, password string) {
	t.Helper()
	nc, err := broker.NewLocal(b).Dial(t.Context(), "tcp", b.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	salt := []byte("a salt of this test")
	secret, err := pbkdf2.Key(sha256.New, password, salt, sasl.MinIterations, sha256.Size)
	if err != nil {
		t.Fatal(err)
	}
	q := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	q.Upsertions = []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{
		Name: "admin", Mechanism: 1, Iterations: sasl.MinIterations, Salt: salt, SaltedPassword: secret,
	}}
	r, err := connect.Requests(nc, "test")(q)
	if err != nil {
		t.Fatal(err)
	}
	if code := protocol.Code(r.(*kmsg.AlterUserSCRAMCredentialsResponse).Results[0].ErrorCode); code != 0 {
		t.Fatal(code)
	}
}

// logInAs logs in like a client.
func logInAs(t *testing.T, b *broker.Broker, password string) error {
	nc, err := net.Dial("tcp", b.Addr())
	if err != nil {
		return err
	}
	c := connect.Client{Mechanism: &security.Credentials{Mechanism: sasl.SCRAM256, User: "admin", Password: password}}
	out, err := c.Secure(t.Context(), nc, b.Addr())
	if err == nil {
		out.Close()
	}
	return err
}
