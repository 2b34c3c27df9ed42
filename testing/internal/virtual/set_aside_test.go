//go:build synctests

package virtual

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

var oneController = Options{Nodes: 2, Controllers: 1, Layout: staticVoters}

func withAndWithoutClusterID(t *testing.T, o Options, story func(*Cluster)) {
	t.Run("random id", func(t *testing.T) { Run(t, o, story) })
	o.Set = append(slices.Clone(o.Set), fixedClusterID)
	t.Run("fixed id", func(t *testing.T) { Run(t, o, story) })
}

func (c *Cluster) expectNothingAside() {
	for _, id := range c.Nodes() {
		if paths := c.setAside(id); len(paths) > 0 {
			c.Errorf("node %d has set aside %v", id, paths)
		}
	}
}

// The brokers follow the controller's volume in both directions, and no record of either cluster is lost or mixed.
func TestControllerVolumeReturns(t *testing.T) {
	o := inImage(oneController)
	o.TwoDirs = true
	withAndWithoutClusterID(t, o, func(c *Cluster) {
		c.useEveryPartition("first")
		c.Stop(FirstController)
		volume := c.Backup(FirstController)
		c.recreate(othersRun, FirstController)
		c.AwaitInSync()
		c.useEveryPartition("second")
		for _, values := range [][2]string{{"first", "second"}, {"second", "first"}} {
			c.Stop(FirstController)
			current := c.Backup(FirstController)
			volume()
			volume = current
			c.Start(FirstController)
			c.Sleep(15 * time.Second)
			c.AwaitInSync()
			found := c.useEveryPartition(values[0] + " again")
			c.expectValue(found, values[0], 0, 1, 2)
			c.expectValue(found, values[1])
			if paths := c.setAside(1); len(paths) != 2 {
				c.Errorf("broker 1 has set aside %v, want one path in each log directory", paths)
			}
		}
	})
}

// The returning broker's metadata is further ahead than the new cluster's, which must not take that for its own rollback.
func TestVolumeOfReplacedClusterReturns(t *testing.T) {
	withAndWithoutClusterID(t, inImage(oneController), func(c *Cluster) {
		c.useEveryPartition("first")
		for range 3 {
			c.Stop(c.Nodes()...)
			c.Start(c.Nodes()...)
			c.AwaitInSync()
		}
		c.Stop(2)
		volume := c.Backup(2)
		c.recreate(together, c.Nodes()...)
		c.AwaitInSync()
		c.useEveryPartition("second")
		c.Stop(c.Nodes()...)
		volume()
		c.Start(2)
		c.Sleep(5 * time.Second)
		c.Start(c.Nodes()...)
		c.AwaitInSync()
		found := c.useEveryPartition("third")
		c.expectValue(found, "first")
		c.expectValue(found, "second", 0, 1)
	})
}

// The third controller still leads the new cluster when the other two return.
func TestMajorityOfOldVolumesReturns(t *testing.T) {
	Run(t, inImage(Options{Nodes: 2, Controllers: 3, Layout: staticVoters}, fixedClusterID), func(c *Cluster) {
		c.useEveryPartition("before")
		c.Stop(101, 102)
		first, second := c.Backup(101), c.Backup(102)
		c.recreate(emptyFirst, 101, 102)
		c.AwaitInSync()
		for i := 0; c.Controller() != 103 && i < 10; i++ {
			id := c.Controller()
			c.Stop(id)
			c.Sleep(5 * time.Second)
			c.Start(id)
			c.AwaitInSync()
		}
		c.Crash(Kill, 101, 102)
		first()
		second()
		c.Start(101, 102)
		c.Sleep(15 * time.Second)
		c.AwaitInSync()
		c.expectValue(c.useEveryPartition("after"), "before", 0, 1, 2)
	})
}

func TestOldClusterReturnsBeforeTheRejoin(t *testing.T) {
	withAndWithoutClusterID(t, inImage(oneController), func(c *Cluster) {
		c.useEveryPartition("before")
		c.Stop(FirstController)
		volume := c.Backup(FirstController)
		c.Wipe(FirstController)
		c.Start(FirstController)
		c.awaitSetAside(1)
		c.Crash(Kill, FirstController)
		volume()
		c.Start(FirstController)
		c.Sleep(15 * time.Second)
		c.AwaitInSync()
		c.expectValue(c.useEveryPartition("after"), "before", 0, 1, 2)
	})
}

// awaitSetAside returns before the node can have joined another cluster.
func (c *Cluster) awaitSetAside(id int32) {
	for began := time.Now(); len(c.setAside(id)) == 0; c.Sleep(lan.Delay) {
		if time.Since(began) > 10*time.Second {
			c.Fatalf("node %d has set nothing aside", id)
		}
	}
}

func TestSilenceProvesNothing(t *testing.T) {
	withAndWithoutClusterID(t, inImage(Options{Layout: redpandaSeeds(1)}), func(c *Cluster) {
		c.useEveryPartition("before")
		c.Stop(1, 2)
		c.Wipe(1)
		c.Start(1)
		c.Sleep(3 * time.Minute)
		c.expectNothingAside()
		c.Start(2)
		c.Sleep(15 * time.Second)
		c.AwaitInSync()
		c.expectValue(c.useEveryPartition("after"), "before", 0, 2, 3)
		c.expectLogged("still has a quorum and has this node as a member")
	})
}

func TestOlderCopyStillNeedsRecovery(t *testing.T) {
	Run(t, inImage(oneController, fixedClusterID), func(c *Cluster) {
		older := c.coldBackup(FirstController)
		c.AwaitInSync()
		c.useEveryPartition("before")
		c.putBack(older)
		c.AllowRecoveryAdvice(true)
		c.Start(FirstController)
		c.AwaitReady(FirstController)
		c.Start(1, 2)
		c.AwaitAdvice(1, 2)
		c.expectNothingAside()
	})
}

