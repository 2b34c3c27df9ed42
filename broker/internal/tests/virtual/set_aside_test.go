//go:build synctests

package virtual

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/testkit/testseed"
)

var oneController = Options{Nodes: 2, Controllers: 1, Layout: staticVoters}

func withAndWithoutClusterID(t *testing.T, o Options, story func(*Cluster)) {
	t.Run("random id", func(t *testing.T) { Run(t, o, story) })
	o.Set = append(slices.Clone(o.Set), fixedClusterID)
	t.Run("fixed id", func(t *testing.T) { Run(t, o, story) })
}

func (c *Cluster) expectNothingAside(ids ...int32) {
	for _, id := range ids {
		if paths := c.setAside(id); len(paths) > 0 {
			c.Errorf("node %d has set aside %v", id, paths)
		}
	}
}

// replaceCluster leaves the brokers as cb38d5a1 did after the controller had been recreated: in a new cluster, with the
// old one's data set aside. The result mounts the controller's old volume.
func (c *Cluster) replaceCluster() (mount func()) {
	c.Stop(c.Nodes()...)
	mount = c.Backup(FirstController)
	c.Wipe(FirstController)
	c.node(FirstController).set = []string{"lost.data.policy=wait"} // it does not yield
	c.Start(c.Nodes()...)
	c.node(FirstController).set = nil
	c.Sleep(15 * time.Second)
	c.expectNothingAside(c.Nodes()...)
	for _, id := range c.Brokers() {
		c.giveUp(map[int32]string{id: c.ownRemedy(id)})
	}
	c.AwaitInSync()
	return mount
}

