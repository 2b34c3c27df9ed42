//go:build synctests

package virtual

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/broker"
)

// continueAlone recovers node 1 without nodes 2 and 3. Those then elect a controller, out of its reach.
func (c *Cluster) continueAlone() {
	c.mustRestore(1, broker.RecoveryOptions{Without: []int32{2, 3}})
	c.Cut(1, 2, 3)
	c.Start(1, 2, 3)
	c.AwaitReady(1)
	c.AwaitReady(2, 3)
}

// startUnreachable starts a node that the leaders admit, but cannot send any metadata. It has no restart policy.
func (c *Cluster) startUnreachable(id int32, leaders ...int32) (exit <-chan error) {
	for _, leader := range leaders {
		c.BlockDials(leader, id)
	}
	joined := fmt.Sprintf(`node%d level=INFO msg="joined a cluster"`, id)
	before := c.Logged(joined)
	p, cfg := c.newProcess(id)
	ctx, cancel := context.WithCancel(c.Context())
	result, done := make(chan error, 1), make(chan struct{})
	go func() {
		defer close(done)
		defer p.sockets.Kill()
		result <- p.serve(ctx, cfg)
	}()
	c.closers = append(c.closers, func() { cancel(); <-done })
	c.Await(InSyncWithin, "the node is admitted", func(context.Context) error {
		if c.Logged(joined) == before {
			return errors.New("it has not joined")
		}
		return nil
	})
	return result
}

func (c *Cluster) expectExit(exit <-chan error, text string) {
	select {
	case err := <-exit:
		if !strings.Contains(fmt.Sprint(err), text) {
			c.Errorf("the node has exited with %v, want %q", err, text)
		}
	case <-time.After(30 * time.Second):
		c.Errorf("the node has not exited with %q", text)
	}
}

// A node that the old generation has admitted has nothing that the recovery could have missed.
func TestExcludedNodeWithoutDataStartsOver(t *testing.T) {
	Run(t, Options{Rebootstraps: true, Set: []string{"min.insync.replicas=1"}}, func(c *Cluster) {
		c.continueAlone()
		c.addHost(4)
		c.Cut(4, 1)
		exit := c.startUnreachable(4, 2, 3)
		c.Stop(2, 3)
		c.Heal()
		c.Sleep(30 * time.Second)
		if brokers := c.Metadata(1).Brokers; len(exit) > 0 || len(brokers) != 2 {
			c.Fatalf("the node has not joined: the brokers are %v, and it has exited: %t", brokers, len(exit) > 0)
		}
		c.expectLogged("this empty node starts over")
		c.expectNothingAside(4)
	})
}

func TestExcludedNodeWithLogsExits(t *testing.T) {
	Run(t, Options{Nodes: 4, Rebootstraps: true, Set: []string{"min.insync.replicas=1"}}, func(c *Cluster) {
		c.CreateTopic("t", []int32{4})
		c.Write("t", 10)
		c.mustRestore(1, broker.RecoveryOptions{Without: []int32{2, 3, 4}})
		c.Must(os.RemoveAll(filepath.Join(c.logDirs(4)[0], "__cluster_metadata")))
		c.ChangeAddress(4) // a leader would first probe the old one
		c.Cut(1, 2, 3, 4)
		c.Start(1, 2, 3)
		c.AwaitReady(2, 3)
		exit := c.startUnreachable(4, 2, 3)
		c.Stop(2, 3)
		c.Heal()
		c.expectExit(exit, "the cluster was recovered without this node")
		c.expectNothingAside(4)
	})
}

// Starting over would take the id from the node that has it now.
func TestReplacedNodeWithoutDataExits(t *testing.T) {
	Run(t, Options{Rebootstraps: true}, func(c *Cluster) {
		c.addHost(4)
		exit := c.startUnreachable(4, 1, 2, 3)
		c.addHost(5)
		c.Isolate(4)
		c.node(5).set = []string{"node.id=4"}
		c.Start(5)
		c.Sleep(20 * time.Second)
		c.Heal()
		c.expectExit(exit, "node id 4 belongs to the node at")
		if c.Logged("starts over") > 0 {
			c.Errorf("the node has started over")
		}
	})
}

