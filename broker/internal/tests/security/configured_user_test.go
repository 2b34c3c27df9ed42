package security_test

import (
	"log/slog"
	"strings"
	"testing"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
	"weir/client"
	"weir/config"
)

// A broker also protects a user that only another broker's login module has.
func TestUserOfAnotherNode(t *testing.T) {
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	start := func(set ...string) *broker.Broker {
		source, err := config.FromSets(append(set, "log.dirs="+t.TempDir()))
		must(err)
		static, _, err := config.Resolve(source)
		must(err)
		b, err := broker.Start(t.Context(), broker.Config{Settings: static, Logger: slog.New(slog.DiscardHandler)})
		must(err)
		t.Cleanup(func() { b.Close() })
		return b
	}
	const module = "listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config"
	first := start("listeners=PLAINTEXT://127.0.0.1:0")
	start("listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0", "cluster.join="+first.Addr(),
		"sasl.enabled.mechanisms=SCRAM-SHA-256", module+"="+testbed.ScramLogin)
	for range 8 { // each client picks a broker
		c, err := client.New(client.Properties{"bootstrap.servers": first.Addr()}, "test", nil)
		must(err)
		defer c.Close()
		must(c.AlterCredentials(t.Context(), "admin", map[string]client.Password{"SCRAM-SHA-256": {Text: "new", Iterations: 4096}}, nil))
		if err := c.AlterCredentials(t.Context(), "admin", nil, []string{"SCRAM-SHA-256"}); err == nil || !strings.Contains(err.Error(), module) {
			t.Fatalf("the deletion returns %v, want an error that names %s", err, module)
		}
		users, err := c.Users(t.Context())
		if err != nil || len(users) != 1 || !strings.HasPrefix(users[0].Config, module) {
			t.Fatalf("the users are %+v, %v", users, err)
		}
	}
}
