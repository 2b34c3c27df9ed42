package testbed

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/config"
	"weir/internal/sys/direntry/direntrytest"
	"weir/internal/sys/syserr"
)

// BrokersOfFirst returns the settings with which only broker 1 is a controller.
func BrokersOfFirst(id int32) []string {
	if id == 1 {
		return nil
	}
	return []string{"process.roles=broker", "controller.listener.names=CONTROLLER"}
}

// SameSet reports whether two lists have the same members.
func SameSet(a, b []int32) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

// StartCluster runs n brokers until the test ends.
func StartCluster(t testing.TB, n int, set ...string) (*broker.Cluster, *Lines) {
	t.Helper()
	return StartClusterOf(t, n, broker.ClusterConfig{Dir: t.TempDir(), Set: set})
}

// StartClusterOf is StartCluster with a configuration.
func StartClusterOf(t testing.TB, n int, cfg broker.ClusterConfig) (*broker.Cluster, *Lines) {
	t.Helper()
	log := &Lines{}
	cfg.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelInfo}))
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	c, err := broker.StartCluster(ctx, n, cfg)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(log.String())
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Close()
		direntrytest.Check(t, cfg.Dir)
	})
	return c, log
}

// AskBroker sends one request on a new connection.
func AskBroker[R kmsg.Response](t testing.TB, b *broker.Broker, q kmsg.Request) R {
	t.Helper()
	return AskAddress[R](t, b.Addr(), q)
}

func AskAddress[R kmsg.Response](t testing.TB, address string, q kmsg.Request) R {
	t.Helper()
	nc, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	r, err := Exchange(nc, q, 1)
	if err != nil {
		t.Fatal(err)
	}
	return r.(R)
}

// LeaderOf returns the leader of the quorum that a node knows.
func LeaderOf(t testing.TB, b *broker.Broker) (leader int32) {
	t.Helper()
	AwaitQuorum(t, b, "leader", func(p *kmsg.DescribeQuorumResponseTopicPartition) bool {
		leader = p.LeaderID
		return leader > 0
	})
	return leader
}

// Lead makes a voter of three brokers the leader of the quorum. On a busy machine, the voters may
// elect another one at any time.
func Lead(t testing.TB, c *broker.Cluster, id int32) {
	t.Helper()
	Eventually(t, fmt.Sprintf("node %d leads", id), func() bool {
		if LeaderOf(t, c.Broker(id)) == id {
			return true
		}
		if err := NodeOf(c.Broker(id%3 + 1)).Elect(id); err != nil {
			t.Log(err)
		}
		for range 50 { // an election takes a moment, and another call would end it
			if LeaderOf(t, c.Broker(id)) == id {
				return true
			}
			<-time.After(10 * time.Millisecond)
		}
		return false
	})
}

// AwaitQuorum describes the quorum repeatedly until ok returns true for a quorum that its voters know.
func AwaitQuorum(t testing.TB, b *broker.Broker, what string, ok func(*kmsg.DescribeQuorumResponseTopicPartition) bool) {
	t.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for limit := time.Now().Add(Patience); ; <-tick.C {
		q := kmsg.NewPtrDescribeQuorumRequest()
		q.SetVersion(2)
		q.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
		r := AskBroker[*kmsg.DescribeQuorumResponse](t, b, q)
		if r.ErrorCode == 0 && votersAgree(&r.Topics[0].Partitions[0]) && ok(&r.Topics[0].Partitions[0]) {
			return
		}
		if time.Now().After(limit) {
			t.Fatalf("no %s: %+v", what, r)
		}
	}
}

// votersAgree reports whether all voters that respond have the leader's whole log. The leader lists a new
// voter before the others know it, and until then the quorum does not survive the leader.
func votersAgree(p *kmsg.DescribeQuorumResponseTopicPartition) bool {
	ends := map[int64]bool{}
	for _, v := range p.CurrentVoters {
		if v.LogEndOffset >= 0 {
			ends[v.LogEndOffset] = true
		}
	}
	return len(ends) <= 1
}

// StartOne starts one more broker.
func StartOne(t testing.TB, dir string, set ...string) error {
	t.Helper()
	_, err := StartNode(t, dir, set...)
	return err
}

// StartNode starts a broker on the data in dir. It runs until the test ends.
func StartNode(t testing.TB, dir string, set ...string) (*broker.Broker, error) {
	t.Helper()
	return StartLogged(t, dir, io.Discard, set...)
}

// StartLogged is StartNode with a log.
func StartLogged(t testing.TB, dir string, log io.Writer, set ...string) (*broker.Broker, error) {
	t.Helper()
	source, err := config.FromSets(append([]string{"listeners=PLAINTEXT://127.0.0.1:0", "log.dirs=" + dir}, set...))
	if err != nil {
		t.Fatal(err)
	}
	static, _, err := config.Resolve(source)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	b, err := broker.Start(ctx, broker.Config{Settings: static, Logger: slog.New(slog.NewTextHandler(log, nil))})
	if err == nil {
		t.Cleanup(func() { b.Close() })
	}
	return b, err
}

// StartAtKnownPort starts a node whose settings name its own address, and returns that address. If
// another process takes the port first, it tries again with another one.
func StartAtKnownPort(t testing.TB, settings func(address string) []string) string {
	t.Helper()
	for {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		l.Close()
		address := l.Addr().String()
		err = StartOne(t, t.TempDir(), settings(address)...)
		if err == nil {
			return address
		}
		if !syserr.IsAddressInUse(err) {
			t.Fatal(err)
		}
	}
}