// Neither an explicit wait nor an upgrade to the image lets a node move its data, until the error's remedy is followed.
func TestWaitKeepsDataInPlace(t *testing.T) {
	for name, o := range map[string]Options{"explicit": inImage(oneController, "lost.data.policy=wait"),
		"created elsewhere": inImage(oneController, "internal.lost.data.policy.default=wait")} {
		t.Run(name, func(t *testing.T) {
			withAndWithoutClusterID(t, o, func(c *Cluster) {
				c.useEveryPartition("before")
				c.expectLogged("lost.data.policy=wait")
				c.options.Set = append(c.options.Set, "internal.lost.data.policy.default=continue")
				c.AllowRecoveryAdvice(true)
				c.recreate(together, FirstController)
				c.AwaitAdvice(1, 2)
				c.expectLogged("set lost.data.policy=continue")
				c.expectNothingAside()
				c.Stop(1, 2)
				c.options.Set = append(c.options.Set, "lost.data.policy=continue")
				c.AllowRecoveryAdvice(false)
				c.Start(1, 2)
				c.AwaitInSync()
				c.expectValue(c.useEveryPartition("after"), "before")
			})
		})
	}
}

// The other remedy of a lost quorum. The empty nodes keep running meanwhile.
func TestEmptyTheLastVoter(t *testing.T) {
	for name, layout := range map[string]func(*Cluster, int32) []string{"ZooKeeper": withZooKeeper, "Redpanda": redpandaSeeds(1, 2, 3)} {
		t.Run(name, func(t *testing.T) {
			Run(t, inImage(Options{Layout: layout}), func(c *Cluster) {
				c.recreate(othersRun, 1, 2)
				c.recreate(othersRun, 3)
				c.Must(c.checkReady(c.Nodes()))
				c.useEveryPartition("after")
			})
		})
	}
}

func TestRecreatedWithoutNodeIDs(t *testing.T) {
	withoutIDs := func(c *Cluster, id int32) []string { return redpandaSeeds(1)(c, id)[1:] }
	Run(t, inImage(Options{Layout: withoutIDs}), func(c *Cluster) {
		c.useEveryPartition("before")
		c.recreate(othersRun, 1)
		c.AwaitInSync()
		c.expectValue(c.useEveryPartition("yielded"), "before", 0, 2, 3)
		c.recreate(othersRun, 1, 2)
		c.AwaitInSync()
		c.expectValue(c.useEveryPartition("replaced"), "before")
	})
}

func TestRecreatedSecuredControllers(t *testing.T) {
	withAndWithoutClusterID(t, inImage(Options{Nodes: 2, Controllers: 3}), func(c *Cluster) {
		c.useEveryPartition("before")
		c.recreate(othersRun, c.Controllers()...)
		c.AwaitInSync()
		c.expectValue(c.useEveryPartition("after"), "before")
	})
}

// Without super.users, a node denies its peers' streams until it has the ACLs.
func TestRecreatedWithAuthorizer(t *testing.T) {
	for name, layout := range map[string]func(*Cluster, int32) []string{"ZooKeeper": withZooKeeper, "Redpanda": redpandaSeeds(1)} {
		t.Run(name, func(t *testing.T) {
			Run(t, inImage(Options{Layout: layout}, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
				"allow.everyone.if.no.acl.found=true"), func(c *Cluster) {
				c.useEveryPartition("before")
				c.recreate(othersRun, 1)
				c.AwaitInSync()
				c.expectValue(c.useEveryPartition("after"), "before", 0, 2, 3)
			})
		})
	}
}

func TestStopWhileRejoining(t *testing.T) {
	for _, how := range []Crash{"", Kill, PowerFailure} {
		t.Run(fmt.Sprint("crash ", how), func(t *testing.T) {
			Run(t, inImage(oneController, fixedClusterID), func(c *Cluster) {
				c.useEveryPartition("before")
				c.Stop(FirstController)
				c.Wipe(FirstController)
				c.Start(FirstController)
				c.awaitSetAside(1)
				if c.Isolate(1); how == "" {
					c.Stop(1)
				} else {
					c.Crash(how, 1)
				}
				c.Heal()
				c.Start(1)
				c.Sleep(15 * time.Second)
				c.AwaitInSync()
				c.expectValue(c.useEveryPartition("after"), "before")
			})
		})
	}
}

// Both clusters have the same id and a topic with the same name, and so share a prefix in the bucket.
func TestReplacedClusterKeepsItsObjects(t *testing.T) {
	o := inImage(oneController, fixedClusterID, "lost.data.policy=continue",
		"remote.log.manager.task.interval.ms=2000", "log.retention.check.interval.ms=2000")
	o.Tiered = true
	Run(t, o, func(c *Cluster) {
		fill := func(word string) *tieredStory {
			s := &tieredStory{Cluster: c}
			s.administer("the topic is created", func(ctx context.Context, admin *kadm.Client) error {
				_, err := admin.CreateTopic(ctx, 1, 2, map[string]*string{
					"remote.storage.enable": new("true"), "local.retention.ms": new("5000"), "segment.ms": new("1000"),
				}, "t")
				return err
			})
			s.upload(word, 2, 3)
			s.expectValues(0)
			return s
		}
		first := fill("first")
		c.Stop(FirstController)
		volume := c.Backup(FirstController)
		c.recreate(othersRun, FirstController)
		c.AwaitInSync()
		fill("second")
		c.Sleep(10 * time.Minute)
		c.Stop(FirstController)
		volume()
		c.Start(FirstController)
		c.Sleep(15 * time.Second)
		c.AwaitInSync()
		first.expectValues(0)
	})
}
