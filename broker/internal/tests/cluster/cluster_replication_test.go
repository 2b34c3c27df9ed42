package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"testing"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
	"weir/internal/sys/cputime"
	"weir/protocol"
)

// startRestartable runs three brokers that keep their addresses when they restart.
func startRestartable(t testing.TB, set ...string) *broker.Cluster {
	t.Helper()
	var at sync.Map
	log := &testbed.Lines{}
	ctx, cancel := context.WithTimeout(context.Background(), testbed.Patience)
	defer cancel()
	c, err := broker.StartCluster(ctx, 3, broker.ClusterConfig{
		Dir: t.TempDir(), Set: set, Config: broker.Config{Logger: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelInfo}))},
		SetOf: func(id int32) []string {
			if a, ok := at.Load(id); ok {
				return []string{"listeners=PLAINTEXT://" + a.(string)}
			}
			return nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Close()
		if t.Failed() {
			t.Log(log.String())
		}
	})
	for id := int32(1); id <= 3; id++ {
		at.Store(id, c.Broker(id).Addr())
	}
	return c
}

// TestBrokersDieInTurn stops and starts each of three brokers while records are produced with
// acks=all. In the end every acknowledged record is there, and all replicas are equal.
func TestBrokersDieInTurn(t *testing.T) {
	t.Parallel()
	c := startRestartable(t, "broker.session.timeout.ms=1000", "broker.heartbeat.interval.ms=100")
	x := testbed.NewClusterClient(t, c)
	x.Create(t, "t", 1, 2, 3)
	ctx, stop := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	var mu sync.Mutex
	var acked []string
	w := testbed.NewClusterClient(t, c)
	t.Cleanup(func() { stop(); wg.Wait() })
	wg.Go(func() {
		leader := int32(1)
		for i := 0; ctx.Err() == nil; i++ {
			value := fmt.Sprint("value ", i)
			if err := w.Produce(leader, "t", value); err != nil {
				if p, _ := w.Partition("t", 0); p.Leader > 0 {
					leader = p.Leader
				}
				continue
			}
			mu.Lock()
			acked = append(acked, value)
			mu.Unlock()
		}
	})
	count := func() int {
		mu.Lock()
		defer mu.Unlock()
		return len(acked)
	}
	more := func() {
		t.Helper()
		n := count() + 50
		testbed.Eventually(t, "more records are acknowledged", func() bool { return count() >= n })
	}
	for round, id := range []int32{1, 2, 3, 1} {
		more()
		end := c.Stop
		if round > 0 {
			end = func(id int32) error { return testbed.Kill(c, id) }
		}
		if err := end(id); err != nil {
			t.Fatal(err)
		}
		more()
		rctx, cancel := context.WithTimeout(context.Background(), testbed.Patience)
		if err := c.Restart(rctx, id); err != nil {
			t.Fatal(err)
		}
		cancel()
		testbed.Eventually(t, "all replicas are in sync", func() bool { p, _ := x.Partition("t", 0); return len(p.ISR) == 3 })
	}
	more()
	stop()
	wg.Wait()
	t.Logf("%d records were acknowledged", len(acked))
	// Only a part of a log may be readable at first: a replica learns later which records the
	// others have.
	_, id := x.Partition("t", 0)
	var logs [3][]byte
	var lost []string
	testbed.Await(t, "the replicas differ, or lack records that were acknowledged", func() string { return fmt.Sprint(lost) }, func() bool {
		for b := range logs {
			var values []string
			values, logs[b] = x.Read(t, int32(b+1), "t", id)
			slices.Sort(values)
			lost = slices.DeleteFunc(slices.Clone(acked), func(v string) bool {
				_, found := slices.BinarySearch(values, v)
				return found
			})
			if len(lost) > 0 {
				return false
			}
		}
		return bytes.Equal(logs[0], logs[1]) && bytes.Equal(logs[0], logs[2])
	})
}

