package brokertest

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/internal/testkit/testwait"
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

// produceAndConnect adds a record to topic "a", and returns a consumer of it without leader epochs.
func produceAndConnect(t *testing.T, b *broker.Broker) *fetcherByID {
	Control(t, b).Produce("a", NewRecord{})
	c := &fetcherByID{plainConn: dialPlain(t, b)}
	c.lookUp("a")
	c.epoch = -1
	return c
}

// The reset starts a broker that the test has stopped, so the member has no connection then.
func TestResetOfAReconnectingMember(t *testing.T) {
	t.Parallel()
	b := Start(t, longSessions...)
	c := produceAndConnect(t, b)
	joinAs(c.plainConn, "consumer", "g", "m")
	c.call(&kmsg.OffsetFetchRequest{Version: 5, Group: "g", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "a", Partitions: []int32{0}}}})
	if got := c.fetch(0); got != protocol.None {
		t.Fatal(got)
	}
	Control(t, b).Stop(1)
	Reset(t, b)
	if got := produceAndConnect(t, b).fetch(1); got != protocol.OffsetOutOfRange {
		t.Errorf("got %v at the old offset", got)
	}
}

// Like franz-go, the member joins, asks for its offsets and fetches on three connections, and replaces the last one.
func TestResetOfAMemberWithSeveralConnections(t *testing.T) {
	t.Parallel()
	b := Start(t, longSessions...)
	c, joiner, join := produceAndConnect(t, b), dialPlain(t, b), classicJoin("g", "m")
	join.Version, join.InstanceID = 3, nil
	var joined *kmsg.JoinGroupResponse
	testwait.Condition(t, "the member joins", func() bool {
		joiner.call(&kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
		joined = joiner.call(join).(*kmsg.JoinGroupResponse)
		return joined.ErrorCode == 0
	})
	dialPlain(t, b).call(&kmsg.OffsetFetchRequest{Version: 9, Groups: []kmsg.OffsetFetchRequestGroup{{
		Group: "g", MemberID: &joined.MemberID, MemberEpoch: joined.Generation,
		Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "a", Partitions: []int32{0}}},
	}}})
	if got := c.fetch(0); got != protocol.None {
		t.Fatal(got)
	}
	c.hangUp()
	Reset(t, b)
	if got := produceAndConnect(t, b).fetch(1); got != protocol.OffsetOutOfRange {
		t.Errorf("got %v at the old offset", got)
	}
}

// The reset removes a member that has lost its connections in a way that the broker knows nothing about.
func TestResetOfADisconnectedMember(t *testing.T) {
	t.Parallel()
	// A static classic member also closes that way, so its position must not pass to a new consumer.
	for kind, want := range map[string]protocol.Code{
		"dynamic": protocol.OffsetOutOfRange, "consumer": protocol.OffsetOutOfRange, "classic": protocol.None,
	} {
		b := Start(t, longSessions...)
		c, observer := produceAndConnect(t, b), dialPlain(t, b)
		if kind == "dynamic" {
			join := classicJoin("g", "m")
			join.Version, join.InstanceID = 3, nil
			testwait.Condition(t, "the member joins", func() bool {
				c.call(&kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
				return c.call(join).(*kmsg.JoinGroupResponse).ErrorCode == 0
			})
		} else {
			joinAs(c.plainConn, kind, "g", "m")
		}
		c.call(&kmsg.OffsetFetchRequest{Version: 5, Group: "g", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "a", Partitions: []int32{0}}}})
		if got := c.fetch(0); got != protocol.None {
			t.Fatal(got)
		}
		c.hangUp()
		testwait.Condition(t, "a reset removes the member", func() bool {
			Reset(t, b)
			return len(observer.groups()) == 0
		})
		Reset(t, b)
		if got := produceAndConnect(t, b).fetch(1); got != want {
			t.Errorf("%s: got %v at the old offset, want %v", kind, got, want)
		}
	}
}

