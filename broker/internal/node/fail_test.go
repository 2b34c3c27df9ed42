package node_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync"
	"testing"
	"time"

	"weir/broker"
	"weir/broker/internal/node"
	"weir/config"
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
			if !errors.Is(err, first) || err.Error() != first.Error() {
				t.Errorf("it ended with: %v", err)
			}
		case <-ctx.Done():
			t.Fatal("it does not end")
		}
	}
	others.Wait()
}

// A fatal fault ends a single broker and is returned by Wait, even if a restart overtakes it.
func TestRestartDoesNotHideAFault(t *testing.T) {
	source, err := config.FromSets([]string{
		"log.dirs=" + t.TempDir(), "listeners=PLAINTEXT://127.0.0.1:0", "control.enable=true",
	})
	if err != nil {
		t.Fatal(err)
	}
	settings, _, err := config.Resolve(source)
	if err != nil {
		t.Fatal(err)
	}
	fault, restarted := errors.New("the fault"), make(chan struct{})
	holdFault := func(_ []string, a slog.Attr) slog.Attr {
		if a.Value.String() == fault.Error() {
			<-restarted
		}
		return a
	}
	log := slog.New(slog.NewTextHandler(io.Discard, &slog.HandlerOptions{ReplaceAttr: holdFault}))
	b, err := broker.Start(t.Context(), broker.Config{Settings: settings, Logger: log})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	node.Of(b).Fail(fault)
	err = errors.Join(b.Control().Stop(t.Context(), nil, false), b.Control().Start(t.Context(), nil))
	close(restarted)
	if err != nil {
		t.Fatal(err)
	}
	if err := b.Wait(); !errors.Is(err, fault) || b.CheckReady() == nil {
		t.Errorf("Wait returns %v, and CheckReady %v", err, b.CheckReady())
	}
}

// After Cluster.Restart, Wait is about the new run.
func TestRestartForgetsAnEarlierFault(t *testing.T) {
	c, ctx := ownCluster(t, 1, broker.Config{})
	b, fault := c.Broker(1), errors.New("the fault")
	node.Of(b).Fail(fault)
	if err := b.Wait(); !errors.Is(err, fault) {
		t.Errorf("Wait returns %v", err)
	}
	if err := errors.Join(c.Stop(1), c.Restart(ctx, 1), b.CheckReady(), c.Close(), b.Wait()); err != nil {
		t.Error(err)
	}
}
