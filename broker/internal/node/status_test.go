package node_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker"
	"weir/broker/internal/node"
	"weir/internal/report/status"
)

// A broker with outdated metadata closes the connections of clients, but still reports its health.
func TestHealthOfOutdatedBroker(t *testing.T) {
	c, ctx := ownCluster(t, 1, broker.Config{})
	b := c.Broker(1)
	node.Of(b).MarkOutdated()
	if _, err := status.Read(ctx, b.Addr()); err == nil {
		t.Error("the broker has responded with outdated metadata")
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	var s status.Cluster
	if err := s.ReadQuorum(ctx, client.SeedBrokers()[0]); err != nil {
		t.Fatal(err)
	}
	if got, want := s.Member(1).Problem, b.CheckReady().Error(); got != want {
		t.Errorf("the problem is %q, want %q as in /readyz", got, want)
	}
}
