package v3

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
)

func init() { preparations["groups"] = joinGroups }

// joinGroups makes four groups: billing has a member and committed offsets, modern has the same
// with the protocol of KIP-848, fresh has a member only, and idle has committed offsets only.
func joinGroups(s *session) {
	for _, request := range []string{
		`/topics {"topic_name":"v3-orders","partitions_count":2}`,
		`/topics/v3-orders/records {"partition_id":0}{"partition_id":1}{"partition_id":1}`,
	} {
		s.send("POST /v3/clusters/CLUSTER" + request)
	}
	billing := joinGroup(s, "v3-billing", kgo.InstanceID("desk"))
	commitOffsets(s, billing, map[int32]int64{0: 1, 1: 0})
	modern := joinGroup(s, "v3-modern", kgo.ServerSideBalancer())
	commitOffsets(s, modern, map[int32]int64{0: 1, 1: 1})
	joinGroup(s, "v3-fresh")
	idle := joinGroup(s, "v3-idle")
	commitOffsets(s, idle, map[int32]int64{0: 0})
	idle.Close()
}

// joinGroup returns a member that has all partitions of the topic.
func joinGroup(s *session, group string, options ...kgo.Opt) *kgo.Client {
	s.t.Helper()
	assigned := make(chan struct{}, 1)
	c, err := kgo.NewClient(append(options,
		kgo.SeedBrokers(s.broker),
		kgo.ClientID("clerk"),
		kgo.ConsumerGroup(s.concrete(group)),
		kgo.ConsumeTopics(s.concrete("v3-orders")),
		kgo.DisableAutoCommit(),
		kgo.OnPartitionsAssigned(
			func(_ context.Context, _ *kgo.Client, all map[string][]int32) {
				if len(all) > 0 {
					assigned <- struct{}{}
				}
			}),
	)...)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(c.Close)
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	go c.PollFetches(ctx) // the client assigns partitions only while the program polls
	select {
	case <-assigned:
	case <-ctx.Done():
		s.t.Fatalf("%s has no partitions", group)
	}
	return c
}

func commitOffsets(s *session, c *kgo.Client, offsets map[int32]int64) {
	s.t.Helper()
	all := map[int32]kgo.EpochOffset{}
	for partition, offset := range offsets {
		all[partition] = kgo.EpochOffset{Epoch: -1, Offset: offset}
	}
	var failed error
	c.CommitOffsetsSync(s.t.Context(),
		map[string]map[int32]kgo.EpochOffset{s.concrete("v3-orders"): all},
		func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, _ *kmsg.OffsetCommitResponse, err error) {
			failed = err
		})
	if failed != nil {
		s.t.Fatal(failed)
	}
}

// A cluster without the consumer protocol of KIP-848 refuses to describe any of its groups, also
// those that do not exist.
func TestMissingGroupWithoutNewProtocol(t *testing.T) {
	t.Parallel()
	server := newServer(t, brokertest.Set("group.coordinator.rebalance.protocols", "classic"))
	var clusters list[clusterResource]
	readJSON(t, "GET", server+"/v3/clusters", "", http.StatusOK, &clusters)
	var answer apiError
	readJSON(t, "GET", clusters.Data[0].ConsumerGroups.Related+"/missing", "", http.StatusNotFound, &answer)
}

// Requests wait for the coordinators, but not longer than the client of the API.
func TestAwaitCoordinators(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		ask := func() (int, error) {
			if calls++; calls < 3 {
				return 0, &kadm.ShardErrors{Errs: []kadm.ShardError{{Err: kerr.CoordinatorNotAvailable}}}
			}
			return calls, nil
		}
		if got, err := awaitCoordinators(t.Context(), ask); got != 3 || err != nil {
			t.Errorf("got %d, %v; want the third answer", got, err)
		}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		calls = 0
		if _, err := awaitCoordinators(ended, ask); !errors.Is(err, kerr.CoordinatorNotAvailable) {
			t.Errorf("got %v after the end of the request", err)
		}
	})
}
