//go:build synctests

package virtual

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/datadir"
	"weir/client/rebalance"
	"weir/protocol"
	"weir/wal"
	"weir/wal/vfs"
)

// These are the stories of "When a node fails" and "Incomplete replicas" in docs/operate/cluster.md.

// awaitStarted is AwaitReady for nodes whose partitions may be offline.
func (c *Cluster) awaitStarted(ids ...int32) {
	for _, id := range ids {
		c.Await(InSyncWithin, "the node starts", func(context.Context) error {
			_, err := c.Broker(id)
			return err
		})
	}
}

// expectLeader checks the leader of t-0, or -1, after sessions have expired and elections have ended.
func (c *Cluster) expectLeader(via, want int32) {
	c.awaitStarted(via)
	c.Sleep(20 * time.Second)
	if got := c.Partitions(via, "t")[0].Leader; got != want {
		c.Fatalf("the leader is %d, want %d", got, want)
	}
}

// filesOfT returns a node's paths that match a pattern in the directory of t-0.
func (c *Cluster) filesOfT(id int32, pattern string) []string {
	names, err := filepath.Glob(filepath.Join(c.node(id).disk.Dir(), "data*", "t-0.*", pattern))
	c.Must(err)
	return names
}

// losePowerUnevenly writes 100 records, of which node 1 keeps 40 in a power failure of all nodes.
func (c *Cluster) losePowerUnevenly(replicas ...int32) {
	c.CreateTopic("t", replicas)
	c.Write("t", 40)
	keep40 := c.Backup(1) // a snapshot is what a power failure can leave
	c.Write("t", 60)
	keep100 := c.Backup(2)
	c.Crash(PowerFailure, 1, 2, 3)
	keep40()
	keep100()
}

func TestPowerFailureWithLostDisk(t *testing.T) {
	for i, order := range [][]int32{{1, 2, 3}, {1, 3, 2}, {2, 1, 3}, {2, 3, 1}, {3, 1, 2}, {3, 2, 1}} {
		t.Run(fmt.Sprint(order), func(t *testing.T) {
			Run(t, Options{TwoDirs: i%2 == 1}, func(c *Cluster) {
				c.losePowerUnevenly(1, 2, 3)
				c.Wipe(3)
				for _, id := range order {
					c.Start(id)
					c.Sleep(15 * time.Second) // longer than a session
				}
				c.Check()
				if c.Logged("those of brokers [3] are lost or offline") == 0 {
					c.Error("the log does not name the possible loss")
				}
			})
		})
	}
}

func TestUnregisteredFollowerIsNotAwaited(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		c.losePowerUnevenly(1, 2, 3)
		c.seeds.Store(new(c.addresses(1, 2))) // Read gives up sooner than a dial to a silent host
		c.Start(1, 2)
		c.expectLeader(1, -1)
		c.operate("kafka-cluster unregister", func(ctx context.Context, w *rebalance.Watcher) error {
			_, err := (&kmsg.UnregisterBrokerRequest{BrokerID: 3}).RequestWith(ctx, w.Client.Client)
			return err
		})
		c.expectLeader(1, 2)
		c.checkWritten()
	})
}

func TestUncleanElectionChoosesLongest(t *testing.T) {
	for _, automatic := range []bool{false, true} {
		Run(t, Options{Set: []string{fmt.Sprint("unclean.leader.election.enable=", automatic)}}, func(c *Cluster) {
			c.losePowerUnevenly(3, 1, 2)
			c.Wipe(3)
			c.Start(1, 2, 3)
			if !automatic {
				c.expectLeader(1, -1)
				c.ElectUnclean()
			}
			c.Check()
		})
	}
}