// The brokers follow the controller's volume in both directions, and no record of either cluster is lost or mixed.
func TestControllerVolumeReturns(t *testing.T) {
	o := inImage(oneController)
	o.TwoDirs = true
	withAndWithoutClusterID(t, o, func(c *Cluster) {
		c.useEveryPartition("first")
		volume := c.replaceCluster()
		c.useEveryPartition("second")
		for _, id := range c.Brokers() {
			c.node(id).set = nil
		}
		c.Stop(c.Brokers()...)
		c.Start(c.Brokers()...)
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

// Neither cluster is fresh, so the operator chooses. The returning broker's metadata is further ahead than the new
// cluster's, which must not take that for its own rollback.
func TestVolumeOfReplacedClusterReturns(t *testing.T) {
	for _, keepsOld := range []bool{false, true} {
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
			c.Sleep(5 * time.Minute)
			c.Stop(2)
			volume()
			c.Start(2)
			c.Sleep(2 * time.Minute)
			c.expectNothingAside(c.Nodes()...)
			first, second := []int32(nil), []int32{0, 1}
			if keepsOld {
				first, second = []int32{0, 2}, nil
				c.giveUp(map[int32]string{1: c.ownRemedy(1), FirstController: c.ownRemedy(FirstController)})
			} else {
				c.giveUp(map[int32]string{2: c.ownRemedy(2)})
			}
			c.AwaitInSync()
			found := c.useEveryPartition("third")
			c.expectValue(found, "first", first...)
			c.expectValue(found, "second", second...)
		})
	}
}

// The old controller is back before the brokers have joined the cluster for which they have set their data aside.
func TestOldClusterReturnsBeforeTheRejoin(t *testing.T) {
	withAndWithoutClusterID(t, inImage(oneController), func(c *Cluster) {
		c.useEveryPartition("before")
		c.Stop(c.Nodes()...)
		volume := c.Backup(FirstController)
		c.Wipe(FirstController)
		c.node(FirstController).set = []string{"lost.data.policy=wait"}
		c.Start(c.Nodes()...)
		c.Sleep(15 * time.Second)
		c.giveUp(map[int32]string{1: c.ownRemedy(1)})
		c.awaitSetAside(1)
		c.Crash(Kill, FirstController)
		volume()
		c.node(FirstController).set = nil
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

// A silent member may have the newest metadata. It is waited for until it starts, or until it is given up.
func TestSilenceProvesNothing(t *testing.T) {
	for _, returns := range []bool{true, false} {
		withAndWithoutClusterID(t, inImage(Options{Layout: redpandaSeeds(1)}), func(c *Cluster) {
			c.useEveryPartition("before")
			c.Stop(1, 2)
			c.Wipe(1)
			c.Start(1)
			c.Sleep(3 * time.Minute)
			c.expectNothingAside(2, 3)
			c.expectLogged("It waits for nodes [2]")
			if c.Logged("recovered the cluster") > 0 {
				c.Errorf("the cluster was recovered without node 2")
			}
			if returns {
				c.Start(2)
				c.AwaitInSync()
				c.expectValue(c.useEveryPartition("after"), "before", 0, 2, 3)
				return
			}
			c.giveUp(c.remedies(0))
			c.AwaitReady(1, 3)
			c.Write("replicated", 1)
			if records := c.Read("replicated"); len(records) != 2 {
				c.Errorf("got %d records, want 2", len(records))
			}
		})
	}
}

// With a leftover lost.data.directories, the survivor also looks for silent voters.
func TestVotersInAnotherClusterAreNotSilent(t *testing.T) {
	Run(t, inImage(Options{Layout: redpandaSeeds(1)}, "lost.data.policy=wait"), func(c *Cluster) {
		c.useEveryPartition("before")
		c.giveUp(map[int32]string{2: "5Hn3kQ0vTjW0bq1cYxw7Fg"})
		c.AwaitInSync()
		c.recreate(othersRun, 1, 3)
		c.Sleep(30 * time.Second)
		if c.Logged("too few voters respond") > 0 {
			c.Errorf("node 2 advises to exclude nodes that respond")
		}
		c.giveUp(c.remedies(0))
		c.AwaitInSync()
		c.expectValue(c.useEveryPartition("after"), "before", 0, 2)
	})
}

// Another cluster has had a node with this id at this address.
func TestStrangerKeepsItsData(t *testing.T) {
	for name, change := range map[string]func(*Cluster){
		"older than five minutes": func(c *Cluster) { c.node(3).set = append(c.node(3).set, "node.id=3") },
		"on a volume":             func(c *Cluster) { c.node(3).set, c.node(3).isExpendable = append(c.node(3).set, "node.id=3"), false },
		"another id":              func(c *Cluster) { c.node(3).set = append(c.node(3).set, "node.id=7") },
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, inImage(Options{}, "default.replication.factor=1"), func(c *Cluster) {
				c.Stop(c.Nodes()...)
				c.Wipe(3)
				c.node(3).set = []string{"cluster.join="}
				change(c)
				c.Start(3)
				c.AwaitReady(3)
				_, err := kadm.NewClient(c.Client(kgo.SeedBrokers(c.addresses(3)...))).CreateTopic(c.Context(), 1, 1, nil, "own")
				c.Must(err)
				if name == "older than five minutes" {
					c.Sleep(5 * time.Minute)
				}
				for _, id := range []int32{1, 2} { // without a quorum, and with one
					c.Start(id)
					c.Sleep(30 * time.Second)
				}
				if c.expectNothingAside(c.Nodes()...); !slices.Contains(c.Topics(3), "own") {
					c.Errorf("the stranger has the topics %v", c.Topics(3))
				}
			})
		})
	}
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
		c.expectNothingAside(c.Nodes()...)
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
				c.recreate(together, FirstController)
				c.Sleep(2 * time.Minute)
				c.expectNothingAside(c.Brokers()...)
				if c.checkReady([]int32{1}) == nil || c.Logged("has exited: ") > 0 {
					c.Errorf("broker 1 has not waited")
				}
				c.giveUp(c.remedies(0))
				c.AwaitInSync()
				c.expectValue(c.useEveryPartition("after"), "before", 0, 1, 2)
			})
		})
	}
}