// BenchmarkReplicate produces with acks=all and several requests in flight to a partition on three
// brokers in this process.
func BenchmarkReplicate(b *testing.B) {
	for _, c := range []struct {
		name              string
		records, size, at int
	}{{"1000x1KiB-5", 1000, 1024, 5}, {"16x1KiB-5", 16, 1024, 5}, {"1x100B-1", 1, 100, 1}} {
		b.Run(c.name, func(b *testing.B) {
			cluster := startRestartable(b, "message.max.bytes=20000000", "log.retention.bytes=100000000", "log.segment.bytes=67108864",
				"log.retention.check.interval.ms=1000")
			testbed.NewClusterClient(b, cluster).Create(b, "bench", 1, 2, 3)
			nc, err := net.Dial("tcp", cluster.Broker(1).Addr())
			if err != nil {
				b.Fatal(err)
			}
			defer nc.Close()
			r := testbed.ProduceRequest(9, "bench", testbed.BatchOf(c.records, c.size))
			request := testbed.Sized(testbed.Encode(r, 1))
			w := &testbed.Wire{Conn: nc, Request: request, Answer: make([]byte, 1<<20)}
			for range c.at - 1 {
				if _, err := nc.Write(request); err != nil {
					b.Fatal(err)
				}
			}
			before := cputime.Used()
			b.SetBytes(int64(c.records * c.size))
			b.ReportAllocs()
			n := 0
			for b.Loop() {
				w.Exchange(b)
				n++
			}
			cpu := cputime.Used() - before
			b.ReportMetric(float64(cpu)/float64(n)/1000, "cpu-us/op")
			b.ReportMetric(cpu.Seconds()/(float64(n)*float64(c.records*c.size)/(1<<30)), "cpu-s/GiB")
		})
	}
}

// A broker that is stopped orderly hands its partitions over: no client waits for its session to
// expire.
func TestLeaderLeaves(t *testing.T) {
	t.Parallel()
	c := startRestartable(t, "broker.session.timeout.ms=600000")
	x := testbed.NewClusterClient(t, c)
	x.Create(t, "t", 2, 3, 1)
	testbed.Eventually(t, "the first record is taken", func() bool { return x.Produce(2, "t", "before") == nil })
	if err := c.Stop(2); err != nil {
		t.Fatal(err)
	}
	testbed.Eventually(t, "the next replica leads", func() bool { // the other brokers may hear of it late
		p, _ := x.Partition("t", 0)
		return p.Leader == 3 && !slices.Contains(p.ISR, 2)
	})
	testbed.Eventually(t, "the new leader takes records", func() bool { return x.Produce(3, "t", "after") == nil })
}

// TestCoordinatorMoves stops the coordinator of a group repeatedly. The next coordinator knows the
// committed offsets, and the one before says that it is no longer the coordinator.
func TestCoordinatorMoves(t *testing.T) {
	t.Parallel()
	c := startRestartable(t, "offsets.topic.num.partitions=5")
	x := testbed.NewClusterClient(t, c)
	x.Create(t, "t", 1, 2, 3)
	at := int32(-1)
	find := func(not int32) {
		t.Helper()
		testbed.Eventually(t, "there is a coordinator", func() bool {
			for id := int32(1); id <= 3; id++ {
				if at = x.Coordinator(id, "g"); at > 0 && at != not && c.Broker(at) != nil {
					return true
				}
			}
			return false
		})
	}
	find(-1)
	for offset := int64(1); offset <= 4; offset++ {
		testbed.Eventually(t, "the offset is committed", func() bool {
			if x.Commit(at, "g", offset) == nil {
				return true
			}
			find(-1) // on a busy machine, a broker can lose its partitions for a moment
			return false
		})
		old := at
		if err := c.Stop(old); err != nil {
			t.Fatal(err)
		}
		find(old)
		testbed.Eventually(t, "the new coordinator knows the offset", func() bool {
			if x.Committed(at, "g") == offset {
				return true
			}
			find(old)
			return false
		})
		ctx, cancel := context.WithTimeout(context.Background(), testbed.Patience)
		if err := c.Restart(ctx, old); err != nil {
			t.Fatal(err)
		}
		cancel()
		var code protocol.Code
		testbed.Eventually(t, "the old one sends clients away", func() bool { return errors.As(x.Commit(old, "g", 99), &code) })
		if code != protocol.NotCoordinator && code != protocol.CoordinatorNotAvailable {
			t.Errorf("%v", code)
		}
	}
}
