//go:build synctests

package virtual

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"weir/broker"
)

// In these stories, partitions and their coordinators are restored to different times.

// loneCoordinators gives each internal topic one replica of one partition.
var loneCoordinators = Options{Set: []string{
	"cluster.balance=off", "min.insync.replicas=1", "offsets.topic.num.partitions=1", "offsets.topic.replication.factor=1",
	"transaction.state.log.num.partitions=1", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1",
	"share.coordinator.state.topic.num.partitions=1", "share.coordinator.state.topic.replication.factor=1",
	"share.coordinator.state.topic.min.isr=1",
}}

func (c *Cluster) withAdmin(what string, use func(context.Context, *kadm.Client) error) {
	admin := kadm.NewClient(c.newClient())
	defer admin.Close()
	c.Await(InSyncWithin, what, func(ctx context.Context) error { return use(ctx, admin) })
}

func (c *Cluster) commit(group string, offset int64) {
	c.withAdmin("the commit succeeds", func(ctx context.Context, admin *kadm.Client) error {
		return admin.CommitAllOffsets(ctx, group, kadm.Offsets{"t": {0: {Topic: "t", At: offset, LeaderEpoch: -1}}})
	})
}

// expectCommitted checks the first offset that each group gets for t-0.
func (c *Cluster) expectCommitted(want map[string]int64) {
	for group, offset := range want {
		c.withAdmin("group "+group+" gets its offset", func(ctx context.Context, admin *kadm.Client) error {
			got, err := admin.FetchOffsets(kadm.RequireStable(ctx), group)
			if err = cmp.Or(err, got.Error()); err == nil && got["t"][0].At != offset {
				c.Fatalf("group %s continues at offset %d, want %d", group, got["t"][0].At, offset)
			}
			return err
		})
	}
}

func (c *Cluster) produceValues(n int) {
	records := make([]*kgo.Record, n)
	for i := range records {
		records[i] = &kgo.Record{Topic: "t", Value: fmt.Append(nil, i)}
	}
	c.Produce(records...)
}

// consumeShared accepts the records of t in a share group until none has arrived for half a minute.
func (c *Cluster) consumeShared() (n int) {
	client := c.newClient(kgo.ShareGroup("shared"), kgo.ConsumeTopics("t"))
	defer client.Close()
	for {
		ctx, cancel := context.WithTimeout(c.Context(), 30*time.Second)
		fetches := client.PollFetches(ctx)
		cancel()
		if errors.Is(fetches.Err(), context.DeadlineExceeded) {
			return n
		}
		fetches.EachRecord(func(r *kgo.Record) { r.Ack(kgo.AckAccept); n++ })
		c.Must(client.FlushAcks(c.Context()))
	}
}

func TestRecoveryLimitsEarlierPositions(t *testing.T) {
	Run(t, loneCoordinators, func(c *Cluster) {
		c.CreateTopic("t", []int32{1})
		c.consumeShared()
		c.commit("behind", 0)
		c.movePartition("__consumer_offsets", 0, 2)
		c.movePartition("__share_group_state", 0, 2)
		c.withAdmin("the share group starts at 0", func(ctx context.Context, _ *kadm.Client) error {
			resp, err := (&kmsg.AlterShareGroupOffsetsRequest{GroupID: "shared", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
				{Topic: "t", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{}}},
			}}).RequestWith(ctx, c.Client())
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.ErrorCode)
		})
		c.produceValues(10)
		at10 := c.Backup(1)
		c.produceValues(30)
		c.commit("behind", 5)
		c.commit("active", 40)
		c.commit("idle", 40)
		if n := c.consumeShared(); n != 40 {
			c.Fatalf("the share group got %d records, want 40", n)
		}
		c.closeClients()
		c.putBack(at10)
		c.mustRestore(2, broker.RecoveryOptions{})

		// The end of an offline partition is unknown, even after the share coordinator's periodic snapshots.
		c.Start(2, 3)
		c.Sleep(11 * time.Minute)
		got, err := kadm.NewClient(c.Client(kgo.SeedBrokers(c.addresses(2)...))).FetchOffsets(c.Context(), "active")
		if err = cmp.Or(err, got.Error()); !errors.Is(err, kerr.UnstableOffsetCommit) {
			c.Fatalf("the offset of an offline partition is %v with error %v, want UNSTABLE_OFFSET_COMMIT", got, err)
		}
		c.Start(1)
		c.produceValues(50)
		at60 := c.Backup(1)
		c.produceValues(50)
		c.expectCommitted(map[string]int64{"behind": 5, "active": 10, "idle": 10})
		if n := c.consumeShared(); n != 100 {
			c.Errorf("the share group got %d of the 100 new records", n)
		}

		c.commit("active", 105)
		c.movePartition("__consumer_offsets", 0, 3)
		c.Roll()
		c.expectCommitted(map[string]int64{"behind": 5, "active": 105, "idle": 10})
		if n := c.consumeShared(); n != 0 {
			c.Errorf("the share group got %d records again", n)
		}

		c.closeClients()
		c.putBack(at60)
		c.mustRestore(3, broker.RecoveryOptions{})
		c.Start(1, 2, 3)
		c.produceValues(70)
		c.expectCommitted(map[string]int64{"behind": 5, "active": 60, "idle": 10})
		if n := c.consumeShared(); n != 70 {
			c.Errorf("the share group got %d of the 70 records after the second recovery", n)
		}
		c.Check()
	})
}