// The last leader's disk was only unmounted. The election gives up its last 10 records.
func TestOldDiskReturnsAfterUncleanElection(t *testing.T) {
	for _, twoDirs := range []bool{false, true} {
		Run(t, Options{TwoDirs: twoDirs, Set: []string{"min.insync.replicas=1"}}, func(c *Cluster) {
			c.CreateTopic("t", []int32{3, 2})
			c.Write("t", 5)
			c.Stop(2)
			c.Write("t", 10)
			c.written["t"] = c.written["t"][:5]
			c.Crash(Kill, 3)
			mount := c.Backup(3)
			c.Wipe(3)
			c.Start(2, 3)
			c.expectLeader(3, -1)
			c.ElectUnclean()
			c.Write("t", 3)
			c.AwaitInSync()
			c.Stop(3)
			mount()
			c.Start(3)
			c.Check()

			kept := 0
			for _, name := range c.filesOfT(3, "cut-*/*.log") {
				data, err := os.ReadFile(name)
				c.Must(err)
				for batches := wal.NewBatches(bytes.NewReader(data), false); ; kept++ {
					if _, _, err = batches.Next(); errors.Is(err, io.EOF) {
						break
					}
					c.Must(err)
				}
			}
			if warnings := c.Logged("first=5 last=14 path="); kept != 10 || warnings != 1 {
				c.Errorf("%d records were set aside with %d warnings, want 10 with one", kept, warnings)
			}

			if twoDirs {
				c.Must(c.MoveLogs(3))
			} else {
				c.Reassign(func() []int32 { return []int32{1, 2} })
			}
			c.Sleep(20 * time.Second)
			if left := c.filesOfT(3, "*.log"); len(left) != 1 {
				c.Errorf("after the replica has moved, the detached cut tails are %v", left)
			}
		})
	}
}

func TestEmptyLogLeadsOnlyOnRequest(t *testing.T) {
	Run(t, Options{Set: []string{"unclean.leader.election.enable=true"}}, func(c *Cluster) {
		c.CreateTopic("t", []int32{3})
		c.Stop(3)
		c.Wipe(3)
		c.Start(3)
		c.expectLeader(3, -1)
		c.ElectUnclean()
		c.Write("t", 1)
		c.Check()
	})
}

func TestCompleteReplicaLeadsWithoutTheOthers(t *testing.T) {
	Run(t, Options{Nodes: 5}, func(c *Cluster) {
		c.CreateTopic("t", []int32{3, 4, 5})
		c.Stop(3)
		c.Write("t", 5)
		c.Stop(4)
		c.Crash(PowerFailure, 5)
		c.Start(3)
		c.expectLeader(3, -1)
		c.Start(4)
		c.expectLeader(4, 4)
		c.Start(5)
		c.Check()
	})
}

func TestLostMetaProperties(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		c.CreateTopic("t", []int32{3})
		c.Write("t", 5)
		c.Stop(3)
		name := filepath.Join(c.logDirs(3)[0], "meta.properties")
		c.Must(os.Remove(name))
		c.Start(3)
		c.expectLeader(3, -1)
		c.Stop(3)
		_, advice, _ := strings.Cut(c.read(c.log), "--set-directory-id=")
		text, _, _ := strings.Cut(advice, " ")
		id, err := protocol.ParseUUID(text)
		c.Must(err)
		_, err = datadir.SetDirectoryID(vfs.OS, filepath.Dir(name), id)
		c.Must(err)
		c.Start(3)
		c.Check()
	})
}

func TestAllAddressesChange(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		c.CreateTopic("t", []int32{1, 2, 3})
		c.Write("t", 5)
		c.Stop(1, 2, 3)
		for _, id := range c.Nodes() {
			c.ChangeAddress(id)
		}
		c.Start(1, 2, 3)
		c.Check()
	})
}

// The replica with the deleted directory is a follower, and then the only eligible one.
func TestDeletedReplicaIsResynced(t *testing.T) {
	Run(t, Options{Set: []string{"min.insync.replicas=1"}}, func(c *Cluster) {
		c.CreateTopic("t", []int32{2, 3})
		for _, stopped := range [][]int32{{3}, {2, 3}} {
			c.Write("t", 5)
			for _, id := range stopped {
				c.Stop(id)
			}
			c.Must(os.RemoveAll(c.filesOfT(3, "")[0]))
			c.Start(3)
			c.awaitStarted(3)
			c.Start(2)
			c.Check()
		}
	})
}

// Node 3's backup has a tail that it later truncated. It leads last, but writes nothing in that epoch.
func TestRestoredLastLeaderDoesNotWin(t *testing.T) {
	Run(t, Options{Set: []string{"min.insync.replicas=1", flushEach}}, func(c *Cluster) {
		c.CreateTopic("t", []int32{3, 2})
		c.Write("t", 2)
		c.Stop(2)
		c.Write("t", 5)
		c.written["t"] = c.written["t"][:2]
		c.Crash(Kill, 3)
		restore := c.Backup(3)
		c.Start(2)
		c.expectLeader(2, -1)
		c.ElectUnclean()
		c.Write("t", 2)
		c.Start(3)
		c.AwaitInSync()
		c.Stop(2)
		c.Crash(PowerFailure, 3)
		restore()
		c.Start(2, 3)
		c.Check()
	})
}
