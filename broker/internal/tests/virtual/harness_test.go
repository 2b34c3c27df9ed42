//go:build synctests

package virtual

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/net/memnet"
	"weir/internal/testkit/workload"
)

func TestChecksCanFail(t *testing.T) {
	for want, story := range map[string]func(*Cluster){
		"5 acknowledged records are lost": func(c *Cluster) {
			c.CreateTopic("t", []int32{3})
			c.Write("t", 1)
			c.Stop(3)
			restore := c.Backup(3)
			c.Start(3)
			c.Write("t", 5)
			c.Stop(3)
			restore()
			c.Start(3)
			c.Check()
		},
		"has not acknowledged": func(c *Cluster) {
			c.StartWorkload(workload.Config{Transactions: true})
			c.Burst()
			c.Crash(Kill, 2, 3)
			c.Write(workload.Topic, 1)
		},
		"the cluster is in sync": func(c *Cluster) {
			c.Isolate(3)
			c.Sleep(time.Minute)
			c.Check()
		},
		"their baseline": func(c *Cluster) {
			c.StartWorkload(workload.Config{})
			go c.Sleep(time.Hour)
			c.Check()
		},
		"panic": func(c *Cluster) { c.Burst() },
	} {
		if r := play(t, Options{}, story); len(r.failures) != 1 || !strings.Contains(r.failures[0], want) {
			t.Errorf("the failures are %q, want one with %q", r.failures, want)
		}
	}
}

// A client that has asked just before a node registered again knows only the node's old address.
func TestVotersAreFoundAtANewAddress(t *testing.T) {
	Run(t, Options{Nodes: 3}, func(c *Cluster) {
		client := c.Client()
		describe := func(ctx context.Context) error {
			_, err := workload.Voters(ctx, client, c.Nodes())
			return err
		}
		c.Await(time.Minute, "the quorum is described", describe)
		c.Crash(PowerFailure, 1)
		c.ChangeAddress(1)
		c.Start(1)
		c.Await(InSyncWithin, "the quorum is described by the moved node", describe)
	})
}

// A change is on its way to a node with a slow link when a fault begins.
func TestAwaitMetadata(t *testing.T) {
	for name, fault := range map[string]func(c *Cluster, controller, other int32) (live []int32){
		"no other fault":      func(c *Cluster, _, _ int32) []int32 { return c.Nodes() },
		"stopped node":        func(c *Cluster, _, other int32) []int32 { c.Stop(other); return c.Nodes(other) },
		"isolated node":       func(c *Cluster, _, other int32) []int32 { c.Isolate(other); return c.Nodes(other) },
		"isolated controller": func(c *Cluster, id, _ int32) []int32 { c.Isolate(id); return c.Nodes(id) },
		"crashed controller":  func(c *Cluster, id, _ int32) []int32 { c.Crash(PowerFailure, id); return c.Nodes(id) },
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, Options{}, func(c *Cluster) {
				controller := c.Controller()
				others := c.Nodes(controller)
				c.CreateTopic("t", others)
				c.SetLinks([]int32{controller}, others[:1], memnet.Link{Delay: 200 * time.Millisecond})
				c.Must(changeConfig(c.Context(), c.Client(kgo.SeedBrokers(c.addresses(controller)...)).SeedBrokers()[0], "t", 1))
				want, err := c.Metric(controller, "weir_metadata_offset")
				c.Must(err)
				live := fault(c, controller, others[0])
				c.AwaitMetadata()
				for _, id := range live {
					if got, err := c.Metric(id, "weir_metadata_offset"); err != nil || got < want {
						c.Errorf("node %d has offset %v, want %v; error %v", id, got, want, err)
					}
				}
			})
		})
	}
}