// Following a remedy restarts the node, after which its young cluster is no longer fresh.
func TestRemedyOfYoungSecondCluster(t *testing.T) {
	Run(t, inImage(Options{}, "lost.data.policy=wait", fixedClusterID), func(c *Cluster) {
		c.Stop(c.Nodes()...)
		c.Wipe(3)
		c.node(3).set, c.node(3).isExpendable = []string{"lost.data.directories=none", "cluster.join=", "node.id=3"}, false
		c.Start(3)
		c.AwaitReady(3)
		_, err := kadm.NewClient(c.Client(kgo.SeedBrokers(c.addresses(3)...))).CreateTopic(c.Context(), 1, 1, nil, "own")
		c.Must(err)
		c.Start(1, 2)
		c.Sleep(30 * time.Second)
		c.expectNothingAside(c.Nodes()...)
		c.giveUp(map[int32]string{3: c.ownRemedy(3)})
		c.Sleep(30 * time.Second)
		if len(c.setAside(3)) == 0 {
			c.Fatalf("node 3 has not left its second cluster")
		}
		c.AwaitInSync()
	})
}

// The empty nodes keep running while the last volume is removed too.
func TestEmptyTheLastVoter(t *testing.T) {
	for name, o := range map[string]Options{"ZooKeeper": {Layout: withZooKeeper}, "Redpanda": {Layout: redpandaSeeds(1, 2, 3)},
		"combined": {Layout: staticVoters}, "secured": {Nodes: 2, Controllers: 1}} {
		t.Run(name, func(t *testing.T) {
			o = inImage(o)
			o.Expendable = false
			Run(t, o, func(c *Cluster) {
				c.recreate(othersRun, c.Nodes(2)...)
				c.expectLogged("mount their volumes again")
				c.recreate(othersRun, 2)
				c.Must(c.checkReady(c.Nodes()))
				c.useEveryPartition("after")
			})
		})
	}
}

// The remaining voter could have been the controller.
func TestSurvivorsWaitApplies(t *testing.T) {
	Run(t, inImage(Options{Layout: staticVoters}), func(c *Cluster) {
		c.useEveryPartition("before")
		c.Stop(3)
		c.node(3).set = []string{"lost.data.policy=wait"}
		c.Start(3)
		c.AwaitInSync()
		c.recreate(othersRun, 1, 2)
		if s := c.Status(3); c.Logged("recovered the cluster") > 0 || !strings.Contains(s.Warning(), "set lost.data.directories=") {
			c.Errorf("the cluster does not wait, or its status says: %s", s.Warning())
		}
		c.giveUp(c.remedies(0))
		c.AwaitInSync()
		c.expectValue(c.useEveryPartition("after"), "before", 0, 3)
	})
}

func TestRecreatedWithoutNodeIDs(t *testing.T) {
	Run(t, inImage(Options{Layout: redpandaWithoutIDs}), func(c *Cluster) {
		c.useEveryPartition("before")
		c.recreate(othersRun, 1)
		c.AwaitInSync()
		c.expectValue(c.useEveryPartition("yielded"), "before", 0, 2, 3)
		c.recreate(othersRun, 1, 2)
		c.AwaitInSync()
		c.Stop(1, 2) // the second one finds only an empty seed
		for _, id := range []int32{1, 2} {
			c.Wipe(id)
			c.Start(id)
			c.Sleep(10 * time.Second)
		}
		c.AwaitInSync()
		survivor, err := c.Broker(3)
		c.Must(err)
		c.expectValue(c.useEveryPartition("recovered"), "before", 0, survivor.NodeID())
	})
}

