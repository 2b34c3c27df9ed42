//go:build synctests

package virtual

import (
	"bytes"
	"context"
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

	"weir/broker"
)

// These are the stories of docs/operate/backup.md.

// forStartOrders runs a story for each order of three nodes.
func forStartOrders(t *testing.T, o Options, story func(c *Cluster, order []int32)) {
	for _, order := range [][]int32{{1, 2, 3}, {1, 3, 2}, {2, 1, 3}, {2, 3, 1}, {3, 1, 2}, {3, 2, 1}} {
		t.Run(fmt.Sprint(order), func(t *testing.T) { Run(t, o, func(c *Cluster) { story(c, order) }) })
	}
}

// startApart leaves the first two nodes enough time to elect a controller and leaders.
func (c *Cluster) startApart(order ...int32) {
	for _, id := range order {
		c.Start(id)
		c.Sleep(5 * time.Second)
	}
}

func (c *Cluster) coldBackup(id int32) (restore func()) {
	c.Stop(id)
	defer c.AwaitInSync()
	defer c.Start(id)
	return c.Backup(id)
}

func (c *Cluster) putBack(backups ...func()) {
	c.Stop(c.Nodes()...)
	for _, restore := range backups {
		restore()
	}
	clear(c.written)
}

func (c *Cluster) mustRestore(on int32, o broker.RecoveryOptions) broker.Recovery {
	r, err := c.Restore(on, o)
	c.Must(err)
	return r
}

func (c *Cluster) expectRejection(on int32, o broker.RecoveryOptions, text string) {
	if _, err := c.Restore(on, o); !strings.Contains(fmt.Sprint(err), text) {
		c.Fatalf("the command returns %v, want %q", err, text)
	}
}

// expectRecords ends a story: the topics have so many records, and store new ones.
func (c *Cluster) expectRecords(want map[string]int) {
	c.AwaitInSync()
	for topic, n := range want {
		c.Write(topic, 2)
		if got := len(c.Read(topic)); got != n+2 {
			c.Errorf("topic %s has %d records, want %d and two new ones", topic, got, n)
		}
	}
	clear(c.written) // they have just been counted
	c.Check()
}

// movePartition returns when a reassignment is complete.
func (c *Cluster) movePartition(topic string, partition int32, to ...int32) {
	c.Logf("move %s-%d to %v", topic, partition, to)
	admin := kadm.NewClient(c.newClient())
	defer admin.Close()
	c.Await(InSyncWithin, "the partition has moved", func(ctx context.Context) error {
		_, err := admin.AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{topic: {partition: to}})
		if now := c.Partitions(to[0], topic)[partition].Replicas; err == nil && !slices.Equal(now, to) {
			err = fmt.Errorf("it is on %v", now)
		}
		return err
	})
	c.Sleep(time.Second) // the old replicas are deleted
}

func (c *Cluster) expectStrays(id int32, topic string, want int) {
	if paths, _ := filepath.Glob(filepath.Join(c.node(id).disk.Dir(), "data*", topic+"-*-stray")); len(paths) != want {
		c.Errorf("node %d has the stray logs %v, want %d of topic %s", id, paths, want, topic)
	}
}

// damageEntry flips a bit of the first metadata entry with a text, on a stopped node.
func (c *Cluster) damageEntry(id int32, text string) {
	path := filepath.Join(c.logDirs(id)[0], "__cluster_metadata", "log", fmt.Sprintf("%020d", 1))
	b, err := os.ReadFile(path)
	c.Must(err)
	b[bytes.Index(b, []byte(text))] ^= 1
	c.Must(os.WriteFile(path, b, 0o644))
}

// backUpInTurn leaves stopped nodes with backups from three times. Only node 3 has all nine records of t. Its
// metadata expects "moved" on node 2, but only node 1 has that log.
func (c *Cluster) backUpInTurn() []func() {
	c.CreateTopic("t", []int32{1, 2, 3})
	c.CreateTopic("moved", []int32{1})
	c.Write("moved", 4)
	var backups []func()
	for _, id := range c.Nodes() {
		if c.Write("t", 3); id == 3 {
			c.movePartition("moved", 0, 2)
		}
		backups = append(backups, c.coldBackup(id))
	}
	c.Write("t", 1)
	c.putBack(backups...)
	return backups
}