// committedValues returns the sorted values that a read_committed consumer gets.
func (c *Cluster) committedValues(topic string) (values []string) {
	client := c.newClient(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer client.Close()
	for {
		ctx, cancel := context.WithTimeout(c.Context(), 20*time.Second)
		fetches := client.PollFetches(ctx)
		cancel()
		if errors.Is(fetches.Err(), context.DeadlineExceeded) {
			return slices.Sorted(slices.Values(values))
		}
		fetches.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
}

func TestRecoveryEndsOpenTransactions(t *testing.T) {
	for version, versions := range map[int]*kversion.Versions{1: kversion.V3_8_0(), 2: kversion.Stable()} {
		for _, last := range []int32{1, 2} {
			t.Run(fmt.Sprintf("version %d, node %d starts last", version, last), func(t *testing.T) {
				Run(t, loneCoordinators, func(c *Cluster) { endOpenTransactions(c, versions, last) })
			})
		}
	}
}

var listedAbort = regexp.MustCompile(`aborted a transaction from before the recovery.* topic=newer .*producer_id=\d+`)

// The coordinator on node 2 is ahead of t on node 1, and behind "newer" on node 3.
func endOpenTransactions(c *Cluster, versions *kversion.Versions, last int32) {
	c.CreateTopic("t", []int32{1})
	c.CreateTopic("newer", []int32{3})
	producers := map[string]*kgo.Client{}
	begin := func(id, topic, value string) {
		if producers[id] == nil {
			producers[id] = c.Client(kgo.TransactionalID(id), kgo.MaxVersions(versions), kgo.TransactionTimeout(5*time.Minute))
		}
		c.Must(producers[id].BeginTransaction())
		c.Must(producers[id].ProduceSync(c.Context(), &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr())
		c.Sleep(time.Second)
	}
	end := func(id string, how kgo.TransactionEndTry) {
		c.Must(producers[id].EndTransaction(c.Context(), how))
		c.Sleep(time.Second)
	}
	begin("commits", "t", "aborted earlier")
	end("commits", kgo.TryAbort)
	c.movePartition("__transaction_state", 0, 2)
	begin("aborts", "t", "committed earlier")
	end("aborts", kgo.TryCommit)

	begin("commits", "t", "committed")
	begin("first", "t", "committed first")
	begin("aborts", "t", "aborted")
	begin("tracked", "t", "undecided")
	backups := []func(){c.Backup(1)}
	end("commits", kgo.TryCommit)
	end("first", kgo.TryCommit)
	end("aborts", kgo.TryAbort)
	begin("aborts", "t", "lost")
	end("aborts", kgo.TryCommit)
	begin("commits", "t", "lost") // the marker that aborts it must not end the earlier transaction
	id, epoch, err := producers["commits"].ProducerID(c.Context())
	c.Must(err)
	begin("forgotten", "newer", "committed earlier")
	end("forgotten", kgo.TryCommit)
	backups = append(backups, c.Backup(2))
	begin("forgotten", "newer", "unknown transaction")
	begin("unknown", "newer", "unknown producer")
	backups = append(backups, c.Backup(3))
	c.closeClients()
	clear(producers)
	c.putBack(backups...)
	c.mustRestore(3, broker.RecoveryOptions{})

	c.Start(c.Nodes(last)...)
	c.Sleep(30 * time.Second)
	if last == 1 { // the coordinator forgets the outcomes, and sends its marker as soon as t is online
		for _, name := range []string{"first", "aborts"} {
			begin(name, "newer", "new")
			end(name, kgo.TryAbort)
		}
		c.Sleep(6 * time.Minute)
	} else {
		// The marker of the later transaction, as if it had overtaken the coordinator's response.
		resp, err := (&kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{
			ProducerID: id, ProducerEpoch: epoch + 1, CoordinatorEpoch: 1_000_001, Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "t", Partitions: []int32{0}}},
		}}}).RequestWith(c.Context(), c.Client(kgo.SeedBrokers(c.addresses(1)...)).SeedBrokers()[0])
		c.Must(err)
		if err := kerr.ErrorForCode(resp.Markers[0].Topics[0].Partitions[0].ErrorCode); !errors.Is(err, kerr.NotLeaderForPartition) {
			c.Errorf("a marker for a transaction with an unknown outcome returns %v", err)
		}
		if got := c.committedValues("t"); !slices.Equal(got, []string{"committed earlier"}) {
			c.Errorf("without the coordinator, consumers get %q", got)
		}
	}
	c.Start(last)
	c.AwaitInSync()
	begin("healthy", "t", "new")
	c.Sleep(4 * time.Minute)
	end("healthy", kgo.TryCommit)
	c.awaitStableEnds("t", "newer")
	for topic, want := range map[string][]string{"t": {"committed", "committed earlier", "committed first", "new"}, "newer": {"committed earlier"}} {
		if got := c.committedValues(topic); !slices.Equal(got, want) {
			c.Errorf("consumers of %s get %q, want %q", topic, got, want)
		}
	}
	if n := len(listedAbort.FindAllString(c.read(c.log), -1)); n != 2 {
		c.Errorf("the brokers list %d aborted transactions, want the two of topic newer", n)
	}
	c.Check()
}

