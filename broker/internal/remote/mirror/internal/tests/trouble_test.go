package tests_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/config"
	"weir/internal/testkit/testdamage"
	"weir/internal/testkit/testwait"
	"weir/protocol"
)

// sourceState returns the code that says whether a partition can follow.
func sourceState(ctx context.Context, c *kgo.Client, topic string) (protocol.Code, error) {
	q := kmsg.NewPtrListOffsetsRequest()
	q.ReplicaID = -1
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Timestamp = protocol.SourceEnd
	q.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	r, err := q.RequestWith(ctx, c)
	if err != nil {
		return 0, err
	}
	if len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
		return 0, errors.New("the response has other partitions")
	}
	return protocol.Code(r.Topics[0].Partitions[0].ErrorCode), nil
}

func awaitState(t *testing.T, c *kgo.Client, topic string, want protocol.Code) {
	t.Helper()
	eventually(t, "the state of "+topic, func() error {
		got, err := sourceState(t.Context(), c, topic)
		if err == nil && got != want {
			err = fmt.Errorf("it is %v, want %v", got, want)
		}
		return err
	})
}

// A topic that is deleted at the source, and created again, keeps its records here.
func TestSourceDeletesTopic(t *testing.T) {
	t.Parallel()
	old := brokertest.Start(t)
	moved := brokertest.Start(t, brokertest.Set(config.Follow, old.Addr()))
	here := client(t, []string{moved.Addr()})
	admin := kadm.NewClient(client(t, []string{old.Addr()}))
	create := func(value string) {
		t.Helper()
		there := client(t, []string{old.Addr()}) // a client refuses a topic that has another id
		if _, err := admin.CreateTopic(t.Context(), 1, 1, nil, "orders"); err != nil {
			t.Fatal(err)
		}
		eventually(t, "write "+value, func() error {
			there.ForceMetadataRefresh()
			return there.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte(value)}).FirstErr()
		})
	}
	create("old")
	readAll(t, []string{moved.Addr()}, "orders", 0, 1)
	awaitState(t, here, "orders", protocol.None)
	if _, err := admin.DeleteTopic(t.Context(), "orders"); err != nil {
		t.Fatal(err)
	}
	awaitState(t, here, "orders", protocol.UnknownTopicOrPartition)
	create("new")
	awaitState(t, here, "orders", protocol.InconsistentTopicID)
	if got := readAll(t, []string{moved.Addr()}, "orders", 0, 1); got[0] != "old" {
		t.Errorf("the topic has %v, want the record from before", got)
	}
	if err := old.Close(); err != nil {
		t.Fatal(err)
	}
	awaitState(t, here, "orders", protocol.NetworkException)
}

// A topic that was deleted at the source gets no more records, so it can be detached, and keeps
// those that it has. Another topic with its name can still get some.
func TestDetachDeletedTopic(t *testing.T) {
	t.Parallel()
	old := brokertest.Start(t)
	moved := brokertest.Start(t, brokertest.Set(config.Follow, old.Addr()))
	here := client(t, []string{moved.Addr()})
	admin := kadm.NewClient(client(t, []string{old.Addr()}))
	for _, topic := range []string{"again", "gone", "kept"} {
		there := client(t, []string{old.Addr()}, kgo.AllowAutoTopicCreation())
		if err := there.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("old")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		readAll(t, []string{moved.Addr()}, topic, 0, 1)
	}
	if _, err := admin.DeleteTopics(t.Context(), "again", "gone"); err != nil {
		t.Fatal(err)
	}
	if _, err := admin.CreateTopic(t.Context(), 1, 1, nil, "again"); err != nil {
		t.Fatal(err)
	}
	if err := setState(t.Context(), here, "again", config.Detaching); err != nil {
		t.Fatal(err)
	}
	detach(t, here, "gone", "kept")
	if got := readAll(t, []string{moved.Addr()}, "gone", 0, 1); got[0] != "old" {
		t.Errorf("the deleted topic has %v, want the record from before", got)
	}
	if got, err := state(t.Context(), here, "again"); err != nil || got != config.Detaching {
		t.Errorf("the topic that was created again is %q, %v", got, err)
	}
}