func TestBackupsTakenInTurn(t *testing.T) {
	forStartOrders(t, Options{}, func(c *Cluster, order []int32) {
		c.backUpInTurn()
		if r := c.mustRestore(1, broker.RecoveryOptions{}); r.Source != 3 || !slices.Equal(r.Moved, []string{"moved-0@1"}) {
			c.Errorf("the command shows %+v", r)
		}
		c.startApart(order...)
		c.expectRecords(map[string]int{"t": 9, "moved": 4})
	})
}

// The newest backup leads if it starts in time. Otherwise it stops, and the operator chooses.
func TestBackupsStartedWithoutCommand(t *testing.T) {
	forStartOrders(t, Options{}, func(c *Cluster, order []int32) {
		c.backUpInTurn()
		c.AllowRecoveryAdvice(order[2] == 3)
		c.startApart(order...)
		if order[2] != 3 {
			c.expectStrays(1, "moved", 1)
			c.mustRestore(2, broker.RecoveryOptions{Adopt: []string{"moved"}})
			c.startApart(order...)
			c.expectRecords(map[string]int{"t": 9, "moved-recovered-1": 4})
			return
		}
		c.AwaitAdvice(3)
		c.expectRejection(1, broker.RecoveryOptions{}, "--prefer")
		prefer, want := int32(3), 9
		if order[0] == 1 {
			prefer, want = 1, 6
		}
		r := c.mustRestore(1, broker.RecoveryOptions{Prefer: &prefer})
		c.expectStrays(r.Abandoned[0], "t", 1)
		c.startApart(order...)
		c.expectRecords(map[string]int{"t": want, "moved": 4})
	})
}

// Two restored voters could elect each other, and would begin a second history.
func TestBackupsOfMostVoters(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		c.backUpInTurn()
		c.Start(1, 2, 3)
		c.expectRecords(map[string]int{"t": 9})
	})
}

func TestBackupsTakenTogether(t *testing.T) {
	forStartOrders(t, Options{}, func(c *Cluster, order []int32) {
		c.CreateTopic("t", []int32{1, 2, 3})
		c.Write("t", 3)
		backups := []func(){c.Backup(1), c.Backup(2), c.Backup(3)}
		c.Write("t", 3)
		c.putBack(backups...)
		c.startApart(order...)
		c.expectRecords(map[string]int{"t": 3})
	})
}

func TestBackupOfOnlyVoter(t *testing.T) {
	for _, peerRuns := range []bool{true, false} {
		Run(t, Options{Nodes: 2}, func(c *Cluster) {
			c.CreateTopic("t", []int32{1})
			restore := c.coldBackup(1)
			c.movePartition("t", 0, 2)
			c.Write("t", 5)
			c.AllowRecoveryAdvice(true)
			if peerRuns {
				c.Stop(1)
				restore()
				c.Start(1)
				c.AwaitAdvice(1)
				c.Stop(1)
				c.Sleep(5 * time.Second) // node 2 notices that it has no controller
				c.Recover(1)
				c.Start(1)
				c.expectRecords(map[string]int{"t": 5})
				return
			}
			c.putBack(restore)
			c.startApart(1)
			c.Write("t", 1)
			c.Start(2)
			c.AwaitAdvice(2)
			c.Stop(1) // the abandoned node does not keep the voter from restarting
			c.startApart(1)
			c.Write("t", 1)
			c.mustRestore(1, broker.RecoveryOptions{Prefer: new(int32(1))})
			c.Start(1, 2)
			c.expectRecords(map[string]int{"t": 2}) // although the abandoned log is longer
			c.expectStrays(2, "t", 1)
		})
	}
}

func TestBackupFromBeforeGrowth(t *testing.T) {
	Run(t, Options{Nodes: 1}, func(c *Cluster) {
		restore := c.coldBackup(1)
		c.AwaitReady(c.Add(), c.Add())
		c.AwaitInSync()
		c.CreateTopic("t", []int32{1, 2, 3})
		c.Write("t", 3)
		c.Stop(1)
		restore()
		c.Sleep(5 * time.Second) // another voter leads
		c.Start(1)
		c.expectRecords(map[string]int{"t": 3})
	})
}