// The confirmation shows which history clients have used last, and warns if that is the abandoned one.
func TestRecoveryShowsNewestRecords(t *testing.T) {
	for _, prefer := range []int32{1, 2} {
		Run(t, Options{Rebootstraps: true, Set: []string{"min.insync.replicas=1"}}, func(c *Cluster) {
			c.CreateTopic("old", []int32{2, 3})
			c.CreateTopic("new", []int32{1})
			oldAt := time.Now()
			c.Write("old", 1)
			c.continueAlone()
			c.Stop(2, 3)
			c.Sleep(time.Hour)
			newAt := time.Now()
			c.Write("new", 1)
			c.Heal()
			c.expectRejection(2, broker.RecoveryOptions{}, newAt.UTC().Format(time.DateTime)+" UTC, in new-0")
			shown, err := c.Restore(2, broker.RecoveryOptions{Prefer: &prefer})
			c.Must(err)
			alone := "the newest record is from " + newAt.UTC().Format(time.DateTime) + " UTC, in new-0."
			others := "the newest record is from " + oldAt.UTC().Format(time.DateTime) + " UTC, in old-0."
			want := map[int32]string{
				1: "Nodes [1] continue: " + alone + " Nodes [2 3] are abandoned: " + others,
				2: "Nodes [2 3] continue: " + others + " Nodes [1] are abandoned: " + alone +
					" That is NEWER: if clients have used this history last, decline, and use --prefer 1.",
			}[prefer]
			if got := strings.Join(shown.Histories, " "); got != want {
				c.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

// Marks lag behind the metadata. Those of nodes 2 and 3 are in the metadata from which node 1 is recovered.
func TestRecoveryFindsForkedLogs(t *testing.T) {
	for name, x := range map[string]struct {
		leader       int32 // before node 1 stops
		without, own int   // records that are written without node 1, and by node 1 alone
		prefer       int32
		want         int
		setAside     string
	}{
		"same leader":     {2, 20, 1, 1, 11, "[t-0@2 t-0@3]"},
		"new leader":      {1, 20, 30, 1, 40, "[t-0@2 t-0@3]"},
		"other preferred": {2, 20, 1, 2, 30, "[t-0@1]"},
		"only node 1":     {2, 0, 1, 1, 11, "[]"},
		"only the others": {2, 20, 0, 1, 30, "[]"},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, Options{Rebootstraps: true, Set: []string{"min.insync.replicas=1"}}, func(c *Cluster) {
				c.Sleep(5 * time.Second)
				c.Stop(1, 2, 3)
				mark, err := os.ReadFile(filepath.Join(c.logDirs(2)[0], ".weir_history"))
				c.Must(err)
				c.Start(1, 2, 3)
				c.AwaitInSync()
				c.makeFollower(1)
				c.CreateTopic("t", append([]int32{x.leader}, c.Nodes(x.leader)...))
				c.Write("t", 10)
				c.Sleep(time.Second)
				c.Stop(1)
				c.Write("t", x.without)
				c.Crash(Kill, 2, 3)
				for _, id := range c.Nodes(1) {
					c.Must(os.WriteFile(filepath.Join(c.logDirs(id)[0], ".weir_history"), mark, 0o644))
				}
				c.mustRestore(1, broker.RecoveryOptions{Without: []int32{2, 3}})
				c.Start(1)
				c.AwaitReady(1)
				c.Write("t", x.own)
				isForked := x.without > 0 && x.own > 0
				if isForked {
					c.expectRejection(2, broker.RecoveryOptions{}, "different histories")
				}
				shown := c.mustRestore(2, broker.RecoveryOptions{Prefer: &x.prefer})
				slices.Sort(shown.SetAside)
				if fmt.Sprint(shown.SetAside) != x.setAside || (len(shown.Histories) == 2) != isForked {
					c.Errorf("got the histories %q and the stray logs %v, want %s", shown.Histories, shown.SetAside, x.setAside)
				}
				c.Start(1, 2, 3)
				c.AwaitInSync()
				if got := len(c.Read("t")); got != x.want {
					c.Errorf("got %d records, want %d", got, x.want)
				}
			})
		})
	}
}
