package security_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
)

// At the level DEBUG too, the log holds neither the passwords of the settings nor those that
// clients send (CVE-2026-33558).
func TestLogsHoldNoSecrets(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	log := &testbed.Lines{}
	logger := slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	c, err := broker.StartCluster(ctx, 1, broker.ClusterConfig{Config: broker.Config{Logger: logger}, Dir: t.TempDir(), Set: []string{
		"listeners=SASL_PLAINTEXT://localhost:0", "security.inter.broker.protocol=SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256",
		"sasl.mechanism.inter.broker.protocol=PLAIN", "listener.name.sasl_plaintext.plain.sasl.jaas.config=" + testbed.PlainLogin,
		"listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config=" + testbed.ScramLogin, "delegation.token.secret.key=hush-token",
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	client := func(password string) *kgo.Client {
		cl, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.SASL(plain.Auth{User: "admin", Pass: password}.AsMechanism()), kgo.RequestRetries(0))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(cl.Close)
		return cl
	}
	if _, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client("hush-guess")); err == nil {
		t.Error("a client with a wrong password is logged in")
	}
	admin := client("hush-hush")
	users := &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
		{Name: "alice", Mechanism: 1, Iterations: 4096, Salt: []byte("hush-salt"), SaltedPassword: []byte("hush-salted-password-of-32-bytes")}}}
	if r, err := users.RequestWith(ctx, admin); err != nil || r.Results[0].ErrorCode != 0 {
		t.Fatalf("SCRAM credential: %+v, %v", r, err)
	}
	secret := "hush-key"
	// The first setting is accepted. The second is refused, because it is read at the start.
	for _, set := range []kmsg.IncrementalAlterConfigsRequestResourceConfig{
		{Name: "listener.name.sasl_plaintext.ssl.key.password", Value: &secret},
		{Name: "delegation.token.secret.key", Value: &secret},
	} {
		q := kmsg.NewPtrIncrementalAlterConfigsRequest()
		q.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{set}}}
		r, err := q.RequestWith(ctx, admin)
		if err != nil {
			t.Fatal(err)
		}
		if m := r.Resources[0].ErrorMessage; m != nil && strings.Contains(*m, "hush") {
			t.Errorf("%s: the answer has the password: %s", set.Name, *m)
		}
	}
	testbed.Eventually(t, "the log has the refused login", func() bool { // the client hears of it first
		return strings.Contains(log.String(), "authentication failed")
	})
	if text := log.String(); strings.Contains(text, "hush") {
		t.Errorf("the log has a secret:\n%s", text)
	}
}
