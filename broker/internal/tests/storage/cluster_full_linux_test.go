package storage_test

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
	"weir/internal/testkit/testseed"
)

// mountSmall creates a directory with a disk of its own that is easy to fill.
func mountSmall(t testing.TB, dir string) {
	t.Helper()
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=16m"); err != nil {
		// Only root may mount, and a directory on the machine's own disk cannot be filled.
		t.Skipf("a tmpfs cannot be mounted: %v", err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
}

// fillDisk writes a file until the disk is full.
func fillDisk(t testing.TB, dir string) *os.File {
	t.Helper()
	filler, err := os.Create(filepath.Join(dir, "filler"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { filler.Close() })
	for chunk := make([]byte, 4096); err == nil; {
		_, err = filler.Write(chunk)
	}
	return filler
}

// When the disk of a broker is full, other brokers lead its partitions. It leads again when there
// is space.
func TestFullDiskHandsOver(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	disk := filepath.Join(dir, "2")
	mountSmall(t, disk)
	c, _ := testbed.StartClusterOf(t, 3, broker.ClusterConfig{Dir: dir, Set: []string{"leader.imbalance.check.interval.seconds=1"}})
	x := testbed.NewClusterClient(t, c)
	x.Create(t, "t", 2, 1, 3)
	if err := x.Produce(2, "t", "before"); err != nil {
		t.Fatal(err)
	}
	filler := fillDisk(t, disk)
	testbed.Eventually(t, "another leader takes records", func() bool {
		testbed.ProbeDisks(t, c.Broker(2))
		p, _ := x.Partition("t", 0)
		return x.Produce(p.Leader, "t", "while full") == nil && p.Leader != 2
	})
	if err := filler.Truncate(0); err != nil {
		t.Fatal(err)
	}
	testbed.Eventually(t, "it leads again", func() bool {
		testbed.ProbeDisks(t, c.Broker(2))
		p, _ := x.Partition("t", 0)
		return p.Leader == 2 && len(p.ISR) == 3 && x.Produce(2, "t", "after") == nil
	})
}

// If only one of several disks is full, other brokers lead the partitions on it. A partition
// without another replica waits until there is space.
func TestOneFullDiskHandsOver(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	disk := filepath.Join(dir, "disk")
	mountSmall(t, disk)
	c, _ := testbed.StartClusterOf(t, 3, broker.ClusterConfig{Dir: dir, Set: []string{"leader.imbalance.check.interval.seconds=1"}, SetOf: func(id int32) []string {
		if id != 2 {
			return nil
		}
		return []string{"log.dirs=" + filepath.Join(dir, "2") + "," + filepath.Join(disk, "more")}
	}})
	x := testbed.NewClusterClient(t, c)
	x.Create(t, "t", 2, 1, 3)
	x.Create(t, "alone", 2)
	if err := errors.Join(x.Produce(2, "t", "before"), x.Produce(2, "alone", "before")); err != nil {
		t.Fatal(err)
	}
	for _, topic := range []string{"t", "alone"} { // new logs may be in either directory
		move(t, x, 2, topic, filepath.Join(disk, "more"))
	}
	filler := fillDisk(t, disk)
	testbed.Eventually(t, "another leader takes records", func() bool {
		testbed.ProbeDisks(t, c.Broker(2))
		p, _ := x.Partition("t", 0)
		return x.Produce(p.Leader, "t", "while full") == nil && p.Leader != 2
	})
	if err := filler.Truncate(0); err != nil {
		t.Fatal(err)
	}
	testbed.Eventually(t, "it leads again", func() bool {
		testbed.ProbeDisks(t, c.Broker(2))
		p, _ := x.Partition("t", 0)
		return p.Leader == 2 && len(p.ISR) == 3 && errors.Join(x.Produce(2, "t", "after"), x.Produce(2, "alone", "after")) == nil
	})
}

// move moves the log of a topic's first partition to another log directory of a broker.
func move(t testing.TB, x *testbed.ClusterClient, id int32, topic, dir string) {
	t.Helper()
	q := kmsg.NewPtrAlterReplicaLogDirsRequest()
	q.SetVersion(2)
	q.Dirs = []kmsg.AlterReplicaLogDirsRequestDir{{Dir: dir, Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: topic, Partitions: []int32{0}}}}}
	r, err := x.Ask(id, q)
	if err != nil || r.(*kmsg.AlterReplicaLogDirsResponse).Topics[0].Partitions[0].ErrorCode != 0 {
		t.Fatalf("move %s to %s: %+v, %v", topic, dir, r, err)
	}
	testbed.Eventually(t, topic+" is in "+dir, func() bool {
		q := kmsg.NewPtrDescribeLogDirsRequest()
		q.SetVersion(4)
		r, err := x.Ask(id, q)
		if err != nil {
			return false
		}
		for _, d := range r.(*kmsg.DescribeLogDirsResponse).Dirs {
			for _, found := range d.Topics {
				if d.Dir == dir && found.Topic == topic && !found.Partitions[0].IsFuture {
					return true
				}
			}
		}
		return false
	})
}

// A node whose disk is full does not get new metadata. After a while it answers no client any more,
// and says why. It answers again when there is space.
func TestFullDiskHidesOldMetadata(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(testseed.Get(t), 0))
	dir := t.TempDir()
	disk := filepath.Join(dir, "3")
	mountSmall(t, disk)
	c, _ := testbed.StartClusterOf(t, 3, broker.ClusterConfig{Dir: dir, Set: []string{"broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=500"}})
	x := testbed.NewClusterClient(t, c)
	x.Create(t, "old", 1, 2)
	filler := fillDisk(t, disk)
	testbed.Eventually(t, "node 3 gets no new metadata", func() bool { // without a probe, only a failed write finds the disk full
		x.Create(t, "new-"+strconv.Itoa(random.IntN(1e9)), 1, 2)
		return c.Broker(3).CheckReady() != nil
	})
	x.Create(t, "last", 1, 2)
	testbed.Eventually(t, "node 3 closes connections", func() bool {
		_, err := x.Ask(3, kmsg.NewPtrMetadataRequest())
		return err != nil
	})
	if _, err := x.Ask(3, kmsg.NewPtrApiVersionsRequest()); err != nil {
		t.Errorf("ApiVersions: %v", err)
	}
	if err := filler.Truncate(0); err != nil {
		t.Fatal(err)
	}
	testbed.Eventually(t, "node 3 serves clients", func() bool {
		testbed.ProbeDisks(t, c.Broker(3))
		return x.Knows(3, "last") && c.Broker(3).CheckReady() == nil
	})
}
