package storage_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
	"weir/protocol"
	"weir/wal/vfs"
)

// sickDisk is a file system on which the paths with a part in their name hang or are full.
type sickDisk struct {
	vfs.FS
	hang    atomic.Pointer[hang]
	full    atomic.Pointer[string]
	blocked atomic.Int32 // operations that wait now
}

type hang struct {
	part      string
	onlySyncs bool
	over      chan struct{}
}

// freeze makes operations wait until thaw is called, or the test ends.
func (d *sickDisk) freeze(t *testing.T, part string, onlySyncs bool) (thaw func()) {
	h := &hang{part, onlySyncs, make(chan struct{})}
	d.hang.Store(h)
	thaw = sync.OnceFunc(func() { d.hang.Store(nil); close(h.over) })
	t.Cleanup(thaw)
	return thaw
}

func (d *sickDisk) wait(path string, isSync bool) {
	if h := d.hang.Load(); h != nil && strings.Contains(path, h.part) && (isSync || !h.onlySyncs) {
		d.blocked.Add(1)
		<-h.over
		d.blocked.Add(-1)
	}
}

func (d *sickDisk) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if flag&(os.O_WRONLY|os.O_RDWR) != 0 {
		d.wait(name, false)
	}
	f, err := d.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return sickFile{f, d, name}, nil
}

func (d *sickDisk) MkdirAll(name string, perm fs.FileMode) error {
	d.wait(name, false)
	return d.FS.MkdirAll(name, perm)
}

func (d *sickDisk) Rename(from, to string) error {
	d.wait(from, false)
	return d.FS.Rename(from, to)
}

func (d *sickDisk) Statfs(name string) (vfs.Space, error) {
	if part := d.full.Load(); part != nil && strings.Contains(name, *part) {
		return vfs.Space{Total: 1 << 30, Usable: 1 << 20}, nil
	}
	return d.FS.Statfs(name)
}

type sickFile struct {
	vfs.File
	disk *sickDisk
	name string
}

func (f sickFile) Sync() error {
	f.disk.wait(f.name, true)
	return f.File.Sync()
}

// sickCluster has three brokers with the log directories a and b each. Broker 1 is the controller.
type sickCluster struct {
	*testbed.ClusterClient
	t    *testing.T
	dir  string
	disk *sickDisk
}

func startSickCluster(t *testing.T, set ...string) *sickCluster {
	s := &sickCluster{t: t, dir: t.TempDir(), disk: &sickDisk{FS: vfs.Unsynced}}
	c, _ := testbed.StartClusterOf(t, 3, broker.ClusterConfig{
		Config: broker.Config{FS: s.disk}, Dir: s.dir,
		Set: append([]string{"replica.lag.time.max.ms=3600000"}, set...),
		SetOf: func(id int32) []string {
			return []string{"log.dirs=" + s.path(id, "a") + "," + s.path(id, "b")}
		},
	})
	s.ClusterClient = testbed.NewClusterClient(t, c)
	return s
}

func (s *sickCluster) path(id int32, name string) string {
	return filepath.Join(s.dir, fmt.Sprint(id), name)
}

// reach waits until a broker that is not sick has this state of a topic.
func (s *sickCluster) reach(topic string, leader int32, isr ...int32) {
	s.t.Helper()
	testbed.Eventually(s.t, fmt.Sprintf("%s has the leader %d and the ISR %v", topic, leader, isr), func() bool {
		p, _ := s.Partition(topic, 0)
		return p.Leader == leader && testbed.SameSet(p.ISR, isr)
	})
}

func (s *sickCluster) mustProduce(leader int32, topic, value string) {
	s.t.Helper()
	testbed.Eventually(s.t, topic+" takes a record", func() bool { return s.Produce(leader, topic, value) == nil })
}

// awaitReady probes the disks of a broker, none of which is frozen, until its readiness has a text.
func (s *sickCluster) awaitReady(id int32, problem string) {
	s.t.Helper()
	testbed.Eventually(s.t, "the readiness is "+problem, func() bool {
		testbed.ProbeDisks(s.t, s.Cluster.Broker(id))
		return strings.Contains(fmt.Sprint(s.Cluster.Broker(id).CheckReady()), problem)
	})
}

// awaitHung waits until an operation is blocked, and lets time pass until a frozen directory is hung.
func (s *sickCluster) awaitHung(id int32, name string) {
	s.t.Helper()
	testbed.Eventually(s.t, "an operation waits for the disk", func() bool { return s.disk.blocked.Load() > 0 })
	testbed.HangDisk(s.t, s.Cluster.Broker(id), s.path(id, name))
	if err := s.Cluster.Broker(id).CheckReady(); !strings.Contains(fmt.Sprint(err), "is hung") {
		s.t.Fatalf("the readiness of a broker with a hung disk is %v", err)
	}
}

