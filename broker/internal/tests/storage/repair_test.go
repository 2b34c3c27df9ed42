package storage_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
	"weir/internal/report/scrub"
	"weir/internal/testkit/testdamage"
	"weir/internal/testkit/testwait"
	"weir/wal"
	"weir/wal/vfs"
)

// repairBed is a cluster of three brokers with a topic t on all of them.
type repairBed struct {
	*testing.T
	c    *broker.Cluster
	x    *testbed.ClusterClient
	log  *testbed.Lines
	dir  string
	disk *pausableDisk
}

// pausableDisk creates no files while pause is locked.
type pausableDisk struct {
	vfs.FS
	pause sync.RWMutex
}

func (d *pausableDisk) Create(name string) (vfs.File, error) {
	d.pause.RLock()
	defer d.pause.RUnlock()
	return d.FS.Create(name)
}

func newRepairBed(t *testing.T, set ...string) *repairBed {
	b := &repairBed{T: t, dir: t.TempDir(), disk: &pausableDisk{FS: vfs.Unsynced}}
	set = append(set, "replica.fetch.wait.max.ms=20", "replica.fetch.backoff.ms=20", "fsync.enable=false")
	b.c, b.log = testbed.StartClusterOf(t, 3, broker.ClusterConfig{Config: broker.Config{FS: b.disk}, Dir: b.dir, Set: set})
	b.x = testbed.NewClusterClient(t, b.c)
	b.x.Create(t, "t", 1, 2, 3)
	return b
}

func (b *repairBed) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (b *repairBed) dirOf(id int32) string { return filepath.Join(b.dir, fmt.Sprint(id)) }

func (b *repairBed) restart(id int32) {
	b.Helper()
	b.must(b.c.Restart(testwait.Context(b), id))
	delete(b.x.Conns, id)
}

func numbered(n int) string { return fmt.Sprintf("value %03d", n) }

func (b *repairBed) produce(n int) (values []string) {
	for i := range n {
		values = append(values, numbered(i))
		testbed.Eventually(b, "a record is acknowledged", func() bool {
			p, _ := b.x.Partition("t", 0)
			return p.Leader > 0 && b.x.Produce(p.Leader, "t", numbered(i)) == nil
		})
	}
	return values
}

func (b *repairBed) scrub(id int32) (report *scrub.Report) {
	b.Helper()
	testbed.Eventually(b, "the scrub is done", func() bool {
		q := scrub.NewRequest(report == nil)
		q.Version = 4
		var err error
		report, err = scrub.ParseResponse(testbed.AskBroker[*kmsg.DescribeLogDirsResponse](b, b.c.Broker(id), q))
		b.must(err)
		return report.Done
	})
	return report
}

func (b *repairBed) countLogged(text string) int {
	return strings.Count(b.log.String(), text)
}

func (b *repairBed) awaitHealthy() {
	b.Helper()
	testbed.Eventually(b, "three intact replicas are in sync", func() bool {
		p, _ := b.x.Partition("t", 0)
		return len(p.ISR) == 3 && !slices.ContainsFunc(p.ISR, func(id int32) bool {
			return testbed.Scrape(b.T, b.c.Broker(id))["weir_damaged_replicas"] > 0
		})
	})
}

// checkFiles stops the cluster, and checks that no file has damage.
func (b *repairBed) checkFiles() {
	b.Helper()
	b.must(b.c.Close())
	for id := int32(1); id <= 3; id++ {
		checked, err := wal.Check(b.dirOf(id), func(int64, int64) {})
		b.must(err)
		for _, l := range checked.Logs {
			if l.Damage != nil || l.Err != nil {
				b.Errorf("broker %d, %s: %+v, %v", id, l.Name, l.Damage, l.Err)
			}
		}
	}
}

