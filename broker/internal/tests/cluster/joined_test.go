package cluster_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
	"weir/config"
)

// A broker that joins a cluster ignores its fixtures. Several brokers can share the setting.
func TestJoiningBrokerIgnoresFixtures(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	if err := os.WriteFile(filepath.Join(folder, "topics.jsonl"), []byte(`{"topic": "orders"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	first, err := testbed.StartNode(t, t.TempDir(), "fixtures="+folder)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := testbed.StartNode(t, t.TempDir(), "fixtures="+folder, "cluster.join="+first.Addr()); err != nil {
		t.Error(err)
	}
}

// A controller that waits for the others of its quorum does not give up. A broker does.
func TestControllersWaitForEachOther(t *testing.T) {
	t.Parallel()
	for roles, gives := range map[string]bool{"controller": false, "broker,controller": true} {
		set := []string{"node.id=1", "process.roles=" + roles, "controller.listener.names=CONTROLLER", "initial.broker.registration.timeout.ms=1",
			"controller.quorum.voters=1@127.0.0.1:1,2@127.0.0.1:2", "listeners=CONTROLLER://127.0.0.1:0"}
		if gives {
			set[len(set)-1] = "listeners=CONTROLLER://127.0.0.1:0,PLAINTEXT://127.0.0.1:0"
		}
		source, err := config.FromSets(append(set, "log.dirs="+t.TempDir()))
		if err != nil {
			t.Fatal(err)
		}
		static, _, err := config.Resolve(source)
		if err != nil {
			t.Fatal(err)
		}
		limit := time.Second // then the controller still waits
		if gives {
			limit = testbed.Patience
		}
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		_, err = broker.Start(ctx, broker.Config{Settings: static, Logger: slog.New(slog.DiscardHandler)})
		if err == nil || strings.Contains(err.Error(), "initial.broker.registration.timeout.ms") != gives {
			t.Errorf("process.roles=%s: %v", roles, err)
		}
	}
}
