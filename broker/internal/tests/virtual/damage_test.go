//go:build synctests

package virtual

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/datadir"
	"weir/broker/internal/replication/partition"
	"weir/controller/raft"
	"weir/internal/testkit/workload"
	"weir/wal"
)

// This file has the procedures of docs/operate/damage.md, on partition 0 of the topic t.

// Positions in a batch.
const (
	epochHighByte = 12
	epochLowByte  = 15
	recordsByte   = 62
)

// unbalanced keeps the replicas and leaders where a story has put them.
var unbalanced = []string{"cluster.balance=off", "auto.leader.rebalance.enable=false"}

func (c *Cluster) pathOfT(id int32) string {
	paths, err := filepath.Glob(filepath.Join(c.logDirs(id)[0], "t-0."+strings.Repeat("?", 22)))
	if err != nil || len(paths) != 1 {
		c.Fatalf("node %d has the logs %v: %v", id, paths, err)
	}
	return paths[0]
}

func (c *Cluster) batchesOfT(id int32) []workload.Batch {
	batches, err := workload.ReadLog(c.pathOfT(id))
	c.Must(err)
	return batches
}

func (c *Cluster) flipInFile(path string, at int64, mask byte) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	c.Must(err)
	defer f.Close()
	b := []byte{0}
	_, err = f.ReadAt(b, at)
	c.Must(err)
	_, err = f.WriteAt([]byte{b[0] ^ mask}, at)
	c.Must(err)
}

func (c *Cluster) flipInBatch(id int32, nth int, at int64, mask byte) {
	c.Logf("node %d: flip %#x in byte %d of batch %d", id, mask, at, nth)
	b := c.batchesOfT(id)[nth]
	c.flipInFile(b.File, b.Position+at, mask)
}

func (c *Cluster) epochsOfT(id int32) (epochs []int32) {
	for _, b := range c.batchesOfT(id) {
		epochs = append(epochs, b.PartitionLeaderEpoch)
	}
	return epochs
}

func (c *Cluster) expectEpochs(want []int32, ids ...int32) {
	for _, id := range ids {
		if got := c.epochsOfT(id); !slices.Equal(got, want) {
			c.Fatalf("node %d has the epochs %v, want %v", id, got, want)
		}
	}
}

// writeEpochs creates t with three batches in each of three epochs, and returns its leader.
func (c *Cluster) writeEpochs(replicas ...int32) int32 {
	c.CreateTopic("t", replicas)
	for i := 0; ; i++ {
		c.Write("t", 3)
		leader := c.Partitions(1, "t")[0].Leader
		if i == 2 {
			return leader
		}
		c.Stop(leader)
		c.Start(leader)
		c.AwaitInSync()
	}
}

// changeT calls what is behind a flag of weir check.
func (c *Cluster) changeT(id int32, change func(dir *wal.Dir, log string) error) {
	dir, err := wal.OpenDir(c.logDirs(id)[0], wal.Options{FS: c.stopped(id).disk.FS(), ReserveBytes: -1, CutTailRetention: -1})
	c.Must(err)
	c.Must(errors.Join(change(dir, filepath.Base(c.pathOfT(id))), dir.Close()))
}

func resyncLog(dir *wal.Dir, log string) error {
	_, err := dir.SetAsideForResync(log)
	return err
}

func giveUpLog(dir *wal.Dir, log string) error {
	return wal.GiveUp(dir, log, func(state []byte) (txns wal.TxnState, ok bool) {
		txns.Ongoing, txns.LastAborted, ok = partition.TxnsOf(state)
		return txns, ok
	}, func(*wal.Loss) {})
}