// All replicas are damaged in overlapping ranges of their tail, and each batch is intact on one. The
// background scrub finds that.
func TestReplicasRepairEachOther(t *testing.T) {
	t.Parallel()
	b := newRepairBed(t, "log.scrub.interval.ms=100", "log.scrub.bytes.per.second=1000000000",
		"replica.high.watermark.checkpoint.interval.ms=50")
	want := b.produce(12)
	func() {
		// A repair replaces the segment's file, and would drop damage that is done to the old one meanwhile.
		b.disk.pause.Lock()
		defer b.disk.pause.Unlock()
		for id, damaged := range map[int32][]int{1: {2, 3, 4, 5, 11}, 2: {4, 5, 6, 7, 11}, 3: {0, 2, 3, 6, 7}} {
			for _, n := range damaged {
				testdamage.Value(t, b.dirOf(id), numbered(n))
			}
		}
	}()
	_, topic := b.x.Partition("t", 0)
	for id := int32(1); id <= 3; id++ {
		testbed.Eventually(t, "the replica is repaired", func() bool {
			m := testbed.Scrape(t, b.c.Broker(id))
			return m["weir_repaired_bytes_total"] >= 5*77 && m["weir_damaged_replicas"] == 0 &&
				m["weir_scrubbed_bytes_total"] > 0
		})
	}
	b.awaitHealthy()
	for id := int32(1); id <= 3; id++ {
		if got, _ := b.x.Read(t, id, "t", topic); !slices.Equal(got, want) {
			t.Errorf("broker %d has %v", id, got)
		}
	}
	b.checkFiles()
}

// The leader does not check CRCs when it serves a Fetch, so the follower has to tell it.
func TestFollowerContinuesAfterRepairOfLeader(t *testing.T) {
	t.Parallel()
	b := newRepairBed(t, "log.scrub.interval.ms=0")
	b.must(b.c.Stop(3))
	b.produce(5)
	testdamage.Value(t, b.dirOf(1), numbered(2))
	b.restart(3)
	testbed.Eventually(t, "the leader is repaired", func() bool {
		// Broker 3 has the record only if the leader has stepped back first, so that it came from broker 2.
		p, _ := b.x.Partition("t", 0)
		return b.countLogged("repaired a damaged segment") == 1 &&
			(b.countLogged(`source="broker 2"`) == 1 || p.LeaderEpoch > 0 && b.countLogged(`source="broker 3"`) == 1)
	})
	b.awaitHealthy()
	b.checkFiles()
}

// Damage that no running replica can repair is logged once, and repaired when another one returns.
func TestRepairWaitsForIntactReplica(t *testing.T) {
	t.Parallel()
	b := newRepairBed(t, "log.scrub.interval.ms=0")
	b.produce(5)
	b.must(b.c.Stop(3))
	for _, id := range []int32{1, 2} {
		testdamage.Value(t, b.dirOf(id), numbered(2))
	}
	for range 2 {
		if r := b.scrub(1); len(r.Damaged) != 1 || r.Damaged[0].From != 2 || r.Damaged[0].To != 3 ||
			!strings.Contains(r.Damaged[0].Obstacle, "broker 2: it has no intact copy") {
			t.Fatalf("got the report %+v", r)
		}
	}
	if n := b.countLogged("damage cannot be repaired yet"); n < 1 || n > 2 {
		t.Errorf("two replicas have logged their damage %d times", n)
	}
	b.restart(3)
	b.awaitHealthy()
	b.checkFiles()
}

// All replicas of the topic and of the coordinator's log load with damage, within a transaction that
// was aborted. So their state has holes until they are repaired.
func TestRepairRestoresState(t *testing.T) {
	t.Parallel()
	b := newRepairBed(t, "log.scrub.interval.ms=0", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1")
	ctx := testwait.Context(t)
	producer, err := kgo.NewClient(kgo.SeedBrokers(b.c.Addrs()...), kgo.TransactionalID("p"), kgo.DefaultProduceTopic("t"),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }))
	b.must(err)
	defer producer.Close()
	for i, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		b.must(producer.BeginTransaction())
		for n := range 4 {
			b.must(producer.ProduceSync(ctx, kgo.StringRecord(numbered(4*i+n))).FirstErr())
		}
		b.must(producer.EndTransaction(ctx, end))
	}
	for n := range 3 {
		testbed.Eventually(t, "an offset is committed", func() bool {
			group := fmt.Sprint("group ", n)
			id := b.x.Coordinator(1, group)
			return id > 0 && b.x.Commit(id, group, 7) == nil
		})
	}
	for id := int32(1); id <= 3; id++ {
		b.must(b.c.Stop(id))
		testdamage.Header(t, b.dirOf(id), numbered(int(id)))
		logs, _ := filepath.Glob(b.dirOf(id) + "/__consumer_offsets-0.*")
		testdamage.Value(t, logs[0], fmt.Sprint("group ", id-1))
	}
	started := make(chan error)
	for id := int32(1); id <= 3; id++ {
		delete(b.x.Conns, id)
		go func() { started <- b.c.Restart(ctx, id) }()
	}
	for range 3 {
		b.must(<-started)
	}
	b.awaitHealthy()
	for n := range 3 {
		testbed.Eventually(t, "the coordinator has the offset", func() bool {
			group := fmt.Sprint("group ", n)
			id := b.x.Coordinator(1, group)
			return id > 0 && b.x.Committed(id, group) == 7
		})
	}
	consumer, err := kgo.NewClient(kgo.SeedBrokers(b.c.Addrs()...), kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	b.must(err)
	defer consumer.Close()
	for n := 4; n < 8; {
		fetches := consumer.PollFetches(ctx)
		b.must(fetches.Err())
		for _, r := range fetches.Records() {
			if string(r.Value) != numbered(n) {
				t.Fatalf("got %q, want %q", r.Value, numbered(n))
			}
			n++
		}
	}
}

