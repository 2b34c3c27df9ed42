package testbed

import (
	"context"
	"testing"
	"time"

	"weir/broker"
	"weir/broker/internal/node"
	"weir/internal/testkit/testwait"
)

// AwaitMetadata is broker.Cluster.AwaitMetadata for brokers that were started one by one.
func AwaitMetadata(t testing.TB, brokers ...*broker.Broker) {
	t.Helper()
	var nodes []*node.Node
	for _, b := range brokers {
		nodes = append(nodes, node.Of(b))
	}
	testwait.For(t, func(ctx context.Context) error {
		return node.AwaitMetadata(ctx, func() []*node.Node { return nodes })
	})
}

// Eventually waits until the broker has reached a state by itself.
func Eventually(t testing.TB, what string, done func() bool) {
	t.Helper()
	tick, limit := time.NewTicker(5*time.Millisecond), time.After(Patience)
	defer tick.Stop()
	for !done() {
		select {
		case <-tick.C:
		case <-limit:
			t.Fatalf("not after %v: %s", Patience, what)
		}
	}
}

// Await waits until ok returns true. There is no event to wait for when the kernel or the scheduler
// releases something. more describes the state for an error.
func Await(t testing.TB, what string, more func() string, ok func() bool) {
	t.Helper()
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for until := time.Now().Add(Patience); !ok(); <-tick.C {
		if time.Now().After(until) {
			t.Fatalf("after %v: %s:\n%s", Patience, what, more())
		}
	}
}
