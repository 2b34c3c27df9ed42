//go:build synctests

package virtual

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"weir/broker"
)

// In these stories, the metadata survives while brokers return on new directories.

func emptiable(set ...string) Options {
	return Options{Controllers: 1, Set: slices.Concat(loneCoordinators.Set, []string{"lost.data.policy=continue"}, set)}
}

// swapVolumes starts stopped brokers on new directories. The result restarts them on the old ones.
func (c *Cluster) swapVolumes(ids ...int32) (back func()) {
	var volumes []func()
	for _, id := range ids {
		volumes = append(volumes, c.Backup(id))
		c.Wipe(id)
	}
	clear(c.written)
	c.Start(ids...)
	return func() {
		c.Stop(ids...)
		for _, mount := range volumes {
			mount()
		}
		clear(c.written)
		c.Start(ids...)
		c.AwaitInSync()
	}
}

func (c *Cluster) emptyBrokers(ids ...int32) (back func()) {
	c.Stop(ids...)
	defer c.AwaitInSync()
	return c.swapVolumes(ids...)
}

func TestEmptiedPartitionLimitsEarlierPositions(t *testing.T) {
	Run(t, emptiable(), func(c *Cluster) {
		c.CreateTopic("t", []int32{1})
		_, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "shared",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}},
		}}}).RequestWith(c.Context(), c.Client())
		c.Must(err)
		c.consumeShared()
		c.commit("idle", 0)
		c.movePartition("__consumer_offsets", 0, 2)
		c.movePartition("__share_group_state", 0, 3)
		shares := func(n int) {
			c.produceValues(n)
			if got := c.consumeShared(); got != n {
				c.Errorf("the share group got %d of %d records", got, n)
			}
		}
		shares(40)
		c.commit("idle", 40)
		c.commit("active", 40)
		for range 2 {
			c.emptyBrokers(1)
			shares(50)
			c.expectCommitted(map[string]int64{"idle": 0, "active": 0})
			c.commit("active", 45)
			c.expectCommitted(map[string]int64{"active": 45})
			c.Stop(2)
			c.Start(2)
			c.expectCommitted(map[string]int64{"idle": 0, "active": 45})
		}
		for _, coordinator := range []int32{2, 3} {
			c.emptyBrokers(coordinator)
			c.consumeShared()
			shares(5)
			shares(6)
			c.commit("active", 47)
			c.expectCommitted(map[string]int64{"active": 47})
		}
		if !strings.Contains(c.read(c.log), `WARN msg="partition starts empty`) {
			c.Errorf("the controller has logged no warning")
		}
		c.Check()
	})
}

func TestEmptiedPartitionKeepsReturningLogs(t *testing.T) {
	for i, replicas := range [][]int32{{1}, {1, 2, 3}} {
		for j, writes := range []int{0, 20} {
			twoDirs := i != j
			t.Run(fmt.Sprint(replicas, twoDirs, writes), func(t *testing.T) {
				o := emptiable(fmt.Sprint("min.insync.replicas=", min(len(replicas), 2)))
				o.TwoDirs = twoDirs
				Run(t, o, func(c *Cluster) {
					c.CreateTopic("t", replicas)
					c.Write("t", 7)
					c.Crash(Kill, replicas...)
					back := c.swapVolumes(replicas...)
					c.AwaitInSync()
					c.Write("t", writes)
					back()
					if len(replicas) == 1 { // its replacement is missing in turn
						c.Write("t", 3)
						c.expectRecords(map[string]int{"t": 10})
						c.expectStrays(1, "t", 0)
						return
					}
					for _, id := range replicas {
						c.expectStrays(id, "t", 1)
					}
					c.Write("t", 3)
					c.mustRestore(FirstController, broker.RecoveryOptions{Adopt: []string{"t"}})
					c.Start(c.Nodes()...)
					c.expectRecords(map[string]int{"t": 3, "t-recovered-1": 7})
				})
			})
		}
	}
}

