package brokertest

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/testwait"
	"weir/protocol"
)

// A consumer without leader epochs is between two requests during the reset.
func TestResetOfABusyConsumer(t *testing.T) {
	t.Parallel()
	b := Start(t)
	fill := func() { write(t, client(t, b, kgo.AllowAutoTopicCreation()), "a", "v") }
	fill()
	c := &fetcherByID{plainConn: dialPlain(t, b)}
	c.lookUp("a")
	c.epoch = -1
	if got := c.fetch(0); got != protocol.None {
		t.Fatalf("got %v before the reset", got)
	}
	Reset(t, b)
	fill()
	if got := c.fetch(1); got != protocol.OffsetOutOfRange {
		t.Errorf("got %v at the old offset", got)
	}
	for _, want := range []int64{0, 1} {
		latest := c.call(&kmsg.ListOffsetsRequest{Version: 1, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{
			Topic: "a", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -1}}}}})
		if got := latest.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset; got != want {
			t.Errorf("the latest offset is %d, want %d", got, want)
		}
	}
}

// The commit that ends one test arrives in the next. The leader need not be the coordinator.
func TestResetDropsALateCommit(t *testing.T) {
	t.Parallel()
	b := StartCluster(t, 2).Broker(1)
	for _, group := range []string{"plain", "transactional"} {
		ctx := testwait.Context(t)
		fill := func() { write(t, client(t, b, kgo.AllowAutoTopicCreation()), group, "v") }
		fill()
		options := []kgo.Opt{kgo.SeedBrokers(b.Addr()), kgo.ConsumerGroup(group), kgo.ConsumeTopics(group), kgo.DisableAutoCommit(),
			kgo.TransactionalID(group)}
		session, err := kgo.NewGroupTransactSession(options...)
		if err != nil {
			t.Fatal(err)
		}
		defer session.Close()
		records := session.PollFetches(ctx).Records()
		Reset(t, b)
		fill()
		if group == "plain" {
			err = session.Client().CommitRecords(ctx, records...)
		} else if err = session.Begin(); err == nil {
			_, err = session.End(ctx, kgo.TryCommit)
		}
		stored, failure := kadm.NewClient(client(t, b)).FetchOffsets(kadm.RequireStable(ctx), group)
		if at, _ := stored.Lookup(group, 0); len(records) != 1 || err != nil || failure != nil || at.At > 0 {
			t.Errorf("%s: after %d records, offset %d is stored; errors: %v, %v", group, len(records), at.At, err, failure)
		}
	}
}
