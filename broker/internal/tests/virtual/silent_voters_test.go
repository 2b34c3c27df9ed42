//go:build synctests

package virtual

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"weir/broker"
)

// withoutIDs is one scaled service.
func withoutIDs(c *Cluster, id int32) []string { return withZooKeeper(c, id)[1:] }

const recoveredAsSurvivor = "recovered the cluster without the nodes"

// awaitSilenceRemedy waits for longer than any automatic step takes, and returns the logged remedy.
func (c *Cluster) awaitSilenceRemedy(since int) map[int32]string {
	c.Sleep(90 * time.Second)
	remedies := c.remedies(since)
	if len(remedies) != 1 || c.Logged("recovered the cluster") > 0 {
		c.Fatalf("got the remedies %v and %d recoveries, want one remedy and no recovery", remedies, c.Logged("recovered the cluster"))
	}
	return remedies
}

// After --scale 1 and --scale 3, the new containers have other addresses. The variable recreates all containers.
func TestScaledBack(t *testing.T) {
	for _, x := range []struct{ nodes, kept int32 }{{3, 1}, {5, 2}, {2, 1}} {
		t.Run(fmt.Sprint(x), func(t *testing.T) {
			Run(t, inImage(Options{Nodes: 1, Layout: withoutIDs}), func(c *Cluster) {
				for range x.nodes - 1 {
					c.AwaitReady(c.Add()) // one at a time, so that the ids are those of the hosts
				}
				c.AwaitInSync()
				c.useEveryPartition("before")
				removed, kept := c.Nodes()[:x.nodes-x.kept], c.Nodes()[x.nodes-x.kept:]
				c.Stop(removed...)
				for _, id := range removed {
					c.Wipe(id)
					c.ChangeAddress(id)
				}
				c.Start(removed...)
				dirs := c.awaitSilenceRemedy(0)[kept[0]]
				c.Stop(c.Nodes()...)
				for _, id := range c.Nodes() {
					c.ChangeAddress(id)
					c.node(id).set = []string{"lost.data.directories=" + dirs}
				}
				c.Start(kept...)
				for _, id := range removed {
					c.Start(id)
					c.AwaitReady(id) // it gets the id of a node that was given up
				}
				c.AwaitInSync()
				c.expectValue(c.useEveryPartition("after"), "before", append([]int32{0}, kept...)...)
				c.expectNothingAside(c.Nodes()...)
				if n := c.Logged(recoveredAsSurvivor); n != 1 || c.Logged("has exited: ") > 0 {
					c.Errorf("got %d recoveries and %d exits, want one recovery and no exit", n, c.Logged("has exited: "))
				}
			})
		})
	}
}

// The variable recreates the containers, and Docker gives each the address that another node had.
func TestScaledBackToOthersAddresses(t *testing.T) {
	for _, nodes := range []int32{2, 3} {
		Run(t, inImage(Options{Nodes: 1, Layout: withoutIDs}), func(c *Cluster) {
			for range nodes - 1 {
				c.AwaitReady(c.Add())
			}
			c.AwaitInSync()
			c.CreateTopic("t", c.Nodes())
			c.Write("t", 10)
			c.Stop(c.Nodes(nodes)...)
			dirs := c.awaitSilenceRemedy(0)[nodes]
			c.Stop(nodes)
			c.node(1).ip, c.node(nodes).ip = c.ip(nodes), c.ip(1)
			for _, id := range c.Nodes() {
				if c.node(id).set = []string{"lost.data.directories=" + dirs}; id != nodes {
					c.Wipe(id)
				}
			}
			c.Start(c.Nodes()...)
			c.Sleep(time.Minute)
			if brokers, records := c.Metadata(nodes).Brokers, c.Read("t"); len(brokers) != int(nodes) || len(records) != 10 {
				c.Errorf("got the brokers %v and %d records, want %d brokers and 10 records", brokers, len(records), nodes)
			}
		})
	}
}

// The remedy names one node, which recovers the cluster while the other survivors keep running.
func TestSilentVotersAreGivenUp(t *testing.T) {
	for name, x := range map[string]struct {
		options Options
		silent  []int32
	}{
		"combined":            {Options{Layout: staticVoters}, []int32{1, 2}},
		"five nodes":          {Options{Nodes: 5}, []int32{1, 2, 4}},
		"secured controllers": {Options{Controllers: 3}, []int32{101, 103}},
	} {
		t.Run(name, func(t *testing.T) {
			x.options.Set = []string{"min.insync.replicas=1", "group.initial.rebalance.delay.ms=0", "cluster.balance=off"}
			Run(t, x.options, func(c *Cluster) {
				c.useEveryPartition("before")
				survivors := c.Nodes(x.silent...)
				c.Crash(PowerFailure, x.silent...)
				c.giveUp(c.awaitSilenceRemedy(0))
				c.AwaitReady(survivors...)
				c.expectLogged(recoveredAsSurvivor)
				for _, id := range x.silent {
					c.Wipe(id)
				}
				c.Start(x.silent...)
				c.AwaitInSync()
				c.expectValue(c.useEveryPartition("after"), "before", append([]int32{0}, c.Brokers(x.silent...)...)...)
			})
		})
	}
}