// Nodes 1 and 2 keep running with damaged metadata, and node 3 has never learned of the move.
func TestDamagedMetadataAfterMove(t *testing.T) {
	forStartOrders(t, Options{}, func(c *Cluster, order []int32) {
		c.CreateTopic("t", []int32{1})
		c.Write("t", 5)
		c.Stop(3)
		c.CreateTopic("damage-here", []int32{1})
		c.movePartition("t", 0, 2)
		c.Crash(Kill, 1, 2)
		c.damageEntry(1, "damage-here")
		c.damageEntry(2, "damage-here")
		c.startApart(1, 2)
		c.Recover(3)
		if order[2] != 3 {
			c.Stop(1, 2)
		}
		c.startApart(order...)
		c.expectRecords(map[string]int{"t": 5})
	})
}

func TestDamagedMetadataIsJoined(t *testing.T) {
	forStartOrders(t, Options{}, func(c *Cluster, order []int32) {
		for _, id := range c.Nodes() {
			c.CreateTopic(fmt.Sprint("topic-", id), []int32{1, 2, 3})
		}
		c.Roll()
		c.CreateTopic("t", []int32{1, 2, 3})
		c.Write("t", 3)
		c.Crash(Kill, 1, 2, 3)
		for _, id := range c.Nodes() {
			c.damageEntry(id, fmt.Sprint("topic-", id))
		}
		c.startApart(order[:2]...) // these set their copies aside
		if r := c.mustRestore(1, broker.RecoveryOptions{}); r.LostEntries != 0 || len(r.Unreadable) != 3 {
			c.Errorf("the command shows %+v", r)
		}
		c.startApart(order...)
		c.expectRecords(map[string]int{"t": 3})
	})
}

// New producers must not get the ids that the log already has.
func TestDamagedMetadataIsGivenUp(t *testing.T) {
	Run(t, Options{Nodes: 1}, func(c *Cluster) {
		c.CreateTopic("t", []int32{1})
		c.CreateTopic("damage-here", []int32{1})
		c.Write("t", 3)
		c.Write("damage-here", 2)
		c.Stop(1)
		c.damageEntry(1, "damage-here")
		c.AllowRecoveryAdvice(true)
		c.Start(1)
		c.AwaitAdvice(1)
		c.Stop(1)
		c.Recover(1)
		c.Start(1)
		c.expectRecords(map[string]int{"t": 3})
		c.expectRejection(1, broker.RecoveryOptions{Adopt: []string{"other"}}, "damage-here(")
		c.mustRestore(1, broker.RecoveryOptions{Adopt: []string{"damage-here"}})
		c.Start(1)
		c.expectRecords(map[string]int{"damage-here": 2})
	})
}

// The lost nodes are replaced in each order.
func TestLostQuorumInEachOrder(t *testing.T) {
	forStartOrders(t, Options{}, func(c *Cluster, order []int32) {
		c.CreateTopic("t", []int32{1, 2, 3})
		c.Write("t", 3)
		c.Crash(Kill, 1, 2, 3)
		c.Wipe(1)
		c.Wipe(2)
		c.expectRejection(3, broker.RecoveryOptions{Without: []int32{1}}, "nodes [2] do not respond")
		c.Recover(3)
		c.startApart(order...)
		c.expectRecords(map[string]int{"t": 3})
	})
}

// A node loses power at each of its file operations in turn, while the command abandons its history.
func TestBackupRestoreIsInterrupted(t *testing.T) {
	for _, victim := range []int32{1, 2} {
		Run(t, Options{TwoDirs: true}, func(c *Cluster) {
			c.backUpInTurn()
			c.AllowRecoveryAdvice(true)
			c.startApart(1, 2, 3)
			c.putBack()
			c.AllowRecoveryAdvice(false)
			forked := []func(){c.Backup(1), c.Backup(2), c.Backup(3)}
			o := broker.RecoveryOptions{Prefer: new(int32(3)), NewCluster: victim == 2, SameAddresses: true, Nodes: c.addresses(2, 3)}
			const step = 7 // other seeds try the other operations
			for nth, hit := 1+int(c.options.Seed%step), true; hit; nth += step {
				c.putBack(forked...)
				hit = false
				c.node(victim).disk.CrashAfter(nth, true, func() { hit = true })
				_, _ = c.Restore(1, o)
				c.node(victim).disk.CrashAfter(0, false, nil)
				c.Crash(PowerFailure, 1, 2, 3)
				c.mustRestore(1, o)
				c.Start(1, 2, 3)
				c.expectRecords(map[string]int{"t": 9, "moved": 4})
			}
		})
	}
}