// restartInEachOrder runs a story that stops all nodes, starts them in each order, and checks them.
func restartInEachOrder(t *testing.T, story func(*Cluster)) {
	for _, order := range [][]int32{{1, 2, 3}, {1, 3, 2}, {2, 1, 3}, {2, 3, 1}, {3, 1, 2}, {3, 2, 1}} {
		t.Run(fmt.Sprint(order), func(t *testing.T) {
			Run(t, Options{Set: unbalanced}, func(c *Cluster) {
				story(c)
				for _, id := range order {
					c.Start(id)
					c.Sleep(10 * time.Second) // two nodes have time to elect leaders
				}
				c.AwaitInSync()
				for _, id := range order {
					c.Scrub(id)
				}
				c.Write("t", 1)
				c.checkWritten() // Check rejects the gap that consumers see where records were given up
				c.Must(workload.CompareFiles(c.Context(), c.Client(),
					map[int32][]string{1: c.logDirs(1), 2: c.logDirs(2), 3: c.logDirs(3)}))
			})
		})
	}
}

func TestDamagedReplicasRepairEachOther(t *testing.T) {
	restartInEachOrder(t, func(c *Cluster) {
		c.CreateTopic("t", []int32{1, 2, 3})
		c.Write("t", 5)
		c.Stop(1, 2, 3)
		for i, id := range c.Nodes() {
			c.flipInBatch(id, 2*i, recordsByte, 1)
		}
	})
}

func TestDamageIsGivenUpOnTheBestReplica(t *testing.T) {
	restartInEachOrder(t, func(c *Cluster) {
		c.CreateTopic("t", []int32{1, 2, 3})
		c.Write("t", 5)
		c.Stop(1, 2, 3)
		for _, id := range c.Nodes() {
			c.flipInBatch(id, 2, recordsByte, 1)
		}
		c.changeT(1, resyncLog)
		c.changeT(2, giveUpLog)
		c.changeT(3, resyncLog)
		c.written["t"] = slices.Delete(c.written["t"], 2, 3)
	})
}

// The last leader would lead again with its empty log if that counted as complete.
func TestDamagedLeaderIsResynced(t *testing.T) {
	restartInEachOrder(t, func(c *Cluster) {
		c.CreateTopic("t", []int32{1, 2, 3})
		c.Write("t", 5)
		c.Stop(3)
		c.Stop(2)
		c.Stop(1)
		c.changeT(1, resyncLog)
	})
}

func TestDamagedFollowerIsResynced(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		c.CreateTopic("t", []int32{1, 2, 3})
		c.Write("t", 5)
		c.Stop(2)
		c.flipInBatch(2, 2, recordsByte, 1)
		c.changeT(2, resyncLog)
		c.Write("t", 1)
		c.Start(2)
		c.Check()
		if size, err := c.Metric(2, "weir_log_dir_stray_bytes"); size <= 0 {
			c.Errorf("the old log was not kept: %v", err)
		}
	})
}

// The scrub heals logs and metadata, so that a power failure of all nodes finds no damage.
func TestDamageIsScrubbed(t *testing.T) {
	for _, isRequested := range []bool{true, false} {
		Run(t, Options{Set: []string{"log.scrub.interval.ms=60000", flushEach}}, func(c *Cluster) {
			c.CreateTopic("t", []int32{1, 2, 3})
			c.Write("t", 5)
			metadata := func(id int32) string { return datadir.MetadataPath(c.logDirs(id)[0]) }
			for i, id := range c.Nodes() {
				c.flipInBatch(id, i, recordsByte, 1)
				c.flipInFile(filepath.Join(metadata(id), "log", fmt.Sprintf("%020d", 1)), int64(200*id), 1)
				if isRequested {
					c.Scrub(id)
				}
			}
			if !isRequested {
				c.Sleep(80 * time.Second) // the interval
			}
			c.Crash(PowerFailure, 1, 2, 3)
			for _, id := range c.Nodes() {
				c.batchesOfT(id)
				if damage, err := raft.Check(metadata(id)); len(damage) > 0 || err != nil {
					c.Fatalf("node %d has the damage %v: %v", id, damage, err)
				}
			}
			c.Start(1, 2, 3)
			c.Check()
		})
	}
}