func TestEmptiedTopicsDeletionSparesReturningLog(t *testing.T) {
	Run(t, emptiable(), func(c *Cluster) {
		c.CreateTopic("t", []int32{1})
		c.Write("t", 7)
		back := c.emptyBrokers(1)
		c.Write("t", 2)
		c.Stop(1)
		c.withAdmin("the topic is deleted", func(ctx context.Context, admin *kadm.Client) error {
			_, err := admin.DeleteTopic(ctx, "t")
			return err
		})
		c.Start(1)
		c.AwaitInSync()
		c.expectStrays(1, "t", 0) // the deletion covers the new records
		c.CreateTopic("t", []int32{1})
		back()
		c.expectStrays(1, "t", 1)
		c.mustRestore(FirstController, broker.RecoveryOptions{Adopt: []string{"t"}})
		c.Start(c.Nodes()...)
		c.expectRecords(map[string]int{"t-recovered-1": 7})
	})
}

func TestEmptiedLeadersOldVolumeFollowsLongerReplica(t *testing.T) {
	o := emptiable()
	for _, o.TwoDirs = range []bool{false, true} {
		Run(t, o, func(c *Cluster) {
			c.CreateTopic("t", []int32{1, 2})
			c.Write("t", 5)
			c.Stop(1)
			mount := c.Backup(1)
			c.swapVolumes(1)
			c.AwaitInSync()
			c.Write("t", 10)
			c.Stop(2)
			c.Stop(1)
			mount()
			c.Start(1, 2)
			c.AwaitInSync()
			c.movePartition("t", 0, 1)
			c.expectRecords(map[string]int{"t": 15})
		})
	}
}

func TestEmptiedLeaderYieldsToShorterReplica(t *testing.T) {
	Run(t, emptiable(), func(c *Cluster) {
		c.CreateTopic("t", []int32{1, 2})
		c.Write("t", 4)
		c.commit("behind", 2)
		c.movePartition("__consumer_offsets", 0, 3)
		c.Stop(2)
		c.Write("t", 5)
		c.commit("ahead", 9)
		c.Stop(1)
		back := c.swapVolumes(1)
		c.expectNoLeaderOfT()
		c.Start(2)
		c.AwaitInSync()
		c.Write("t", 10)
		c.expectCommitted(map[string]int64{"behind": 2, "ahead": 4})
		back()
		c.expectStrays(1, "t", 1)
		c.emptyBrokers(2) // one after the other, they lose nothing
		c.emptyBrokers(1)
		c.expectRecords(map[string]int{"t": 14})
	})
}

func (c *Cluster) expectNoLeaderOfT() {
	c.Sleep(time.Minute)
	if leader := c.Partitions(3, "t")[0].Leader; leader >= 0 {
		c.Errorf("broker %d leads", leader)
	}
}

// The directory gets a new id, so the partition's own is missing. By default, that is waited for.
func TestEmptiedReplicaKeepsLogWithoutMetaProperties(t *testing.T) {
	for _, policy := range []string{"wait", "continue"} {
		Run(t, emptiable(), func(c *Cluster) {
			c.CreateTopic("t", []int32{1, 2})
			c.emptyBrokers(1, 2) // an earlier loss does not make the log an abandoned one
			c.Write("t", 4)
			c.Stop(1)
			c.Crash(Kill, 2)
			repair := c.Backup(2)
			c.Must(os.Remove(filepath.Join(c.logDirs(2)[0], "meta.properties")))
			c.swapVolumes(1)
			c.node(2).set = []string{"lost.data.policy=" + policy}
			c.Start(2)
			if policy == "wait" {
				c.expectNoLeaderOfT()
				c.Stop(2)
				repair()
				c.Start(2)
			}
			c.expectRecords(map[string]int{"t": 4})
			c.expectStrays(2, "t", 0)
		})
	}
}