func TestBackupOfSecuredCluster(t *testing.T) {
	authorizer := []string{"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:" + user}
	Run(t, Options{Secure: true, Set: authorizer}, func(c *Cluster) {
		c.backUpInTurn()
		for _, id := range c.Nodes() {
			c.ChangeAddress(id)
		}
		c.mustRestore(2, broker.RecoveryOptions{})
		c.Start(1, 2, 3)
		c.expectRecords(map[string]int{"t": 9, "moved": 4})
	})
}

func TestBackupIsRehearsed(t *testing.T) {
	forStartOrders(t, Options{}, func(c *Cluster, order []int32) {
		c.CreateTopic("t", []int32{1, 2, 3})
		c.Write("t", 3)
		twin := cloneHosts(c, 1, 2, 3)
		twin.clients, twin.written, twin.forbidden = c.clients, map[string][]*kgo.Record{}, c.addresses(1, 2, 3)
		twin.seeds.Store(new(twin.addresses(1, 2, 3)))
		defer twin.Stop(1, 2, 3)
		o := broker.RecoveryOptions{NewCluster: true, Nodes: twin.addresses(2, 3)}
		twin.options.Set = []string{"cluster.join=" + c.addresses(1)[0]}
		twin.expectRejection(1, o, "may be a node of the original")
		twin.options.Set = nil
		twin.mustRestore(1, o)
		c.Write("t", 1)
		twin.startApart(order...)
		twin.expectRecords(map[string]int{"t": 3})
		c.expectRecords(map[string]int{"t": 4})
	})
}

// Raft alone would elect the abandoned node, whose term is higher, and the other two would stop.
func TestAbandonedNodeDoesNotLead(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		c.CreateTopic("t", []int32{1, 2})
		backups := []func(){c.Backup(1), c.Backup(2)}
		for range 6 {
			c.Roll()
		}
		c.putBack(backups...)
		c.startApart(1, 2)
		c.AllowRecoveryAdvice(true)
		c.startApart(3)
		c.AwaitAdvice(3)
		c.Stop(3)
		c.Wipe(3)
		c.Start(3)
		c.expectRecords(map[string]int{"t": 0})
	})
}

// Only the volumes with the metadata are restored, so only the other log directories show it.
func TestLogsAreNewerThanAllMetadata(t *testing.T) {
	Run(t, Options{TwoDirs: true}, func(c *Cluster) {
		c.CreateTopic("t", []int32{1, 2, 3}, []int32{1, 2, 3})
		c.Write("t", 3)
		backups := []func(){c.Backup(1), c.Backup(2), c.Backup(3)}
		c.Roll()
		c.putBack()
		kept := filepath.Join(c.dir, "kept")
		c.Must(os.CopyFS(kept, os.DirFS(c.logDirs(3)[1])))
		c.putBack(backups...)
		c.Must(errors.Join(os.RemoveAll(c.logDirs(3)[1]), os.CopyFS(c.logDirs(3)[1], os.DirFS(kept))))
		c.AllowRecoveryAdvice(true)
		c.startApart(1, 2, 3)
		c.AwaitAdvice(3)
		c.Stop(3, 2, 1)
		c.Start(3) // the evidence is saved, so it needs no quorum
		c.Sleep(time.Second)
		if !slices.Equal(c.AdviseRecovery(), []int32{3}) {
			c.Error("node 3 has forgotten the rollback")
		}
	})
}

