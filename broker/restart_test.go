package broker_test

import (
	"context"
	"errors"
	"io"
	"iter"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker"
	"weir/broker/brokertest"
	"weir/broker/internal/tests/testbed"
	"weir/broker/trace"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// A Broker, and all that it has returned, describes the new run after a restart.
func TestHandleSurvivesRestart(t *testing.T) {
	t.Parallel()
	t.Run("single broker", func(t *testing.T) {
		b := brokertest.Start(t)
		c := brokertest.Control(t, b)
		checkHandle(t, b, func() { c.Stop(1) }, func() { c.Start(1) })
	})
	t.Run("cluster", func(t *testing.T) {
		b := brokertest.StartCluster(t, 3).Broker(2)
		c := brokertest.Control(t, b)
		checkHandle(t, b, func() { c.Stop(2) }, func() { c.Start(2) })
	})
	t.Run("Cluster.Restart", func(t *testing.T) {
		c := brokertest.StartCluster(t, 3)
		checkHandle(t, c.Broker(2), func() { must(t, c.Stop(2)) },
			func() { must(t, c.Restart(t.Context(), 2), c.Wait(t.Context())) })
	})
}

func checkHandle(t *testing.T, b *broker.Broker, stop, start func()) {
	ctx, cancel := context.WithTimeout(t.Context(), testbed.Patience)
	defer cancel()
	local := broker.NewLocal(b)
	traces := map[string]iter.Seq[trace.Exchange]{}
	traces["earlier Trace"], _ = b.Trace(ctx, "traced")
	traces["earlier TraceProcess"], _ = b.TraceProcess(ctx, "traced")

	stop()
	if b.CheckReady() == nil || b.CheckInSync() == nil {
		t.Error("a stopped broker is ready")
	}
	useHandle(t, b)
	start()
	traces["Trace"], _ = b.Trace(ctx, "traced")
	traces["TraceProcess"], _ = b.TraceProcess(ctx, "traced")
	testbed.Eventually(t, "the broker is ready", func() bool { return b.CheckReady() == nil && b.CheckInSync() == nil })

	client, err := kgo.NewClient(kgo.SeedBrokers(local.Address()), kgo.Dialer(local.Dial), kgo.ClientID("traced"),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	must(t, err)
	defer client.Close()
	admin := kadm.NewClient(client)
	_, err = admin.CreateTopic(ctx, 3, 1, nil, "orders") // every broker leads a partition
	must(t, err)
	for p := range int32(3) {
		must(t, client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Partition: p}).FirstErr())
	}
	if b.Traffic().BytesIn == 0 {
		t.Error("Traffic has not counted the records")
	}
	var metrics strings.Builder
	must(t, b.WriteMetrics(ctx, &metrics))
	if !strings.Contains(metrics.String(), `topic="orders"`) {
		t.Error("the metrics lack the new topic")
	}
	for name, exchanges := range traces {
		next, end := iter.Pull(exchanges)
		if _, ok := next(); !ok {
			t.Errorf("%s is empty", name)
		}
		end()
	}
}

// useHandle calls the methods that work in every state of a broker.
func useHandle(t *testing.T, b *broker.Broker) {
	local := broker.NewLocal(b)
	if b.Addr() == "" || b.NodeID() < 1 || b.ClusterID() == "" || b.Ready() == "" || b.Control() == nil ||
		len(b.ClientListeners()) == 0 || local.Address() == "" {
		t.Errorf("the broker has lost its identity: %s", b.Ready())
	}
	must(t, b.WriteMetrics(t.Context(), io.Discard))
	_, _ = b.CheckInSync(), b.Traffic()
}

// Close is final at any point of a restart, and the other methods work meanwhile.
func TestCloseDuringRestarts(t *testing.T) {
	t.Parallel()
	for round := range 8 {
		var b *broker.Broker
		var owner io.Closer
		if round%2 == 0 {
			b = brokertest.Start(t)
			owner = b
		} else {
			c := brokertest.StartCluster(t, 1)
			b, owner = c.Broker(1), c
		}
		var restarts sync.WaitGroup
		restarts.Go(func() {
			for range 100 {
				if b.Control().Stop(t.Context(), nil, false) != nil || b.Control().Start(t.Context(), nil) != nil {
					return
				}
			}
		})
		for range 20 * round {
			useHandle(t, b)
		}
		must(t, owner.Close(), b.Wait())
		restarts.Wait()
		if b.CheckReady() == nil {
			t.Fatal("the broker runs after Close")
		}
	}
}