// The variable gives up only what it lists, and only while that is missing.
func TestSilentVotersReturn(t *testing.T) {
	Run(t, inImage(Options{Layout: staticVoters}), func(c *Cluster) {
		c.useEveryPartition("before")
		c.Stop(2, 3)
		dirs := strings.Split(c.awaitSilenceRemedy(0)[1], ",")
		logged := len(c.read(c.log))
		c.giveUp(map[int32]string{1: dirs[0]})
		rest := c.awaitSilenceRemedy(logged)
		if want := strings.Join(dirs[1:], ","); rest[1] != want {
			c.Fatalf("the remedy lists %v, want %s", rest, want)
		}
		c.giveUp(rest)
		c.Sleep(5 * time.Second)
		c.Start(2, 3)
		c.Sleep(time.Minute)
		c.AwaitInSync()
		c.expectValue(c.useEveryPartition("after"), "before", 0, 1, 2, 3)
		if c.Logged("recovered the cluster") > 0 {
			c.Errorf("the cluster was recovered although its voters have returned")
		}
	})
}

// A survivor that loses power while it stores the recovered metadata needs only another start.
func TestInterruptedRecoveryOfSurvivor(t *testing.T) {
	for nth, hasFinished := 1, false; !hasFinished && !t.Failed(); nth += 4 {
		Run(t, inImage(Options{Layout: staticVoters}), func(c *Cluster) {
			c.CreateTopic("t", []int32{1, 2, 3})
			c.Write("t", 10)
			c.Stop(2, 3)
			c.Sleep(30 * time.Second)
			c.giveUp(c.remedies(0))
			c.Sleep(10 * time.Second)
			c.CrashMidway(PowerFailure, 1, nth)
			hasFinished = c.Logged(recoveredAsSurvivor) > 0 || nth > 200
			c.Start(1)
			c.Await(InSyncWithin, "node 1 starts", func(context.Context) error { return c.checkReady([]int32{1}) })
			if got := len(c.Read("t")); got != 10 {
				c.Errorf("after a crash at operation %d, %d of 10 records are left", nth, got)
			}
		})
	}
}

// The variable stays set. It must not give up nodes that have been in the cluster again, until a new remedy is followed.
func TestSilentVotersAreGivenUpOnce(t *testing.T) {
	for name, bringBack := range map[string]func(c *Cluster){
		"they return first": func(c *Cluster) {
			c.Stop(2, 3)
			c.giveUp(c.awaitSilenceRemedy(0))
			c.Start(2, 3)
		},
		"they were only cut off": func(c *Cluster) {
			c.Cut(1, 2, 3)
			c.giveUp(c.awaitSilenceRemedy(0))
			c.Heal()
		},
		"they are restored": func(c *Cluster) {
			c.Stop(2, 3)
			c.giveUp(c.awaitSilenceRemedy(0))
			c.AwaitReady(1)
			c.mustRestore(2, broker.RecoveryOptions{Prefer: new(int32(1))})
			c.Start(1, 2, 3)
		},
		"plain ids": func(c *Cluster) {
			c.Stop(2, 3)
			c.giveUp(plainIDs(c.awaitSilenceRemedy(0)))
			c.Start(2, 3)
		},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, Options{Layout: staticVoters, Rebootstraps: true, Set: []string{"min.insync.replicas=1"}}, func(c *Cluster) {
				c.CreateTopic("t", []int32{1, 2, 3})
				c.Write("t", 10)
				c.makeFollower(1)
				bringBack(c)
				c.AwaitInSync()
				c.Sleep(time.Minute)
				recoveries, logged := c.Logged(recoveredAsSurvivor), len(c.read(c.log))
				c.Crash(Kill, 1, 2, 3)
				c.Start(1)
				c.Sleep(90 * time.Second)
				if c.Logged(recoveredAsSurvivor) > recoveries {
					c.Fatalf("a leftover variable has given up nodes 2 and 3")
				}
				c.giveUp(c.remedies(logged))
				c.AwaitReady(1)
				if got := len(c.Read("t")); got != 10 {
					c.Errorf("%d of 10 records are left", got)
				}
			})
		})
	}
}

// plainIDs returns a remedy with the directories' ids instead of their names.
func plainIDs(remedy map[int32]string) map[int32]string {
	for id, names := range remedy {
		remedy[id] = regexp.MustCompile(`-at-\d+-\d+`).ReplaceAllString(names, "")
	}
	return remedy
}

func TestPlainIDsOfSilentVoterBesideEmptiedOne(t *testing.T) {
	Run(t, inImage(Options{Layout: staticVoters}), func(c *Cluster) {
		c.useEveryPartition("before")
		c.Stop(2, 3)
		c.Wipe(2)
		c.Start(2)
		c.giveUp(plainIDs(c.awaitSilenceRemedy(0)))
		c.AwaitReady(2)
		c.expectLogged("recovered the cluster from the other nodes")
	})
}

// makeFollower restarts a node until another one is the active controller.
func (c *Cluster) makeFollower(id int32) {
	for c.Controller() == id {
		c.Stop(id)
		c.Sleep(10 * time.Second)
		c.Start(id)
		c.AwaitInSync()
	}
}

// Unlike a broker, a controller can rejoin its old leader without any change of the metadata.
func TestCutOffControllerRejoins(t *testing.T) {
	Run(t, Options{Controllers: 3}, func(c *Cluster) {
		id := int32(101)
		if c.Controller() == id {
			id++
		}
		c.Sleep(time.Minute)
		c.Cut(id, c.Nodes(id)...)
		c.giveUp(c.awaitSilenceRemedy(0))
		c.Heal()
		c.Sleep(time.Minute)
		c.Crash(Kill, c.Nodes()...)
		c.Start(id)
		c.Sleep(50 * time.Second)
		if c.Logged(recoveredAsSurvivor) > 0 {
			c.Errorf("a leftover variable has given up the other nodes")
		}
	})
}
