package node_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"weir/broker"
	"weir/broker/internal/node"
)

// ownCluster starts n brokers for a test of their inside. They and the context end with the test,
// or after three minutes.
func ownCluster(t *testing.T, n int, c broker.Config) (*broker.Cluster, context.Context) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	t.Cleanup(cancel)
	started, err := broker.StartCluster(ctx, n, broker.ClusterConfig{Dir: t.TempDir(), Config: c})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { started.Close() })
	return started, ctx
}

// waitUntil returns when ok returns true. It fails the test when ctx is done.
func waitUntil(ctx context.Context, t *testing.T, what string, ok func() bool) {
	t.Helper()
	for !ok() {
		select {
		case <-time.After(5 * time.Millisecond):
		case <-ctx.Done():
			t.Fatalf("%s: %v", what, ctx.Err())
		}
	}
}

// A broker that ends because of a fault returns the first one from Wait, however many there are and
// whoever waits.
func TestEndsForTheFirstReason(t *testing.T) {
	c, ctx := ownCluster(t, 1, broker.Config{})
	b, first := c.Broker(1), errors.New("the first")
	ended := make(chan error, 2)
	for range 2 {
		go func() { ended <- b.Wait() }()
	}
	node.Of(b).Fail(first)
	var others sync.WaitGroup
	for range 4 {
		others.Go(func() {
			for range 10_000 {
				node.Of(b).Fail(errors.New("another"))
			}
		})
	}
	for range 2 {
		select {
		case err := <-ended:
			if err != first {
				t.Errorf("it ended with: %v", err)
			}
		case <-ctx.Done():
			t.Fatal("it does not end")
		}
	}
	others.Wait()
}