// A log is deleted after an ordinary move, and kept if an unclean election has left its records behind.
func TestMovedLogsOfAbsentBroker(t *testing.T) {
	Run(t, Options{Nodes: 4, Set: []string{"min.insync.replicas=1"}}, func(c *Cluster) {
		c.CreateTopic("t", []int32{4, 1})
		c.CreateTopic("ordinary", []int32{4, 2})
		c.Write("ordinary", 1)
		c.Stop(1)
		c.Write("t", 1)
		c.Stop(4)
		c.startApart(1)
		c.ElectUnclean()
		c.movePartition("t", 0, 1, 2)
		c.movePartition("ordinary", 0, 1, 2)
		c.startApart(4)
		c.expectStrays(4, "t", 1)
		if left, _ := filepath.Glob(filepath.Join(c.logDirs(4)[0], "ordinary-*")); len(left) > 0 {
			c.Errorf("node 4 still has %v", left)
		}
	})
}

func TestBackupCopyIsKeptFromItsOriginal(t *testing.T) {
	Run(t, Options{Nodes: 1, Tiered: true}, func(c *Cluster) {
		twin := cloneHosts(c, 1)
		if exits := runClones(twin, time.Second); !strings.Contains(exits, "copy of a running node") {
			c.Errorf("the copy exits with %s", exits)
		}
		twin.expectRejection(1, broker.RecoveryOptions{}, "the original of this node is running")
		twin.options.Set = []string{"advertised.listeners=PLAINTEXT://" + c.addresses(1)[0]}
		twin.expectRejection(1, broker.RecoveryOptions{NewCluster: true}, "change advertised.listeners")
	})
}

// Node 1 knows node 2 neither from its backup nor from its configuration.
func TestBackupLacksStandby(t *testing.T) {
	Run(t, Options{Nodes: 1}, func(c *Cluster) {
		restore := c.coldBackup(1)
		c.AwaitReady(c.Add())
		c.CreateTopic("t", []int32{2})
		c.Write("t", 3)
		c.putBack(restore)
		c.options.Set = []string{"cluster.join="}
		c.mustRestore(1, broker.RecoveryOptions{})
		c.Start(1, 2)
		c.expectRecords(map[string]int{"t": 3})
	})
}

func TestBackupOutlivesRetention(t *testing.T) {
	for _, damaged := range []bool{false, true} {
		Run(t, Options{Nodes: 1, Set: []string{"log.retention.ms=600000"}}, func(c *Cluster) {
			c.CreateTopic("t", []int32{1})
			c.CreateTopic("damage-here", []int32{1})
			c.Write("t", 3)
			c.Stop(1)
			if c.Sleep(11 * time.Minute); damaged {
				c.damageEntry(1, "damage-here")
				c.Recover(1)
			} else {
				c.mustRestore(1, broker.RecoveryOptions{})
			}
			c.Start(1)
			c.Sleep(6 * time.Minute) // retention has run
			c.expectRecords(map[string]int{"t": 3})
		})
	}
}

// No node has any metadata left, and a full disk interrupts the first attempt.
func TestDamagedMetadataIsReplaced(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		c.CreateTopic("t", []int32{1}, []int32{2}, []int32{3})
		c.Produce(&kgo.Record{Topic: "t"}, &kgo.Record{Topic: "t", Partition: 1}, &kgo.Record{Topic: "t", Partition: 2})
		c.putBack()
		for _, id := range c.Nodes() {
			c.damageEntry(id, "metadata.version")
		}
		c.expectRejection(1, broker.RecoveryOptions{}, "add --adopt")
		o, free := broker.RecoveryOptions{Adopt: []string{"t"}}, c.FillDisk(2)
		c.expectRejection(1, o, "run the commands again")
		free()
		c.mustRestore(1, o)
		c.Start(1, 2, 3)
		c.expectRecords(map[string]int{"t": 3})
	})
}

// Each node takes the other for the only voter, and the one with the evidence gives up first.
func TestBackupsWithoutVoter(t *testing.T) {
	Run(t, Options{Nodes: 2}, func(c *Cluster) {
		restore := c.coldBackup(2)
		c.mustRestore(2, broker.RecoveryOptions{})
		c.putBack(restore)
		c.startApart(1, 2)
		c.Stop(1)
		c.AwaitAdvice(2)
	})
}