func TestRecreatedSecuredControllers(t *testing.T) {
	withAndWithoutClusterID(t, inImage(Options{Nodes: 2, Controllers: 3}), func(c *Cluster) {
		c.useEveryPartition("before")
		c.recreate(othersRun, c.Controllers()...)
		c.AwaitInSync()
		c.expectValue(c.useEveryPartition("after"), "before", 0, 1, 2)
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

// The emptied controller ends at any point between its own bootstrap and the end of the recovery.
func TestStopWhileRecovering(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.Get(t), 0))
	for _, how := range []Crash{Kill, PowerFailure} {
		t.Run(string(how), func(t *testing.T) {
			Run(t, inImage(oneController, fixedClusterID), func(c *Cluster) {
				c.useEveryPartition("before")
				for nth := 1 + r.IntN(12); nth < 200; nth += 12 {
					c.Stop(FirstController)
					c.Wipe(FirstController)
					c.Start(FirstController)
					c.CrashMidway(how, FirstController, nth)
					c.Start(FirstController)
					c.Sleep(15 * time.Second)
					c.AwaitInSync()
				}
				c.expectValue(c.useEveryPartition("after"), "before", 0, 1, 2)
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
		volume := c.replaceCluster()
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

// lost.data.directories still lists the directories that the brokers take back, and broker 2 still misses broker 1.
func TestBrokersTakeDataBackInTurn(t *testing.T) {
	Run(t, inImage(oneController, fixedClusterID, "lost.data.policy=continue"), func(c *Cluster) {
		c.useEveryPartition("before")
		volume := c.replaceCluster()
		c.useEveryPartition("meanwhile")
		c.Stop(FirstController, 2)
		volume()
		c.Start(FirstController)
		c.Sleep(15 * time.Second)
		c.Start(2)
		c.Sleep(15 * time.Second)
		if moves := c.Logged("with the data that it had set aside earlier"); moves != 2 {
			c.Fatalf("the two brokers have taken data back %d times", moves)
		}
		c.AwaitInSync()
		c.expectValue(c.useEveryPartition("after"), "before", 0, 1, 2)
	})
}

// Broker 2 stays in the old cluster, and keeps calling broker 1, whose directories there are given up.
func TestBrokerStaysInTheClusterThatItHasChosen(t *testing.T) {
	Run(t, inImage(oneController, fixedClusterID, "lost.data.policy=wait"), func(c *Cluster) {
		c.useEveryPartition("before")
		c.Stop(c.Nodes()...)
		c.Wipe(FirstController)
		c.Start(c.Nodes()...)
		c.Sleep(15 * time.Second)
		c.giveUp(map[int32]string{1: c.ownRemedy(1)})
		c.Sleep(15 * time.Second)
		if moves := c.Logged("has set its data aside"); moves != 1 {
			c.Fatalf("broker 1 has set its data aside %d times", moves)
		}
		c.giveUp(map[int32]string{2: c.ownRemedy(2)})
		c.AwaitInSync()
	})
}

// An empty broker has claimed its directory for a second cluster, which has yielded before it sent any metadata.
func TestClaimOfAnAbandonedCluster(t *testing.T) {
	Run(t, inImage(oneController), func(c *Cluster) {
		c.useEveryPartition("before")
		c.Stop(FirstController, 1)
		c.Wipe(FirstController)
		c.Wipe(1)
		dir := c.logDirs(1)[0]
		c.Must(os.MkdirAll(dir, 0o755))
		c.Must(os.WriteFile(filepath.Join(dir, "meta.properties"),
			[]byte("version=1\n"+fixedClusterID+"\nnode.id=1\ndirectory.id=tAfHjhx8SCyQQTyqAXoEog\n"), 0o644))
		c.Cut(1, FirstController) // so that the join request arrives first
		c.Start(1, FirstController)
		c.Sleep(15 * time.Second)
		c.Heal()
		c.AwaitInSync()
		c.Stop(1)
		c.Start(1)
		c.AwaitInSync()
	})
}

// From the second recovery on, leader epochs are as high as those of a topic that has followed another cluster.
func TestOpenTransactionSurvivesRecoveries(t *testing.T) {
	Run(t, inImage(oneController, "transaction.state.log.min.isr=1", "transaction.state.log.replication.factor=2"), func(c *Cluster) {
		c.CreateTopic("t", []int32{1, 2})
		producer := c.Client(kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute))
		c.Must(producer.BeginTransaction())
		c.Must(producer.ProduceSync(c.Context(), &kgo.Record{Topic: "t"}).FirstErr())
		for range 3 {
			c.Stop(FirstController)
			c.Wipe(FirstController)
			c.Start(FirstController)
			c.Sleep(15 * time.Second)
			c.AwaitInSync()
		}
		c.Must(producer.EndTransaction(c.Context(), kgo.TryCommit))
		consumer := c.Client(kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		c.Await(WritesWithin, "the committed record is readable", func(ctx context.Context) error {
			if consumer.PollFetches(ctx).NumRecords() == 0 {
				return errors.New("there is no record")
			}
			return nil
		})
	})
}
