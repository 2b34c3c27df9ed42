//go:build synctests

package virtual

import (
	"slices"
	"testing"
	"time"
)

// A second cluster admits an empty node, and is gone before it has sent any metadata.
func TestAdmittedByAClusterThatIsGone(t *testing.T) {
	yields := func(c *Cluster, survivors []int32) {
		c.Start(survivors...)
		c.awaitSetAside(1)
	}
	for name, x := range map[string]struct {
		options Options
		end     func(c *Cluster, survivors []int32) // ends the second cluster
	}{
		"no quorum":             {Options{Layout: redpandaSeeds(1)}, yields},
		"no quorum, no node.id": {Options{Layout: redpandaWithoutIDs}, yields},
		"quorum":                {Options{Nodes: 4, Layout: redpandaSeeds(1)}, yields},
		"quorum, no node.id":    {Options{Nodes: 4, Layout: redpandaWithoutIDs}, yields},
		"silent seed": {Options{Layout: redpandaWithoutIDs}, func(c *Cluster, survivors []int32) {
			c.Crash(Kill, 1)
			c.Start(survivors...)
			c.Sleep(15 * time.Second)
			c.Start(1)
		}},
		"third cluster": {Options{Layout: redpandaWithoutIDs}, func(c *Cluster, survivors []int32) {
			c.Crash(Kill, 1)
			for _, id := range append(survivors, 1) {
				c.Wipe(id)
				c.Start(id)
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			withAndWithoutClusterID(t, inImage(x.options), func(c *Cluster) {
				last := c.lastToJoin() // the second cluster gives it another id
				exit := c.joinSecondCluster(last)
				x.end(c, c.Nodes(1, last))
				c.expectJoined(exit, 1, len(c.Nodes()))
			})
		})
	}
}

// Configured ids are valid in the old cluster too, so the node needs no response from the second one.
func TestAdmissionDoesNotBindConfiguredIDs(t *testing.T) {
	Run(t, inImage(Options{Nodes: 4, Layout: redpandaSeeds(1)}, fixedClusterID), func(c *Cluster) {
		exit := c.joinSecondCluster(4)
		c.Crash(Kill, 1)
		c.Start(2, 3)
		c.expectJoined(exit, 2, 3)
	})
}

func TestAdmittedNodeTimesOut(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		c.addHost(4)
		exit := c.startUnreachable(4, 1, 2, 3)
		c.Crash(Kill, 1, 2, 3)
		c.Sleep(time.Minute)
		c.expectExit(exit, "no leader of the cluster was found")
	})
}

// joinSecondCluster stops all nodes. Node 1 then bootstraps another cluster, which admits a node but cannot reach it.
func (c *Cluster) joinSecondCluster(id int32) (exit <-chan error) {
	c.Stop(c.Nodes()...)
	c.Wipe(1)
	c.Wipe(id)
	c.Start(1)
	c.AwaitReady(1)
	return c.startUnreachable(id, 1)
}

// expectJoined heals the links, and expects a node to list so many brokers.
func (c *Cluster) expectJoined(exit <-chan error, asked int32, want int) {
	c.Heal()
	c.Sleep(30 * time.Second)
	if brokers := c.Metadata(asked).Brokers; len(exit) > 0 || len(brokers) != want {
		c.Fatalf("the node has not joined: the brokers are %v, and it has exited: %t", brokers, len(exit) > 0)
	}
}

// lastToJoin returns the node whose broker has the highest id.
func (c *Cluster) lastToJoin() int32 {
	brokerID := func(id int32) int {
		b, err := c.Broker(id)
		c.Must(err)
		return int(b.NodeID())
	}
	return slices.MaxFunc(c.Nodes(), func(a, b int32) int { return brokerID(a) - brokerID(b) })
}
