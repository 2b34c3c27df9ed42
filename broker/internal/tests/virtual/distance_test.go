//go:build synctests

package virtual

import (
	"context"
	"slices"
	"testing"
	"time"

	"weir/client/rebalance"
	"weir/internal/net/memnet"
)

// farthest has the longest supported round trip.
var farthest = memnet.Link{Delay: 150 * time.Millisecond}

func TestLongestRoundTrip(t *testing.T) {
	t.Setenv("WEIR_VIRTUAL_DEBUG", "1") // for the suspicions
	Run(t, Options{Secure: true}, func(c *Cluster) {
		c.CreateTopic("t", []int32{1, 2, 3}, []int32{2, 3, 1}, []int32{3, 1, 2})
		term := c.Status(1).Term
		c.SetLinks(c.Nodes(), c.Nodes(), farthest)
		c.Sleep(30 * time.Second)
		suspicions := c.Logged("Suspect")
		if c.Sleep(2 * time.Minute); c.Logged("Suspect") > suspicions {
			c.Error("Serf keeps suspecting distant members")
		}
		if expectProblem(c, 2); c.Status(1).Term != term || c.Logged("leader changed")+c.Logged("has exited") > 0 {
			c.Error("the delay alone has caused a failover")
		}
		for _, fail := range []func(int32){
			func(id int32) { c.Crash(Kill, id) }, func(id int32) { c.Crash(PowerFailure, id) }, func(id int32) { c.Stop(id) },
		} {
			controller := c.Controller()
			fail(controller)
			c.Sleep(25 * time.Second)
			for _, p := range c.Partitions(c.Nodes(controller)[0], "t") {
				if len(p.ISR) != 2 || slices.Contains(p.ISR, controller) {
					c.Errorf("no failover from node %d: %+v", controller, p)
				}
			}
			c.Write("t", 1)
			c.Start(controller)
			c.AwaitInSync()
		}
		c.Roll()
		if c.Logged("controlled shutdown") > 0 {
			c.Error("a controlled shutdown has failed")
		}
		added, hosts := c.Add(), append(c.Nodes(), Clients)
		c.SetLinks(hosts, hosts, farthest)
		c.AwaitReady(added)
		c.operate("cluster status and findings", func(ctx context.Context, w *rebalance.Watcher) error {
			_, err := w.Client.Findings(ctx)
			return err
		})
		expectProblem(c, added)
		c.Remove(added)
		c.Stop(1, 2, 3)
		c.Start(1, 2, 3)
		c.AwaitReady(1, 2, 3)
		c.Heal()
		c.Check()
	})
}

func TestGossipForgetsReplacedProcess(t *testing.T) {
	t.Setenv("WEIR_VIRTUAL_DEBUG", "1")
	Run(t, Options{}, func(c *Cluster) {
		c.Crash(Kill, 3)
		c.Sleep(10 * time.Second)
		c.Start(3)
		c.Sleep(time.Minute)
		before := c.Logged("attempting reconnect")
		if c.Sleep(2 * time.Minute); c.Logged("attempting reconnect") != before || c.Logged("member-reap") == 0 {
			c.Error("Serf still reconnects to the earlier process of node 3")
		}
	})
}
