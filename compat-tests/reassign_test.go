package compat

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/testkit/testseed"
)

// A partition moves from one broker to two others, with the same requests as Kafka's tool sends. It
// moves slowly while a throttle is set and quickly after the throttle is removed, and no record is
// lost.
func TestReassignWithThrottle(t *testing.T) {
	long(t)
	random := rand.New(rand.NewPCG(testseed.Get(t), 0))
	c := StartCluster(t, ClusterConfig{Brokers: 3})
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(c.Seeds(), ",")...), kgo.DefaultProduceTopic("t"), kgo.MetadataMinAge(50*time.Millisecond),
		kgo.AlwaysRetryEOF(),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().AtStart()}}))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	if _, err := admin.CreateTopic(ctx, 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	AwaitTopics(t, client, "t")
	const n = 60
	for range n {
		value := make([]byte, 100_000)
		for i := range value {
			value[i] = byte(random.Uint32())
		}
		if err := client.ProduceSync(ctx, &kgo.Record{Value: value}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	described := func() kadm.PartitionDetail {
		m, err := admin.Metadata(ctx, "t")
		if err != nil {
			t.Fatal(err)
		}
		return m.Topics["t"].Partitions[0]
	}
	from := described().Leader
	to := slices.DeleteFunc([]int32{1, 2, 3}, func(id int32) bool { return id == from })
	throttle := func(op kadm.IncrementalOp, rate string) {
		t.Helper()
		all := "*"
		_, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Op: op, Name: "leader.replication.throttled.replicas", Value: &all},
			{Op: op, Name: "follower.replication.throttled.replicas", Value: &all}}, "t")
		if err == nil {
			_, err = admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Op: op, Name: "leader.replication.throttled.rate", Value: &rate},
				{Op: op, Name: "follower.replication.throttled.rate", Value: &rate}}, 1, 2, 3)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	throttle(kadm.SetConfig, "100000") // at this rate, the move would take more than a minute
	var assign kadm.AlterPartitionAssignmentsReq
	assign.Assign("t", 0, to)
	if r, err := admin.AlterPartitionAssignments(ctx, assign); err != nil || r.Error() != nil {
		t.Fatal(err, r.Error())
	}
	time.Sleep(5 * time.Second) // only waiting shows that the partition does not move
	if p := described(); len(p.Replicas) != 3 || len(p.ISR) != 1 {
		t.Errorf("after five seconds, want three replicas and one in sync, got %+v", p)
	}
	throttle(kadm.DeleteConfig, "")
	began := time.Now()
	for p := described(); len(p.Replicas) != 2 || len(p.ISR) != 2 || p.Leader == from; p = described() {
		if ctx.Err() != nil {
			t.Fatalf("the partition has not moved: %+v", p)
		}
		time.Sleep(20 * time.Millisecond) // clients can only poll
	}
	t.Logf("the move took %v without the throttle", time.Since(began))
	for left := n; left > 0; {
		all := client.PollFetches(ctx)
		if err := all.Err(); err != nil {
			t.Fatal(err)
		}
		left -= all.NumRecords()
	}
}