func TestDamageInFormerlyCompactedTopic(t *testing.T) {
	Run(t, Options{Set: unbalanced}, func(c *Cluster) {
		c.CreateTopic("t", []int32{1, 2})
		set := func(key, value string) {
			r, err := kadm.NewClient(c.Client()).AlterTopicConfigs(c.Context(), []kadm.AlterConfig{{Name: key, Value: &value}}, "t")
			c.Must(err)
			c.Must(r[0].Err)
		}
		set("cleanup.policy", "compact")
		set("max.compaction.lag.ms", "1000")
		for _, key := range "abbbcd" {
			c.Produce(&kgo.Record{Topic: "t", Key: []byte{byte(key)}, Value: []byte("x")})
			c.Sleep(2 * time.Second) // the segment rolls
		}
		c.Sleep(time.Minute) // both replicas compact
		set("cleanup.policy", "delete")
		c.SetReplicas(3, "t")
		c.Stop(3)
		if n := len(c.Read("t")); n != 4 {
			c.Fatalf("compaction has left %d records, want 4", n)
		}
		c.flipInBatch(3, 1, recordsByte-10, 1)
		c.Start(3)
		c.AwaitReady(3)
		c.Scrub(3)
		c.batchesOfT(3)
	})
}

func TestDamagedEpochIsScrubbed(t *testing.T) {
	for _, replicas := range [][]int32{{1}, {1, 2, 3}} {
		Run(t, Options{Nodes: len(replicas), Set: unbalanced}, func(c *Cluster) {
			leader := c.writeEpochs(replicas...)
			want := c.epochsOfT(leader)
			for nth := range want {
				for i, flip := range [][2]byte{{epochLowByte, 1}, {epochLowByte, 2}, {epochLowByte, 4}, {epochHighByte, 0x80}} {
					id := replicas[(nth+i)%len(replicas)]
					c.flipInBatch(id, nth, int64(flip[0]), flip[1])
					c.Scrub(id)
					c.expectEpochs(want, replicas...)
				}
			}
			c.Check()
		})
	}
}

// A new replica copies the damage, in responses that end with it.
func TestDamagedEpochIsCopied(t *testing.T) {
	for _, flip := range [][2]byte{{4, 64}, {8, 64}, {1, 1}, {7, 2}, {8, 2}} {
		t.Run(fmt.Sprint(flip), func(t *testing.T) {
			Run(t, Options{Set: append([]string{"replica.fetch.max.bytes=1"}, unbalanced...)}, func(c *Cluster) {
				leader := c.writeEpochs(1, 2)
				want := c.epochsOfT(leader)
				c.flipInBatch(leader, int(flip[0]), epochLowByte, flip[1])
				c.SetReplicas(3, "t")
				c.Sleep(10 * time.Second) // for the repairs
				c.expectEpochs(want, 1, 2, 3)
				c.Check()
			})
		})
	}
}

// Node 3 has the shortest log, whose last epoch a start reads from the damaged batch.
func TestDamagedEpochWinsNoElection(t *testing.T) {
	for mask, idle := range map[byte]time.Duration{64: 0, 1: 10 * time.Second} {
		t.Run(fmt.Sprint(mask), func(t *testing.T) {
			Run(t, Options{Set: []string{flushEach}}, func(c *Cluster) {
				c.CreateTopic("t", []int32{1, 2, 3})
				c.Write("t", 3)
				c.Sleep(idle) // only a checkpoint refutes an epoch that the partition has reached
				shorten := c.Backup(3)
				c.Write("t", 3)
				c.Crash(PowerFailure, 1, 2, 3)
				shorten()
				c.flipInBatch(3, 2, epochLowByte, mask)
				c.Start(1, 2, 3)
				c.Check()
				c.expectEpochs(make([]int32, 6), 1, 2, 3)
			})
		})
	}
}
