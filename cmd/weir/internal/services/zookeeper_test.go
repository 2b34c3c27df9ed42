package services

import (
	"log/slog"
	"net"
	"strings"
	"testing"

	"weir/internal/net/zookeeper"
)

// compat-tests/compose has the services with a real ZooKeeper.
func TestServiceWithoutZooKeeperUsesDefaultBroker(t *testing.T) {
	listen := func() net.Listener {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		return l
	}
	standIn, broker := listen(), listen().Addr().String()
	go func() { _ = zookeeper.ServeStandIn(standIn) }() // until the listener closes
	var log strings.Builder
	f := RESTOptions{Sets: []string{"zookeeper.connect=" + standIn.Addr().String()}, Server: broker, Listen: "127.0.0.1:0"}
	s, err := f.Resolve(slog.New(slog.NewTextHandler(&log, nil)), func(string) bool { return false })
	if err != nil {
		t.Fatal(err)
	}
	if s.cluster != broker || !strings.Contains(log.String(), "using the default address") {
		t.Errorf("the proxy uses %s, want %s and a warning:\n%s", s.cluster, broker, &log)
	}
}
