//go:build synctests

package virtual

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"weir/internal/sys/direntry"
	"weir/internal/testkit/testseed"
)

// topicFixture returns the setting for fixtures with a topic, which a broker creates before its cluster is confirmed.
func topicFixture(t *testing.T) string {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "topics.jsonl"), []byte(`{"topic": "orders"}`), 0o644); err != nil {
		t.Fatal(err)
	}
	return "fixtures=" + dir
}

// The first broker is killed at every third file operation of its bootstrap, and another one bootstraps the cluster.
func TestUnconfirmedBootstrapIsDiscarded(t *testing.T) {
	killDuringBootstrap(t)
	killDuringBootstrap(t, topicFixture(t))
}

func killDuringBootstrap(t *testing.T, set ...string) {
	Run(t, inImage(Options{Nodes: 2, Layout: withZooKeeper}, set...), func(c *Cluster) {
		for nth, wasMarked := 1+int(testseed.Get(t)%3), false; ; nth += 3 {
			c.Stop(1, 2)
			c.Wipe(1)
			c.Wipe(2)
			c.Start(1)
			c.CrashMidway(Kill, 1, nth)
			_, err := os.Stat(filepath.Join(c.logDirs(1)[0], direntry.UnconfirmedBootstrap))
			if wasMarked && err != nil {
				return // it is confirmed
			}
			wasMarked = err == nil
			for _, id := range []int32{2, 1} {
				c.Start(id)
				c.AwaitReady(id)
			}
			if first, second := *c.Metadata(1).ClusterID, *c.Metadata(2).ClusterID; first != second {
				c.Fatalf("after a kill at file operation %d, the brokers serve the clusters %s and %s", nth, first, second)
			}
		}
	})
}

// An earlier release ignores the mark, and serves clients.
func TestUnconfirmedClusterWithTopicsIsKept(t *testing.T) {
	Run(t, inImage(Options{Nodes: 1, Layout: withZooKeeper}), func(c *Cluster) {
		c.CreateTopic("orders", []int32{1})
		c.Write("orders", 3)
		c.Stop(1)
		mark := filepath.Join(c.logDirs(1)[0], direntry.UnconfirmedBootstrap)
		c.Must(os.WriteFile(mark, nil, 0o644))
		c.Start(1)
		c.Check()
		if _, err := os.Stat(mark); err == nil {
			c.Errorf("%s remains", mark)
		}
	})
}

// The broker with data registers in ZooKeeper while the empty one bootstraps a cluster. An exit fails the test.
func TestUnconfirmedBootstrapStartsOver(t *testing.T) {
	Run(t, inImage(Options{Nodes: 2, Layout: withZooKeeper}, topicFixture(t)), func(c *Cluster) {
		const settleTime = 2 * time.Second // of package meeting
		for delay := settleTime + 5*time.Millisecond; c.Logged("has another cluster") == 0; delay += lan.Delay {
			if delay > settleTime+100*lan.Delay {
				c.Fatalf("no broker has started over")
			}
			c.Stop(1, 2)
			c.Wipe(2)
			c.Start(2)
			c.Sleep(delay)
			c.Start(1)
			c.AwaitInSync()
		}
		if c.Logged("ZooKeeper has not confirmed") == 0 {
			c.Errorf("the broker has kept its cluster")
		}
	})
}
