//go:build synctests

package virtual

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"weir/internal/testkit/workload"
)

// everything is the workload with all parts that need no object store.
var everything = workload.Config{Groups: true, Transactions: true, Shares: true, Compacted: true, Churn: true}

func TestIsolatedController(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		c.StartWorkload(everything)
		controller := c.Controller()
		c.Burst()
		c.Isolate(controller)
		c.ExpectWrites(2*time.Minute, 2, c.Nodes(controller)...)
		c.Heal()
		c.Check()
	})
}

func TestPowerFailureOfAllNodes(t *testing.T) {
	Run(t, Options{Secure: true, Set: []string{flushEach}}, func(c *Cluster) {
		c.StartWorkload(workload.Config{Transactions: true, Compacted: true})
		for range 3 {
			c.Sleep(40 * time.Second)
			c.Burst()
			c.Crash(PowerFailure, 1, 2, 3)
			c.Start(1, 2, 3)
			c.AwaitInSync()
		}
		c.Check()
	})
}

func TestDiskFaultsInTurn(t *testing.T) {
	Run(t, Options{TwoDirs: true, Tiered: true}, func(c *Cluster) {
		c.StartWorkload(workload.Config{Tiered: true, Compacted: true})
		c.Must(c.MoveLogs(1))
		free := c.FillDisk(1)
		c.ExpectWrites(time.Minute, 2, 2, 3)
		free()
		c.AwaitInSync()

		repair := c.FailDir(2, "data2")
		c.ExpectWrites(time.Minute, 2, 1, 3)
		c.Stop(2)
		repair()
		c.Start(2)
		c.AwaitInSync()

		if !c.FlipBit(1, workload.Topic) {
			c.Fatal("node 1 has no batch")
		}
		c.Scrub(1)

		c.Crash(PowerFailure, 3)
		c.Wipe(3)
		c.Start(3)
		c.Check()
	})
}

// The procedures of docs/operate/cluster.md lose nothing under load.
func TestMaintenance(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		c.StartWorkload(workload.Config{Groups: true, Transactions: true})
		c.Roll()

		c.AwaitReady(c.Add())
		c.Balance()
		c.SetReplicas(4, workload.Topic)
		c.SetReplicas(3, workload.Topic)
		c.Remove(1)
		c.AwaitInSync()

		c.Stop(2)
		restore := c.Backup(2)
		c.ChangeAddress(2)
		c.Start(2)
		c.AwaitInSync()
		c.Sleep(time.Minute)

		c.Stop(2)
		restore()
		c.Start(2)
		c.Check()
	})
}

func TestRecoverLostQuorum(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		c.StartWorkload(workload.Config{Groups: true})
		c.Burst()
		c.Crash(PowerFailure, 1, 2)
		c.Wipe(1)
		c.Wipe(2)
		c.Stop(3)
		c.Recover(3)
		c.Start(3)
		c.AwaitReady(3)
		c.Start(1, 2)
		c.Check()
	})
}

// After 15 minutes, another node takes the vote and the replicas of a dead one.
func TestDeadNodeIsReplaced(t *testing.T) {
	Run(t, Options{Nodes: 4}, func(c *Cluster) {
		c.CreateTopic("t", []int32{2, 1, 3})
		c.Write("t", 10)
		c.Crash(PowerFailure, 2)
		expect := func(want ...int32) {
			voters, replicas := c.Voters(1), slices.Sorted(slices.Values(c.Partitions(1, "t")[0].Replicas))
			if !slices.Equal(voters, want) || !slices.Equal(replicas, want) {
				c.Errorf("the voters are %v and the replicas %v, want %v", voters, replicas, want)
			}
		}
		c.Sleep(14 * time.Minute)
		expect(1, 2, 3)
		c.Sleep(3 * time.Minute)
		expect(1, 3, 4)
		if c.Logged("it has been offline for longer than") == 0 {
			c.Error("the log lacks the reason")
		}
		c.Start(2)
		c.Check()
	})
}

func TestPreferredLeaderComesBack(t *testing.T) {
	Run(t, Options{Set: []string{"cluster.balance=off"}}, func(c *Cluster) {
		c.CreateTopic("t", []int32{2, 3, 1})
		c.Stop(2)
		if leader := c.Partitions(1, "t")[0].Leader; leader != 3 {
			c.Errorf("node %d leads after the stop, want 3", leader)
		}
		c.Start(2)
		c.AwaitInSync()
		c.Sleep(5 * time.Minute) // leader.imbalance.check.interval.seconds
		if p := c.Partitions(1, "t")[0]; p.Leader != 2 || len(p.ISR) != 3 {
			c.Errorf("node %d leads with the ISR %v, want 2 with all", p.Leader, p.ISR)
		}
	})
}

// A broker that gets the metadata but cannot register exits with an error that names the timeout.
func TestRegistrationTimesOut(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		c.Stop(3)
		c.BlockDials(3, 1, 2)
		c.Start(3)
		c.Sleep(90 * time.Second)
		if c.Logged("node 3 has exited: broker registration") == 0 {
			c.Error("the registration has not timed out")
		}
		c.Heal()
		c.Check()
	})
}

// The procedures that change or restart nodes do not depend on who bootstrapped the cluster or who leads it.
func TestProceduresInEachOrder(t *testing.T) {
	forStartOrders(t, Options{}, func(c *Cluster, order []int32) {
		c.CreateTopic("t", []int32{1, 2})
		c.Write("t", 3)
		c.Stop(order...)
		c.startApart(order...)
		c.SetReplicas(3, "t")
		for _, id := range order {
			c.Stop(id)
			c.Start(id)
			c.AwaitInSync()
		}
		c.Stop(order...)
		c.Wipe(order[0])
		c.ChangeAddress(order[1])
		c.startApart(order...)
		c.AwaitInSync()
		c.Crash(Kill, order[2])
		c.AwaitReady(c.Add())
		c.Remove(order[2])
		c.Balance()
		c.expectRecords(map[string]int{"t": 3})
	})
}

// Without cluster.join, a first node whose disk is not mounted bootstraps a second cluster.
func TestFirstNodeOnEmptyDirectory(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		c.Stop(1)
		mount := c.Backup(1)
		c.Wipe(1)
		c.options.Set = []string{"cluster.join="}
		c.Start(1)
		c.Sleep(50 * time.Second)
		c.AwaitReady(1, 2, 3)
		for _, id := range c.Nodes() {
			if n := c.Logged(fmt.Sprintf(`node%d level=ERROR msg="a node of another cluster`, id)); n != 1 {
				c.Errorf("node %d has logged the second cluster %d times", id, n)
			}
		}
		c.Stop(1)
		mount()
		c.Start(1)
		c.Check()
	})
}