// A broker asks the source for its end offsets each time. So a client learns at once that the
// source has stopped.
func TestSourceEndIsCurrent(t *testing.T) {
	t.Parallel()
	old := brokertest.Start(t)
	moved := brokertest.Start(t, brokertest.Set(config.Follow, old.Addr()))
	here := client(t, []string{moved.Addr()})
	there := client(t, []string{old.Addr()}, kgo.AllowAutoTopicCreation())
	if err := there.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("old")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	readAll(t, []string{moved.Addr()}, "orders", 0, 1)
	awaitState(t, here, "orders", protocol.None)
	if err := old.Close(); err != nil {
		t.Fatal(err)
	}
	if got, err := sourceState(t.Context(), here, "orders"); err != nil || got != protocol.NetworkException {
		t.Errorf("the state is %v, %v, want %v", got, err, protocol.NetworkException)
	}
}

// The source elects a leader that lacks records, which this cluster has copied. They stay here, and
// the records that get their offsets at the source do not come.
func TestSourceLosesRecords(t *testing.T) {
	t.Parallel()
	old := brokertest.StartCluster(t, 3)
	moved := brokertest.Start(t, brokertest.Set(config.Follow, old.Addrs()[2]))
	there := client(t, old.Addrs()) // idempotent, because the test expects exact offsets
	here := client(t, []string{moved.Addr()})
	q := kmsg.NewPtrCreateTopicsRequest()
	q.TimeoutMillis = int32(patience.Milliseconds())
	unclean := "true"
	q.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: "orders", NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, 2}}},
		Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: "unclean.leader.election.enable", Value: &unclean}},
	}}
	if r, err := q.RequestWith(t.Context(), there); err != nil || r.Topics[0].ErrorCode != 0 {
		t.Fatal(r, err)
	}
	testwait.For(t, old.Wait)
	write := func(value string) {
		t.Helper()
		eventually(t, "write "+value, func() error {
			there.ForceMetadataRefresh()
			return there.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte(value)}).FirstErr()
		})
	}
	write("both have it")
	if err := old.Stop(2); err != nil {
		t.Fatal(err)
	}
	write("lost 1")
	write("lost 2")
	readAll(t, []string{moved.Addr()}, "orders", 0, 3)
	if err := old.Stop(1); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := old.Restart(ctx, 2); err != nil {
		t.Fatal(err)
	}
	// The new leader has lost the state of the producer. Duplicates do not matter from here on.
	there = client(t, old.Addrs(), kgo.DisableIdempotentWrite())
	write("other")
	awaitState(t, here, "orders", protocol.OffsetOutOfRange)
	write("other 2")
	write("other 3")
	<-time.After(time.Second) // in which it could copy them
	if got := readAll(t, []string{moved.Addr()}, "orders", 0, 3); len(got) != 3 || got[1] != "lost 1" || got[2] != "lost 2" {
		t.Errorf("the topic has %v, want the records from before", got)
	}
	awaitState(t, here, "orders", protocol.OffsetOutOfRange)
}

// A topic follows up to a corrupt batch of the source, and then reports it.
func TestSourceIsDamaged(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	old := brokertest.Start(t, brokertest.Set("log.dirs", dir))
	there := client(t, []string{old.Addr()}, kgo.AllowAutoTopicCreation())
	for _, value := range []string{"before", "damaged", "after"} {
		if err := there.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte(value)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	testdamage.Value(t, dir, "damaged")
	moved := brokertest.Start(t, brokertest.Set(config.Follow, old.Addr()))
	awaitState(t, client(t, []string{moved.Addr()}), "orders", protocol.CorruptMessage)
	if got := readAll(t, []string{moved.Addr()}, "orders", 0, 1); got[0] != "before" {
		t.Errorf("the topic has %v, want the record before the damage", got)
	}
}