// The controller has missed the brokers' stop, so the first one to return follows a leader that is gone, in its stand-in.
func TestEmptiedUndoNeedsNoUnusedStandIn(t *testing.T) {
	Run(t, inImage(oneController, "lost.data.policy=wait"), func(c *Cluster) {
		c.CreateTopic("t", []int32{1, 2})
		c.Write("t", 4)
		c.Crash(Kill, c.Nodes()...)
		c.Start(FirstController)
		back := c.swapVolumes(1, 2)
		c.Sleep(time.Minute)
		if leader := c.Partitions(1, "t")[0].Leader; leader >= 0 {
			c.Errorf("broker %d leads", leader)
		}
		back()
		c.expectRecords(map[string]int{"t": 4})
	})
}

// Each broker in turn has run without its volume, and has copied the replicas to its stand-in.
func TestEmptiedVolumesReturnTogether(t *testing.T) {
	for _, isExpendable := range []bool{true, false} {
		o := inImage(Options{Controllers: 1})
		o.Expendable = false
		Run(t, o, func(c *Cluster) {
			c.CreateTopic("t", []int32{1, 2, 3})
			var volumes []func()
			for _, id := range c.Brokers() {
				c.Write("t", 2)
				c.Stop(id)
				volumes = append(volumes, c.Backup(id))
				c.node(id).isExpendable = isExpendable
				c.emptyBrokers(id)
			}
			c.Stop(c.Brokers()...)
			for i, id := range c.Brokers() {
				volumes[i]()
				c.node(id).isExpendable = false
			}
			c.Start(c.Brokers()...)
			if !isExpendable {
				c.expectNoLeaderOfT()
				c.giveUp(c.remedies(0))
			}
			c.expectRecords(map[string]int{"t": 6})
		})
	}
}

func TestEmptiedPartitionsAndTransactions(t *testing.T) {
	for version, versions := range map[int]*kversion.Versions{1: kversion.V3_8_0(), 2: kversion.Stable()} {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) {
			Run(t, emptiable("transaction.state.log.num.partitions=2"), func(c *Cluster) {
				producer := func(id string) *kgo.Client {
					return c.Client(kgo.TransactionalID(id), kgo.MaxVersions(versions), kgo.TransactionTimeout(10*time.Minute))
				}
				begin := func(p *kgo.Client, value string) *kgo.Client {
					c.Sleep(5 * time.Second)
					c.Must(p.BeginTransaction())
					c.Must(p.ProduceSync(c.Context(), &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr())
					return p
				}
				commit := func(p *kgo.Client) { c.Must(p.EndTransaction(c.Context(), kgo.TryCommit)) }
				expect := func(want ...string) {
					c.awaitStableEnds("t")
					if got := c.committedValues("t"); !slices.Equal(got, want) {
						c.Errorf("consumers get %q, want %q", got, want)
					}
				}
				c.CreateTopic("t", []int32{1})
				kept := producer("a")
				commit(begin(kept, "1"))
				c.movePartition("__transaction_state", 0, 2) // of b
				c.movePartition("__transaction_state", 1, 3) // of a

				begin(producer("b"), "forgotten")
				begin(kept, "2")
				c.emptyBrokers(2)
				c.Sleep(2 * time.Minute)
				commit(kept)
				commit(begin(producer("b"), "3"))
				expect("1", "2", "3")

				// The remaining replica lacks a commit marker, and the producer's next transaction is aborted.
				c.movePartition("t", 0, 1, 2)
				begin(kept, "4")
				c.Stop(2)
				commit(kept)
				begin(kept, "lost")
				c.Stop(1)
				c.Must(kept.EndTransaction(c.Context(), kgo.TryAbort))
				c.swapVolumes(1)
				c.Start(2)
				c.AwaitInSync()
				expect("1", "2", "3", "4")

				begin(producer("a"), "lost")
				c.emptyBrokers(1, 2)
				commit(begin(producer("a"), "5"))
				expect("5")

				// The coordinator's remaining replica ends within a transaction that was committed, and lacks the next one.
				c.movePartition("__transaction_state", 1, 3, 2)
				last := begin(producer("a"), "6")
				c.Stop(2)
				commit(last)
				begin(last, "forgotten")
				c.Stop(3)
				c.swapVolumes(3)
				c.Start(2)
				c.AwaitInSync()
				commit(begin(producer("a"), "7"))
				expect("5", "6", "7")
				c.Check()
			})
		})
	}
}