// A write that holds the lock of a partition hangs in one directory of the active controller.
func TestHungDirectoryStepsBack(t *testing.T) {
	t.Parallel()
	s := startSickCluster(t)
	for _, topic := range []string{"healthy", "stuck", "other", "deleted"} { // in a, b, a, b
		s.Create(t, topic, 1, 2, 3)
	}
	s.mustProduce(1, "healthy", "before")
	s.mustProduce(1, "deleted", "before")
	testbed.Lead(t, s.Cluster, 1)
	thaw := s.disk.freeze(t, s.path(1, "b"), false)
	stuck := make(chan error, 1)
	go func() { stuck <- testbed.NewClusterClient(t, s.Cluster).Produce(1, "stuck", "never acknowledged") }()

	s.awaitHung(1, "b")
	if err := <-stuck; err == nil {
		t.Error("a write to the hung disk was acknowledged")
	}
	s.reach("stuck", 2, 2, 3)
	s.mustProduce(2, "stuck", "during")
	testbed.Eventually(t, "the old leader rejects writes", func() bool {
		return errors.Is(s.Produce(1, "stuck", "rejected"), protocol.NotLeaderOrFollower)
	})
	testbed.Eventually(t, "another node is the controller", func() bool { return testbed.LeaderOf(t, s.Cluster.Broker(2)) > 1 })
	// The other directory stays in service, and gets metadata changes and new partitions.
	s.deleteTopic("deleted")
	s.Create(t, "new", 1, 2, 3)
	for _, topic := range []string{"healthy", "new"} {
		s.mustProduce(1, topic, "during")
		s.reach(topic, 1, 1, 2, 3)
	}

	thaw()
	s.awaitReady(1, "<nil>")
	s.reach("stuck", 2, 1, 2, 3)
	_, id := s.Partition("stuck", 0)
	testbed.Eventually(t, "the old leader has the records of the new one", func() bool {
		values, _ := s.Read(t, 1, "stuck", id)
		return slices.Equal(values, []string{"during"})
	})
	testbed.Eventually(t, "the log of the deleted topic is gone", func() bool {
		logs, _ := filepath.Glob(filepath.Join(s.path(1, "b"), "deleted-0.*"))
		return len(logs) == 0
	})
}

func (s *sickCluster) deleteTopic(name string) {
	s.t.Helper()
	q := kmsg.NewPtrDeleteTopicsRequest()
	q.Version, q.TimeoutMillis, q.TopicNames = 5, 30_000, []string{name}
	testbed.Eventually(s.t, name+" is deleted", func() bool {
		_, err := s.Ask(2, q)
		return err == nil && !s.Knows(2, name)
	})
}

func TestHungSyncFailsWaitingRequests(t *testing.T) {
	t.Parallel()
	s := startSickCluster(t, "log.flush.interval.messages=1")
	s.Create(t, "t", 2, 3, 1)
	s.mustProduce(2, "t", "before")
	s.disk.freeze(t, s.path(2, ""), true)
	waiting := make(chan error, 1)
	go func() { waiting <- testbed.NewClusterClient(t, s.Cluster).Produce(2, "t", "waits") }()
	s.awaitHung(2, "a")
	if err := <-waiting; !errors.Is(err, protocol.NotLeaderOrFollower) {
		t.Errorf("the waiting request got %v", err)
	}
	s.reach("t", 3, 1, 3)
	s.mustProduce(3, "t", "during")
}

func TestFullDiskStepsBack(t *testing.T) {
	t.Parallel()
	s := startSickCluster(t)
	s.Create(t, "led", 2, 3, 1)
	s.Create(t, "followed", 3, 2, 1)
	s.Create(t, "alone", 2)
	s.mustProduce(3, "followed", "before")
	full := s.path(2, "")
	s.disk.full.Store(&full)
	s.awaitReady(2, "is full")
	s.reach("led", 3, 1, 3)
	s.reach("followed", 3, 1, 3)
	s.reach("alone", 2, 2)
	s.mustProduce(3, "followed", "during")
	s.disk.full.Store(nil)
	s.awaitReady(2, "<nil>")
	s.reach("led", 3, 1, 2, 3)
	s.reach("followed", 3, 1, 2, 3)
}

// Whatever the timeout, only the test lets time pass for a disk.
func TestDisksAreProbedOnlyByTheTest(t *testing.T) {
	t.Parallel()
	s := startSickCluster(t, "disk.hang.timeout.ms=100")
	s.Create(t, "t", 1, 2, 3)
	probed := func() []string {
		files, _ := filepath.Glob(filepath.Join(s.dir, "*", "*", ".weir_probe")) // the pattern is valid
		return files
	}
	s.mustProduce(1, "t", "value")
	testbed.ProbeDisks(t, s.Cluster.Broker(2))
	if got, want := probed(), []string{s.path(2, "a/.weir_probe"), s.path(2, "b/.weir_probe")}; !slices.Equal(got, want) {
		t.Errorf("the probes have written %v, want %v", got, want)
	}
}

func TestSlowSyncOnFollowerDelaysNoOtherTopic(t *testing.T) {
	t.Parallel()
	s := startSickCluster(t, "log.flush.interval.messages=1")
	for _, topic := range []string{"slow", "between", "other"} { // the first and last share a fetcher
		s.Create(t, topic, 1, 2, 3)
		s.mustProduce(1, topic, "before")
	}
	thaw := s.disk.freeze(t, filepath.Join(s.path(2, "a"), "slow-0"), true)
	slow := make(chan error, 1)
	go func() { slow <- testbed.NewClusterClient(t, s.Cluster).Produce(1, "slow", "waits") }()
	testbed.Eventually(t, "the follower syncs", func() bool { return s.disk.blocked.Load() > 0 })
	if err := s.Produce(1, "other", "passes"); err != nil {
		t.Errorf("another topic: %v", err)
	}
	select {
	case err := <-slow:
		t.Fatalf("the request ended before the follower's sync: %v", err)
	default:
	}
	thaw()
	if err := <-slow; err != nil {
		t.Error(err)
	}
}
