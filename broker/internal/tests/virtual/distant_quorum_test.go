//go:build synctests

package virtual

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"weir/internal/net/memnet"
)

// awaitSuccessor fails unless a node other than old becomes the controller within limit.
func awaitSuccessor(c *Cluster, old int32, limit time.Duration) {
	isActive := func(id int32) bool {
		active, err := c.Metric(id, "weir_controller_active")
		return err == nil && active == 1
	}
	began := time.Now()
	for !slices.ContainsFunc(c.Nodes(old), isActive) {
		if time.Since(began) > limit {
			c.Fatalf("node %d has no successor after %v", old, limit)
		}
		c.Sleep(100 * time.Millisecond) // between polls
	}
}

// The other brokers must leave their dead streams before their sessions expire.
func TestControllerInBlackHole(t *testing.T) {
	for _, link := range []memnet.Link{lan, farthest} {
		Run(t, Options{Secure: true}, func(c *Cluster) {
			c.CreateTopic("t", []int32{1, 2, 3}, []int32{2, 3, 1}, []int32{3, 1, 2})
			c.SetLinks(c.Nodes(), c.Nodes(), link)
			c.Sleep(time.Minute) // until the cluster is idle
			old := c.Controller()
			c.Isolate(old)
			awaitSuccessor(c, old, 15*time.Second)
			c.Sleep(15 * time.Second) // longer than a broker session
			for _, p := range c.Partitions(c.Nodes(old)[0], "t") {
				if len(p.ISR) != 2 || slices.Contains(p.ISR, old) {
					c.Errorf("no failover from node %d: %+v", old, p)
				}
			}
			c.Heal()
			c.Check()
		})
	}
}

// The followers have no Raft streams to each other yet.
func TestDistantControllerLeaves(t *testing.T) {
	for name, leave := range map[string]func(*Cluster, int32){
		"stop":   func(c *Cluster, id int32) { c.Stop(id) },
		"kill":   func(c *Cluster, id int32) { c.Crash(Kill, id) },
		"remove": (*Cluster).Remove,
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, Options{Secure: true, Nodes: 5}, func(c *Cluster) {
				c.SetLinks(c.Nodes(), c.Nodes(), farthest)
				c.Sleep(time.Minute) // until the cluster is idle
				old := c.Controller()
				leave(c, old)
				awaitSuccessor(c, old, 15*time.Second)
			})
		})
	}
}

func TestDistantNodesBootstrap(t *testing.T) {
	Run(t, Options{Secure: true}, func(c *Cluster) {
		c.Crash(Kill, 1, 2, 3)
		for _, id := range c.Nodes() {
			c.Wipe(id)
		}
		c.SetLinks(c.Nodes(), c.Nodes(), farthest)
		c.options.ControllerListener = true
		c.options.Set = []string{"cluster.join=", "listener.security.protocol.map=CONTROLLER:SASL_SSL,SASL_SSL:SASL_SSL",
			"sasl.mechanism.controller.protocol=SCRAM-SHA-256",
			fmt.Sprintf("listener.name.controller.scram-sha-256.sasl.jaas.config="+
				"org.apache.kafka.common.security.scram.ScramLoginModule required username=%q password=%q;", user, password),
			"controller.quorum.voters=1@" + c.ip(1) + ":9093,2@" + c.ip(2) + ":9093,3@" + c.ip(3) + ":9093"}
		c.Start(1, 2, 3)
		c.AwaitReady(1, 2, 3)
		c.CreateTopic("t", []int32{1, 2, 3})
		c.Write("t", 1)
	})
}

func TestDistantNodesRecover(t *testing.T) {
	Run(t, Options{Secure: true}, func(c *Cluster) {
		c.CreateTopic("t", []int32{1, 2, 3})
		c.Write("t", 10)
		hosts := append(c.Nodes(), Clients)
		c.SetLinks(hosts, hosts, farthest)
		c.Crash(Kill, 2, 3)
		c.Wipe(2)
		c.Wipe(3)
		c.Stop(1)
		c.Recover(1)
		c.Start(1, 2, 3)
		c.AwaitReady(1, 2, 3)
		c.AwaitInSync()
		c.Heal()
		c.Check()
	})
}