func TestEmptiedPartitionLimitsPendingOffsets(t *testing.T) {
	Run(t, emptiable(), func(c *Cluster) {
		c.CreateTopic("t", []int32{1})
		c.commit("g", 0)
		commit, versions := kmsg.NewPtrTxnOffsetCommitRequest(), kversion.Stable()
		versions.SetMaxKeyVersion(commit.Key(), 5) // with the topic's name
		client := c.Client(kgo.TransactionalID("x"), kgo.MaxVersions(versions), kgo.TransactionTimeout(10*time.Minute))
		id, epoch, err := client.ProducerID(c.Context())
		c.Must(err)
		c.movePartition("__consumer_offsets", 0, 2)
		c.movePartition("__transaction_state", 0, 3)
		commit.TransactionalID, commit.Group, commit.ProducerID, commit.ProducerEpoch = "x", "pending", id, epoch
		commit.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 40}}}}
		_, err = commit.RequestWith(c.Context(), client)
		c.Must(err)
		c.emptyBrokers(1)
		c.produceValues(50)
		_, err = (&kmsg.EndTxnRequest{TransactionalID: "x", ProducerID: id, ProducerEpoch: epoch, Commit: true}).RequestWith(c.Context(), client)
		c.Must(err)
		c.withAdmin("the offset is committed and limited", func(ctx context.Context, admin *kadm.Client) error {
			got, err := admin.FetchOffsets(ctx, "pending")
			if o, ok := got.Lookup("t", 0); err == nil && (!ok || o.At != 0) {
				err = fmt.Errorf("it is %+v", got)
			}
			return err
		})
		c.Check()
	})
}

func TestEmptiedPartitionLimitsLateCommits(t *testing.T) {
	Run(t, emptiable(), func(c *Cluster) {
		c.CreateTopic("t", []int32{1})
		c.commit("g", 0)
		c.movePartition("__consumer_offsets", 0, 2)
		join := func() (*kgo.Client, int32) {
			client := c.Client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
			return client, client.PollFetches(c.Context()).Records()[0].LeaderEpoch
		}
		c.produceValues(20)
		client, old := join()
		commit := func(epoch int32, want int64) {
			c.Must(client.CommitRecords(c.Context(), &kgo.Record{Topic: "t", Offset: 19, LeaderEpoch: epoch}))
			c.expectCommitted(map[string]int64{"g": want})
		}
		c.emptyBrokers(1)
		c.produceValues(50)
		commit(-1, 20)
		commit(c.Partitions(3, "t")[0].LeaderEpoch, 20)
		commit(old, 0)

		// A client that always sends the same epoch makes progress after a restart, or after a while.
		client.LeaveGroup()
		client, _ = join()
		commit(old, 20)
		c.emptyBrokers(1)
		commit(old, 0)
		c.Sleep(5 * time.Minute)
		commit(old, 20)
	})
}