// A Fetch at offset 0 without a leader epoch is also valid in the new log, but watches the old one.
func TestResetEndsAWaitingFetch(t *testing.T) {
	fixtures := Fixtures(folder(t, "topics.jsonl", `{"topic":"a"}`))
	synctest.Test(t, func(t *testing.T) {
		network := NewNetwork(t)
		b := Start(t, WithNetwork(network), fixtures)
		conn, err := network.Dial(t.Context(), "tcp", b.Addr())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		q := &kmsg.FetchRequest{Version: 4, ReplicaID: -1, MaxWaitMillis: 20_000, MinBytes: 1, MaxBytes: 1 << 20,
			Topics: []kmsg.FetchRequestTopic{{Topic: "a", Partitions: []kmsg.FetchRequestTopicPartition{{PartitionMaxBytes: 1 << 20}}}}}
		began := time.Now()
		if _, err := conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, q, 1)); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		Reset(t, b)
		synctest.Wait()
		Control(t, b).Produce("a", NewRecord{})
		if _, err := conn.Read(make([]byte, 1)); err != nil || time.Since(began) > 10*time.Second {
			t.Errorf("the Fetch has ended after %v of virtual time (error: %v)", time.Since(began), err)
		}
	})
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

// A client would repeat a commit whose connection is closed, and the next test would get that offset.
func TestResetEndsADelayedCommit(t *testing.T) {
	for _, after := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			network := NewNetwork(t)
			b := Start(t, WithNetwork(network))
			kafka := Control(t, b)
			kafka.CreateTopic(Topic{Name: "a"})
			admin := kadm.NewClient(client(t, b, kgo.Dialer(network.Dial), kgo.RetryBackoffFn(func(int) time.Duration { return time.Second })))
			delay := kafka.Inject(Fault{Keys: []string{"OffsetCommit"}, Delay: time.Hour, After: after})
			result := make(chan error)
			go func() {
				var offsets kadm.Offsets
				offsets.AddOffset("a", 0, 1, -1)
				result <- admin.CommitAllOffsets(t.Context(), "g", offsets)
			}()
			delay.Wait(1)
			Reset(t, b)
			kafka.CreateTopic(Topic{Name: "a"})
			if err := <-result; err != nil {
				t.Errorf("after=%v: the commit failed: %v", after, err)
			}
			if stored, _ := admin.FetchOffsets(t.Context(), "g"); len(stored) > 0 { // the group may not exist
				t.Errorf("after=%v: the next test has the offsets %v", after, stored)
			}
		})
	}
}

// A member that returns after its session timeout continues at its old position, and commits the log's end.
func TestWaitsFailAfterASkipByAReset(t *testing.T) {
	t.Parallel()
	b := Start(t, Set("group.min.session.timeout.ms", "1"), Fixtures(folder(t, "topics.jsonl", `{"topic":"a"}`+"\n"+`{"topic":"b"}`)))
	kafka, observer := Control(t, b), dialPlain(t, b)
	connect := func(records int) *fetcherByID {
		kafka.Produce("a", make([]NewRecord, records)...)
		c := &fetcherByID{plainConn: dialPlain(t, b)}
		c.lookUp("a")
		c.epoch = -1
		return c
	}
	c, join := connect(1), classicJoin("g", "m")
	join.SessionTimeoutMillis = 1
	var member string
	testwait.Condition(t, "the member joins", func() bool {
		c.call(&kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
		joined := c.call(join).(*kmsg.JoinGroupResponse)
		member = joined.MemberID
		return joined.ErrorCode == 0
	})
	c.call(&kmsg.OffsetFetchRequest{Version: 5, Group: "g", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "a", Partitions: []int32{0}}}})
	if got := c.fetch(0); got != protocol.None {
		t.Fatal(got)
	}
	c.hangUp()
	testwait.Condition(t, "the broker forgets the member's position", func() bool {
		Reset(t, b)
		if len(observer.groups()) > 0 {
			return false
		}
		c = connect(2)
		if c.fetch(1) == protocol.None {
			return true
		}
		c.hangUp()
		return false
	})
	testwait.Condition(t, "the member learns of its removal", func() bool {
		beat := c.call(&kmsg.HeartbeatRequest{Version: 3, Group: "g", MemberID: member, Generation: 1})
		return protocol.Code(beat.(*kmsg.HeartbeatResponse).ErrorCode) == protocol.UnknownMemberID
	})
	c.call(&kmsg.OffsetCommitRequest{Version: 2, Group: "g", Generation: -1, RetentionTimeMillis: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
		Topic: "a", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 2}}}}})

	testwait.Condition(t, "the wait explains the skip", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		_, err := b.Control().WaitCaughtUp(ctx, "g", 0)
		if err == nil {
			t.Fatal("the group has caught up without the first record")
		}
		return strings.Contains(err.Error(), "has skipped a-0 below offset 1") && strings.Contains(err.Error(), "new consumer")
	})
	kafka.WaitCaughtUpIn("g", "b")
	if got := c.fetch(0); got != protocol.None {
		t.Fatal(got)
	}
	kafka.WaitCaughtUp("g")
}