// The group coordinator has offsets of a transaction that was committed after its backup, and that are beyond the end.
func TestRecoveryCompletesAndLimitsPendingOffsets(t *testing.T) {
	Run(t, loneCoordinators, func(c *Cluster) {
		c.CreateTopic("t", []int32{1})
		c.commit("g", 0)
		client := c.Client(kgo.TransactionalID("mover"))
		id, epoch, err := client.ProducerID(c.Context())
		c.Must(err)
		c.movePartition("__consumer_offsets", 0, 2)
		c.movePartition("__transaction_state", 0, 3)
		c.produceValues(10)
		data := c.Backup(1)
		c.produceValues(30)

		commit := kmsg.NewPtrTxnOffsetCommitRequest()
		commit.TransactionalID, commit.Group, commit.ProducerID, commit.ProducerEpoch = "mover", "g", id, epoch
		commit.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 40}}}}
		versions := kversion.Stable()
		versions.SetMaxKeyVersion(commit.Key(), 5) // with the topic's name
		committed, err := commit.RequestWith(c.Context(), c.Client(kgo.MaxVersions(versions)))
		c.Must(err)
		c.Must(kerr.ErrorForCode(committed.Topics[0].Partitions[0].ErrorCode))
		offsets := c.Backup(2)
		ended, err := (&kmsg.EndTxnRequest{TransactionalID: "mover", ProducerID: id, ProducerEpoch: epoch, Commit: true}).RequestWith(c.Context(), client)
		c.Must(err)
		c.Must(kerr.ErrorForCode(ended.ErrorCode))
		c.expectCommitted(map[string]int64{"g": 40})
		c.Sleep(time.Second)

		c.closeClients()
		c.putBack(data, offsets)
		c.mustRestore(1, broker.RecoveryOptions{})
		c.Start(1, 2, 3)
		c.produceValues(100)
		c.expectCommitted(map[string]int64{"g": 10})
		c.Check()
	})
}