func TestEmptiedPartitionLimitsStreamsGroup(t *testing.T) {
	Run(t, emptiable(), func(c *Cluster) {
		c.CreateTopic("t", []int32{1})
		c.commit("other", 0)
		c.movePartition("__consumer_offsets", 0, 2)
		join, none := kmsg.NewPtrStreamsGroupHeartbeatRequest(), []kmsg.TaskIDs{}
		join.Group, join.MemberID, join.ProcessID, join.RebalanceTimeoutMillis = "g", "m", new("p"), 60_000
		join.ActiveTasks, join.StandbyTasks, join.WarmupTasks = none, none, none
		join.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SubtopologyID: "0", SourceTopics: []string{"t"}}},
		}
		c.expectCommitted(map[string]int64{"other": 0}) // the coordinator has loaded
		joined, err := join.RequestWith(c.Context(), c.Client().Broker(2))
		c.Must(err)
		client := c.Client(kgo.MaxVersions(kversion.V3_8_0())) // with the topic's name
		commit := func(epoch int32, want int64) {
			_, err := (&kmsg.OffsetCommitRequest{Group: "g", MemberID: "m", Generation: joined.MemberEpoch, Topics: []kmsg.OffsetCommitRequestTopic{{
				Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 20, LeaderEpoch: epoch}},
			}}}).RequestWith(c.Context(), client)
			c.Must(err)
			c.expectCommitted(map[string]int64{"g": want})
		}
		commit(0, 20)
		c.emptyBrokers(1)
		c.produceValues(50)
		c.expectCommitted(map[string]int64{"g": 0})
		commit(c.Partitions(3, "t")[0].LeaderEpoch, 20)
		commit(0, 0)
	})
}

func TestEmptiedPartitionServesConnectedClients(t *testing.T) {
	for _, emptied := range [][]int32{{1}, {2}, {1, 2, 3}} {
		Run(t, emptiable(), func(c *Cluster) {
			c.CreateTopic("t", []int32{1})
			c.commit("g", 0)
			c.movePartition("__consumer_offsets", 0, 2)
			client := c.Client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"))
			exchange := func(word string, n int) {
				unread := map[string]bool{}
				for i := range n {
					unread[fmt.Sprint(word, i)] = true
					c.Must(client.ProduceSync(c.Context(), &kgo.Record{Topic: "t", Value: fmt.Append(nil, word, i)}).FirstErr())
				}
				c.Await(InSyncWithin, "the group has all records", func(ctx context.Context) error {
					client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { delete(unread, string(r.Value)) })
					if len(unread) > 0 {
						return fmt.Errorf("it lacks %v", unread)
					}
					return nil
				})
			}
			exchange("old", 5)
			c.emptyBrokers(emptied...)
			exchange("new", 9)
			c.Check()
		})
	}
}

func TestEmptiedTieredPartition(t *testing.T) {
	o := emptiable("remote.log.manager.task.interval.ms=2000", "log.retention.check.interval.ms=2000")
	o.Tiered = true
	for _, replicas := range []int16{1, 3} {
		Run(t, o, func(c *Cluster) {
			s := &tieredStory{Cluster: c}
			s.administer("the topic is created", func(ctx context.Context, admin *kadm.Client) error {
				_, err := admin.CreateTopic(ctx, 1, replicas, map[string]*string{
					"remote.storage.enable": new("true"), "local.retention.ms": new("5000"), "segment.ms": new("1000"),
				}, "t")
				return err
			})
			s.upload("old", 3, 4)
			c.produceValues(2) // not uploaded
			c.Crash(Kill, 1, 2, 3)
			back := c.swapVolumes(1, 2, 3)
			kept := s.objects("0*")
			s.want = nil
			s.upload("new", 2, 5, 2)
			s.expectValues(0)
			back()
			s.want = nil
			s.upload("newest", 3)
			c.Sleep(time.Minute)
			s.restart()
			s.expectValues(0)
			// Objects that are not fenced off would be deleted with the records at their offsets.
			s.upload("last", 9)
			s.administer("the records are deleted", func(ctx context.Context, admin *kadm.Client) error {
				_, err := admin.DeleteRecords(ctx, kadm.Offsets{"t": {0: {Topic: "t", At: 11}}})
				return err
			})
			c.Sleep(time.Minute)
			s.expectValues(11)
			if now := s.objects("0*"); slices.ContainsFunc(kept, func(o string) bool { return !slices.Contains(now, o) }) ||
				len(s.objects("recovery-*")) != 2 {
				c.Errorf("the bucket has %v, want two fences and %v", s.objects("*"), kept)
			}
			clear(c.written)
			c.Check()
		})
	}
}