// A repair that hangs stops neither those in other directories nor the scrub.
func TestRepairOnHungDisk(t *testing.T) {
	t.Parallel()
	s := startSickCluster(t, "log.scrub.interval.ms=0")
	b := &repairBed{T: t, c: s.Cluster, x: s.ClusterClient}
	for _, topic := range []string{"healthy", "stuck"} { // in a and b
		s.Create(t, topic, 1, 2, 3)
		s.mustProduce(1, topic, "value of "+topic)
	}
	testdamage.Value(t, s.path(3, "b"), "value of stuck")
	thawRepair := s.disk.freeze(t, ".clean.tmp", false)
	q := scrub.NewRequest(true)
	q.Version = 4
	testbed.AskBroker[*kmsg.DescribeLogDirsResponse](t, s.Cluster.Broker(3), q)
	testbed.Eventually(t, "the repair waits for the disk", func() bool { return s.disk.blocked.Load() > 0 })
	thaw := s.disk.freeze(t, s.path(3, "b"), false)
	s.awaitHung(3, "b")
	testdamage.Value(t, s.path(3, "a"), "value of healthy")
	testbed.Eventually(t, "the scrub repairs one directory, and reports the other", func() bool {
		r := b.scrub(3)
		return len(r.Repaired) == 1 && len(r.Errors) > 0
	})

	thaw()
	thawRepair()
	s.awaitReady(3, "<nil>")
	testbed.Eventually(t, "no damage remains", func() bool { return testbed.Scrape(t, s.Cluster.Broker(3))["weir_damaged_replicas"] == 0 })
	s.reach("stuck", 1, 1, 2, 3)
}

// The segment is missing on all replicas, and has been uploaded.
func TestRepairFromTieredStorage(t *testing.T) {
	t.Parallel()
	b := newRepairBed(t, append(startBucket(t, map[string]string{}).settings(), "log.scrub.interval.ms=0")...)
	createTiered(t, b.x, "tiered", 1, 2, 3)
	q := kmsg.NewPtrIncrementalAlterConfigsRequest()
	q.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "tiered"}}
	for _, name := range []string{"local.retention.ms", "local.retention.bytes"} {
		q.Resources[0].Configs = append(q.Resources[0].Configs,
			kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Op: kmsg.IncrementalAlterConfigOpDelete})
	}
	testbed.AskBroker[*kmsg.IncrementalAlterConfigsResponse](t, b.c.Broker(1), q)
	testbed.Eventually(t, "a segment is uploaded", func() bool {
		_ = b.x.Produce(1, "tiered", strings.Repeat("x", 600<<10)) // it fails until the broker leads
		return testbed.Scrape(t, b.c.Broker(1))["kafka_server_brokertopicmetrics_remotelogmetadatacount"] > 0
	})
	for id := int32(1); id <= 3; id++ {
		segments, _ := filepath.Glob(b.dirOf(id) + "/tiered-0.*/wal/*")
		b.must(os.Truncate(segments[0], 10))
	}
	if r := b.scrub(2); len(r.Repaired) == 0 || r.Repaired[0].Source != "tiered storage" {
		t.Fatalf("got the report %+v", r)
	}
	for id := int32(1); id <= 3; id++ {
		if r := b.scrub(id); len(r.Damaged) > 0 {
			t.Errorf("broker %d reports %+v", id, r)
		}
	}
	b.checkFiles()
}
