package kubernetes

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// anyDisk is a config that lets replicas move however full the test machine's disk is.
const anyDisk = "cluster.balance.max.disk.percent: 100"

// withBrokers renders the chart with a number of brokers, and shortens the waits of balancing.
func withBrokers(t testing.TB, n int) *manifest {
	t.Helper()
	return render(t, fmt.Sprintf("{replicaCount: %d, config: {cluster.balance.stable.ms: 1000, cluster.balance.interval.ms: 500, "+
		"cluster.balance.max.disk.percent: 100}}", n))
}

// awaitMetadata returns the first metadata that passes a check.
func (c *cluster) awaitMetadata(check func(kadm.Metadata) bool, opts ...kgo.Opt) (m kadm.Metadata) {
	c.t.Helper()
	admin := kadm.NewClient(c.newClient(c.t, opts...))
	defer admin.Close()
	await(c.t, func() (err error) {
		if m, err = admin.Metadata(c.t.Context()); err == nil && !check(m) {
			err = fmt.Errorf("unexpected metadata: %+v", m)
		}
		return err
	})
	return m
}

func hasBrokers(n int) func(kadm.Metadata) bool {
	return func(m kadm.Metadata) bool { return len(m.Brokers) == n }
}

// brokerOf returns the broker of a pod. The cluster assigns ids in the order in which pods join.
func (c *cluster) brokerOf(m kadm.Metadata, ordinal int) kadm.BrokerDetail {
	c.t.Helper()
	for _, b := range m.Brokers {
		if strings.HasPrefix(b.Host, c.pods[ordinal].name+".") {
			return b
		}
	}
	c.t.Fatalf("%s is not among the brokers %+v", c.pods[ordinal].name, m.Brokers)
	return kadm.BrokerDetail{}
}

// TestScale grows the default cluster to three brokers and shrinks it as docs/operate/kubernetes.md says,
// while a client writes. Pod 0 is the same process throughout.
func TestScale(t *testing.T) {
	c := newCluster(t, withBrokers(t, 1))
	c.start(0)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	c.exec(0, "weir", "topics", "create", "orders", "--partitions=6")
	w := startWriter(ctx, c.newClient(t))
	w.awaitRecords(t, 200)

	c.startPod(1) // as after kubectl scale
	if code := c.awaitExit(c.pods[1]); code == 0 || !strings.Contains(c.logTail(c.pods[1]), "beyond replicaCount=1") {
		t.Fatalf("a pod of which pod 0 would not know exited with %d", code)
	}

	c.manifest = withBrokers(t, 3)
	c.start(1, 2)
	m := c.awaitMetadata(func(m kadm.Metadata) bool {
		w.awaitRecords(t, 10)
		replicas := map[int32]int{}
		for _, p := range m.Topics["orders"].Partitions {
			for _, id := range p.Replicas {
				replicas[id]++
			}
		}
		return replicas[1] == 2 && replicas[2] == 2 && replicas[3] == 2
	})

	for _, ordinal := range []int{2, 1} {
		c.exec(0, "weir", "brokers", "remove", strconv.Itoa(int(c.brokerOf(m, ordinal).NodeID)))
		w.awaitRecords(t, 200)
	}
	c.manifest = withBrokers(t, 1)
	for _, ordinal := range []int{2, 1} {
		c.stopPod(ordinal)
		c.deleteVolumes(ordinal)
	}
	w.awaitRecords(t, 200)
	written := w.stop(t)

	c.stopPod(0)
	c.start(0)
	c.awaitMetadata(func(now kadm.Metadata) bool { return now.Cluster == m.Cluster && len(now.Brokers) == 1 })
	c.checkRecords(ctx, t, written)
}

// TestEmptiedFirstPod deletes the volume of pod 0 in a cluster that began with only that pod.
func TestEmptiedFirstPod(t *testing.T) {
	c := newCluster(t, withBrokers(t, 1))
	c.start(0)
	c.manifest = withBrokers(t, 3)
	c.start(1, 2)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	first := c.awaitMetadata(hasBrokers(3))
	c.exec(0, "weir", "topics", "create", "orders", "--partitions=3", "--replicas=3")
	w := startWriter(ctx, c.newClient(t))
	w.awaitRecords(t, 200)
	written := w.stop(t)

	// The cluster is ready for the next loss when pod 0 is a voter again.
	checkCluster := func(when string) {
		t.Helper()
		t.Log(when)
		for ordinal := range 3 {
			c.awaitReady(ordinal)
		}
		m := c.awaitMetadata(hasBrokers(3))
		if id := c.brokerOf(m, 0).NodeID; m.Cluster != first.Cluster || id != 1 {
			t.Fatalf("pod 0 is broker %d of cluster %s, want 1 of %s", id, m.Cluster, first.Cluster)
		}
		c.checkRecords(ctx, t, written)
		await(t, func() error {
			out := c.exec(1, "weir", "kafka-metadata-quorum", "--bootstrap-server=localhost:9092", "describe", "--replication")
			if strings.Count(out, "Follower") != 2 {
				return fmt.Errorf("want three voters:\n%s", out)
			}
			return nil
		})
	}
	// A waiting pod logs a line every ten seconds.
	checkWaiting := func() {
		t.Helper()
		c.awaitLog(c.pods[0], `msg="waiting for`, 2)
		if _, err := os.Stat(filepath.Join(c.dir, c.pods[0].name, "data", "meta.properties")); !os.IsNotExist(err) {
			t.Fatalf("pod 0 has formatted its volume (%v)", err)
		}
	}
	emptyFirst := func() {
		c.stopPod(0)
		c.deleteVolumes(0)
	}
	checkCluster("after the growth")

	emptyFirst()
	c.startPod(0)
	checkCluster("the others are up")

	emptyFirst()
	c.names.failing.Store(true)
	c.startPod(0)
	checkWaiting()
	c.names.failing.Store(false)
	checkCluster("DNS failed")

	emptyFirst()
	c.stopPod(1)
	c.stopPod(2)
	c.startPod(0)
	checkWaiting()
	c.startPod(1)
	c.startPod(2)
	checkCluster("the others were down, and had no DNS records")

	// Pods 0, 3 and 4 are empty, and are the majority of five.
	emptyFirst()
	c.stopPod(1)
	c.stopPod(2)
	c.manifest = withBrokers(t, 5)
	for _, ordinal := range []int{3, 4, 0} {
		c.startPod(ordinal)
	}
	checkWaiting()
	c.start(1, 2)
	for _, ordinal := range []int{0, 3, 4} {
		c.awaitReady(ordinal)
	}
	c.awaitMetadata(func(m kadm.Metadata) bool { return m.Cluster == first.Cluster && len(m.Brokers) == 5 })
	c.checkRecords(ctx, t, written)
}
