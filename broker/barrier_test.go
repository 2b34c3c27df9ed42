package broker_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/internal/node"
	"weir/broker/internal/tests/testbed"
	"weir/controller"
	"weir/internal/testkit/testport"
	"weir/internal/testkit/testwait"
	"weir/internal/testkit/workload"
)

// holdTopic makes a node apply, but not publish, the metadata that has topic t.
func holdTopic(t *testing.T, b *broker.Broker) (release func()) {
	released := make(chan struct{})
	testbed.NodeOf(b).Raft().Subscribe(func(_, img *controller.Image, _ *controller.Delta) {
		if img.Topic("t") != nil {
			<-released
		}
	})
	release = sync.OnceFunc(func() { close(released) })
	t.Cleanup(release)
	return release
}

func clientOf(t *testing.T, seeds ...string) *kgo.Client {
	client, err := kgo.NewClient(kgo.SeedBrokers(seeds...))
	must(t, err)
	t.Cleanup(client.Close)
	return client
}

// wantLag checks that a barrier does not return before its deadline, and names the node that lags.
func wantLag(t *testing.T, lagging *broker.Broker, await func(context.Context) error) {
	t.Helper()
	limit := 25 * time.Millisecond
	testwait.Condition(t, "the barrier names the node that lags", func() bool {
		limit = min(2*limit, 10*time.Second) // a busy machine needs longer for one look
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		err := await(ctx)
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("the barrier returned %v while node %d lags", err, lagging.NodeID())
		}
		return strings.Contains(err.Error(), fmt.Sprintf("node %d has published metadata offset %d, but the controller had ",
			lagging.NodeID(), testbed.NodeOf(lagging).Image().Offset))
	})
}

func TestAwaitMetadata(t *testing.T) {
	t.Parallel()
	// The node that lags stays live.
	c, _ := testbed.StartCluster(t, 4, "broker.session.timeout.ms=3600000")
	client, lagging := clientOf(t, c.Addrs()...), c.Broker(4)
	for id := int32(1); id < 4; id++ {
		if !testbed.NodeOf(c.Broker(id)).Raft().Voter() { // never the controller
			lagging = c.Broker(id)
		}
	}
	release := holdTopic(t, lagging)
	leader := testbed.LeaderOf(t, c.Broker(1))
	created := testbed.AskBroker[*kmsg.CreateTopicsResponse](t, c.Broker(leader), &kmsg.CreateTopicsRequest{
		Version: 7, TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: 1, ReplicationFactor: 1}},
	})
	must(t, kerr.ErrorForCode(created.Topics[0].ErrorCode))
	overNetwork := func(ctx context.Context) error { return workload.AwaitMetadata(ctx, client) }
	wantLag(t, lagging, c.AwaitMetadata)
	wantLag(t, lagging, c.Wait)
	wantLag(t, lagging, overNetwork)

	// The controller fails while the barriers wait.
	ctx, results := testwait.Context(t), make(chan error, 2)
	for _, await := range []func(context.Context) error{c.AwaitMetadata, overNetwork} {
		go func() {
			err := await(ctx)
			if testbed.NodeOf(lagging).Image().Topic("t") == nil {
				err = errors.Join(err, errors.New("the barrier returned before the publication"))
			}
			results <- err
		}()
	}
	must(t, testbed.Kill(c, leader))
	wantLag(t, lagging, c.AwaitMetadata)
	release()
	must(t, <-results, <-results)
}

// The controller's subscribers act on metadata that no node has published.
func TestAwaitMetadataOnDedicatedController(t *testing.T) {
	t.Parallel()
	address := testport.FreeAddress(t)
	common := []string{"controller.listener.names=CONTROLLER", "controller.quorum.voters=100@" + address}
	active, err := testbed.StartNode(t, t.TempDir(),
		append(common, "process.roles=controller", "node.id=100", "listeners=CONTROLLER://"+address)...)
	must(t, err)
	b, err := testbed.StartNode(t, t.TempDir(), append(common, "process.roles=broker", "node.id=1")...)
	must(t, err)
	release, admin := holdTopic(t, active), kadm.NewClient(clientOf(t, b.Addr()))
	created := make(chan error, 1)
	go func() {
		_, err := admin.CreateTopic(t.Context(), 1, 1, nil, "t")
		created <- err
	}()
	testwait.Condition(t, "the controller applies the topic", func() bool {
		return testbed.NodeOf(active).Raft().Applied().Topic("t") != nil
	})
	wantLag(t, active, func(ctx context.Context) error {
		return node.AwaitMetadata(ctx, func() []*node.Node { return []*node.Node{node.Of(active)} })
	})
	release()
	testbed.AwaitMetadata(t, active, b)
	must(t, <-created)
}

// Without a majority, no controller will come.
func TestAwaitMetadataWithoutQuorum(t *testing.T) {
	t.Parallel()
	c, _ := testbed.StartCluster(t, 3)
	must(t, testbed.Kill(c, 1), testbed.Kill(c, 2))
	testwait.Condition(t, "node 3 is no controller", func() bool { return !testbed.NodeOf(c.Broker(3)).Raft().Serving() })
	testwait.For(t, c.AwaitMetadata)
}

// Programs call Wait after a fault, also one that leaves the cluster without a controller.
func TestWaitNeedsNoController(t *testing.T) {
	t.Parallel()
	links, cut := context.WithCancel(context.Background())
	t.Cleanup(cut)
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if links.Err() != nil {
			return nil, net.ErrClosed
		}
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err == nil {
			context.AfterFunc(links, func() { _ = conn.Close() })
		}
		return conn, err
	}
	c, _ := testbed.StartClusterOf(t, 3, broker.ClusterConfig{Config: broker.Config{Dial: dial}, Dir: t.TempDir()})
	cut()
	for id := int32(1); id <= 3; id++ {
		testwait.Condition(t, "the controller resigns", func() bool { return !testbed.NodeOf(c.Broker(id)).Raft().Serving() })
	}
	testwait.For(t, c.Wait)
}
