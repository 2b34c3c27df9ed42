//go:build synctests

package virtual

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client/rebalance"
	"weir/internal/testkit/workload"
)

const bulkTopic = "bulk"

var quickBalance = []string{
	"cluster.balance.stable.ms=30000", "cluster.balance.dead.broker.ms=60000", "cluster.balance.interval.ms=5000",
}

// createBulk creates a topic whose replicas may move, with some KiB in each partition.
func createBulk(c *Cluster, partitions int32, replicas int16, kib int) {
	admin := kadm.NewClient(c.newClient())
	defer admin.Close()
	_, err := admin.CreateTopic(c.Context(), partitions, replicas, nil, bulkTopic)
	c.Must(err)
	writeBulk(c, partitions, kib)
}

func writeBulk(c *Cluster, partitions int32, kib int) {
	client := c.newClient(kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer client.Close()
	ctx, cancel := context.WithTimeout(c.Context(), WritesWithin)
	defer cancel()
	defer context.AfterFunc(ctx, client.Close)() // an idempotent producer would retry forever
	for n := range partitions {
		for range kib / 64 {
			c.Must(client.ProduceSync(ctx, &kgo.Record{Topic: bulkTopic, Partition: n, Value: make([]byte, 64<<10)}).FirstErr())
		}
	}
}

func bulkReplicasOn(c *Cluster, id int32) (n int) {
	for _, p := range c.Partitions(1, bulkTopic) {
		if slices.Contains(p.Replicas, id) {
			n++
		}
	}
	return n
}

func awaitBulkInSync(c *Cluster, replicas int) {
	c.Await(3*time.Minute, "all replicas are in sync", func(context.Context) error {
		for _, p := range c.Partitions(1, bulkTopic) {
			if len(p.ISR) != replicas || len(p.Replicas) != replicas {
				return fmt.Errorf("%+v", p)
			}
		}
		return nil
	})
}

func wantBalanceNotes(c *Cluster, parts ...string) {
	c.operate("cluster status", func(ctx context.Context, w *rebalance.Watcher) error {
		layout, err := rebalance.Read(ctx, w.Client)
		c.Must(err)
		notes := strings.Join(layout.Imbalance().Notes(""), "\n")
		for _, part := range parts {
			if !strings.Contains(notes, part) {
				c.Errorf("want %q in:\n%s", part, notes)
			}
		}
		return nil
	})
}

func TestRepairLeavesSpaceForWrites(t *testing.T) {
	Run(t, Options{Nodes: 4, Set: quickBalance}, func(c *Cluster) {
		createBulk(c, 12, 3, 640)
		for _, id := range c.Nodes() {
			c.Stop(id)
			c.SizeDir(id, "data", 8, 71)
			c.Start(id)
			c.AwaitInSync()
		}
		c.Crash(Kill, 4)
		c.Sleep(3 * time.Minute) // many plans
		waiting, err := c.Metric(c.Controller(), "weir_cluster_repairs_waiting")
		if n := bulkReplicasOn(c, 4); n != 6 || waiting != 6 {
			c.Errorf("%d replicas stay, and %v wait (%v); want 6, because each broker has space for one", n, waiting, err)
		}
		wantBalanceNotes(c, "cannot get their replicas: 6", "cluster.balance.max.disk.percent")
		writeBulk(c, 12, 64)
		c.AwaitReady(c.Add())
		awaitBulkInSync(c, 3)
	})
}

// On a laptop, other programs have filled the disk.
func TestStatusExplainsWaitForSpace(t *testing.T) {
	Run(t, Options{Set: quickBalance}, func(c *Cluster) {
		createBulk(c, 4, 3, 64)
		c.AwaitReady(c.Add())
		for _, id := range c.Nodes() {
			c.SizeDir(id, "data", 100_000, 85)
		}
		c.Sleep(time.Minute) // many plans
		wantBalanceNotes(c, "not balanced", "over 80% full", "Automatic moves to them are waiting")
		before := bulkReplicasOn(c, 4)
		if c.Balance(); before != 0 || bulkReplicasOn(c, 4) != 3 {
			c.Errorf("the new broker had %d replicas, and has %d after the command", before, bulkReplicasOn(c, 4))
		}
	})
}

// By its free space alone, the small disk would get a replica, for which it is too small.
func TestMovesChooseDirectoryWithSpace(t *testing.T) {
	for _, mode := range []string{"auto", "off"} {
		Run(t, Options{TwoDirs: true, Set: append([]string{"cluster.balance=" + mode}, quickBalance...)}, func(c *Cluster) {
			createBulk(c, 8, 3, 512)
			c.AwaitReady(c.Add())
			c.SizeDir(4, "data", 6, 0)
			c.SizeDir(4, "data2", 16, 78)
			c.Stop(4)
			c.Start(4)
			if c.AwaitReady(4); mode == "off" {
				c.Balance()
			}
			c.Sleep(2 * time.Minute) // many plans
			if n, percent := bulkReplicasOn(c, 4), c.DirPercent(4, "data2"); n != 6 || percent >= 80 {
				c.Errorf("%s: the new broker has %d replicas, and its second disk is %d%% full", mode, n, percent)
			}
			c.Check()
		})
	}
}

func TestNewTopicsAvoidSmallDirectory(t *testing.T) {
	Run(t, Options{Nodes: 1, TwoDirs: true}, func(c *Cluster) {
		c.SizeDir(1, "data2", 1, 0)
		c.Roll()
		createBulk(c, 8, 1, 512)
	})
}

func TestReplicasLeaveBadDirectory(t *testing.T) {
	for _, mode := range []string{"auto", "off"} {
		for _, isFull := range []bool{true, false} {
			Run(t, Options{Nodes: 4, TwoDirs: true, Set: append([]string{"cluster.balance=" + mode}, quickBalance...)}, func(c *Cluster) {
				createBulk(c, 8, 3, 64)
				if isFull {
					c.SizeDir(4, "data2", 1000, 100)
					c.Stop(4)
					c.Start(4)
				} else {
					c.FailDir(4, "data2")
				}
				writeBulk(c, 8, 64)
				if c.Sleep(10 * time.Second); mode == "off" { // until the broker has reported it
					wantBalanceNotes(c, "a log directory is full or has failed", "data2 on broker 4 is")
					c.Balance()
				}
				awaitBulkInSync(c, 3)
			})
		}
	}
}

func TestFailedDirectoryWithoutSpareBroker(t *testing.T) {
	Run(t, Options{TwoDirs: true}, func(c *Cluster) {
		createBulk(c, 8, 3, 64)
		c.FailDir(3, "data2")
		writeBulk(c, 8, 64)
		c.operate("cluster balance", func(ctx context.Context, w *rebalance.Watcher) error {
			began := time.Now()
			outcome, err := w.Run(ctx, rebalance.Goal{}, 0)
			if !errors.Is(err, rebalance.ErrStuck) || time.Since(began) >= w.Patience ||
				strings.Count(fmt.Sprint(outcome.Stuck), "failed log directory of broker 3") != 4 {
				c.Errorf("after %v: %v, %+v", time.Since(began), err, outcome)
			}
			return nil
		})
		c.SetReplicas(2, bulkTopic)
		awaitBulkInSync(c, 2)
	})
}

func TestCrashLoopDoesNotPostponeRepair(t *testing.T) {
	Run(t, Options{Nodes: 5, Set: quickBalance}, func(c *Cluster) {
		createBulk(c, 10, 2, 64)
		c.Crash(Kill, 5)
		for range 12 {
			c.Crash(Kill, 4)
			c.Sleep(15 * time.Second) // both periods are shorter than cluster.balance.stable.ms
			c.Start(4)
			c.Sleep(4 * time.Second)
		}
		if n := bulkReplicasOn(c, 5); n > 0 {
			c.Errorf("the dead broker still has %d replicas", n)
		}
	})
}

func TestSmallDisksEpisode(t *testing.T) {
	Run(t, Options{Nodes: 4}, func(c *Cluster) {
		c.StartWorkload(workload.Config{Pause: 3 * time.Second})
		episode{c, rand.New(rand.NewPCG(c.options.Seed, 0))}.smallDisks()
		c.Check()
	})
}

func TestBrokerWithoutRack(t *testing.T) {
	Run(t, Options{Set: quickBalance}, func(c *Cluster) {
		for _, id := range c.Nodes() {
			c.options.Set = append([]string{fmt.Sprint("broker.rack=r", id)}, quickBalance...)
			c.Stop(id)
			c.Start(id)
			c.AwaitInSync()
		}
		createBulk(c, 8, 3, 0)
		c.options.Set = quickBalance
		c.AwaitReady(c.Add())
		c.Sleep(time.Minute) // many plans
		if n := bulkReplicasOn(c, 4); n > 0 {
			c.Errorf("%d partitions have lost a rack", n)
		}
		wantBalanceNotes(c, "Broker 4 has no rack")
	})
}

func TestRestartWithoutFailedDirectoryRebuildsReplicas(t *testing.T) {
	Run(t, Options{TwoDirs: true}, func(c *Cluster) {
		createBulk(c, 8, 3, 64)
		c.FailDir(3, "data2")
		writeBulk(c, 8, 64)
		c.Stop(3)
		c.options.TwoDirs = false
		c.Start(3)
		awaitBulkInSync(c, 3)
	})
}
