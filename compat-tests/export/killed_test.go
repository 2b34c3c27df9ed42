package export

import (
	"context"
	"hash/crc32"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
)

// killedSettings are those of both brokers. Few partitions of coordinators let Kafka start sooner.
var killedSettings = slices.Concat(security, []string{
	"offsets.topic.num.partitions=5", "transaction.state.log.num.partitions=5",
})

// Weir has the same records as Kafka has after a kill. Kafka's files stay as they are, and Kafka
// starts on them again.
func TestKilledUnderLoad(t *testing.T) {
	c := compat.StartKafkaCluster(t, "4.4.0", compat.ClusterConfig{Brokers: 1, Settings: killedSettings})
	x := bed{t, c[0]}
	l := x.fillAndKill(c, 200e6)
	before := x.checksums(c)

	checkEarlyReads := x.readEarly()
	c = c.StartAsWeir(t)
	got := x.describeSettled()
	checkEarlyReads()
	x.checkLoad(l)
	x.checkGroupGoesOn()
	c[0].Stop(t)
	x.checkUnchanged(c, before)

	c = c.StartAsKafka(t, "4.4.0")
	x.fencePayers()
	want := x.describeSettled()
	t.Logf("%d lines describe the cluster", len(want))
	compare(t, got, want)
	c[0].Stop(t)

	// Kafka has written only markers, so Weir needs no choice.
	c.StartAsWeir(t)
	x.checkLoad(l)
}

// A cluster of three that was killed moves to Weir, loses a node and a disk, goes back to Kafka,
// and moves to Weir again.
func TestKilledClusterRoundTrip(t *testing.T) {
	c := compat.StartKafkaCluster(t, "4.4.0", compat.ClusterConfig{
		Brokers:  3,
		Settings: slices.Concat(killedSettings, []string{"default.replication.factor=3", "min.insync.replicas=2"}),
	})
	x := bed{t, c[0]}
	l := x.fillAndKill(c, 40e6)
	before := x.checksums(c)

	checkEarlyReads := x.readEarly()
	c = c.StartAsWeir(t)
	x.awaitInSync()
	inWeir := x.describeSettled()
	checkEarlyReads()
	x.checkLoad(l)
	x.checkGroupGoesOn()
	x.stopAll(c)
	x.checkUnchanged(c, before)

	// Kafka may choose shorter logs than Weir.
	again := c.CopyData(t).StartAsKafka(t, "4.4.0")
	x.fencePayers()
	inKafka := slices.DeleteFunc(withoutSuperseded(x.describeSettled()), func(line string) bool {
		return strings.HasPrefix(line, "group busy:")
	})
	t.Logf("%d lines describe the cluster of Weir, and %d that of Kafka", len(inWeir), len(inKafka))
	x.checkAmong("lines of Kafka", inKafka, inWeir)
	x.killAll(again)

	c = c.StartAsWeir(t)
	x.awaitInSync()
	want := withoutSuperseded(x.describe())
	c[2].Kill(t)
	x.check(os.RemoveAll(c[2].DataDir()))
	x.awaitLeadersOtherThan(3)
	compare(t, withoutSuperseded(x.describe()), want)
	c[2].Restart(t)
	x.awaitInSync()
	c[1].Kill(t)
	x.awaitLeadersOtherThan(2)
	compare(t, withoutSuperseded(x.describe()), want)
	c[1].Restart(t)

	for _, move := range []func() compat.Cluster{
		func() compat.Cluster { return c.Export(t).StartAsKafka(t, "4.4.0") },
		func() compat.Cluster { return c.StartAsWeir(t) },
	} {
		x.awaitInSync()
		x.check(x.connect().ProduceSync(x.limit(), &kgo.Record{Topic: "plain", Value: []byte("one more")}).FirstErr())
		want = withoutSuperseded(x.describe())
		x.stopAll(c)
		c = move()
		x.awaitInSync()
		compare(t, withoutSuperseded(x.describe()), want)
	}
}

var compactedRecord = regexp.MustCompile(`^(compacted-\d)@(\d+) at \d+: (\w*)=`)

// withoutSuperseded removes the lines of records in the compacted topic that have a later one with
// the same key. Each replica of Kafka has compacted at its own time.
func withoutSuperseded(lines []string) []string {
	last := map[[2]string]string{} // offsets by partition and key, with leading zeros
	for _, line := range lines {
		if m := compactedRecord.FindStringSubmatch(line); m != nil {
			key := [2]string{m[1], m[3]}
			last[key] = max(last[key], m[2])
		}
	}
	return slices.DeleteFunc(lines, func(line string) bool {
		m := compactedRecord.FindStringSubmatch(line)
		return m != nil && m[2] < last[[2]string{m[1], m[3]}]
	})
}

// fillAndKill gives a cluster all kinds of data, and kills it under load.
func (x bed) fillAndKill(c compat.Cluster, bytes int) *load {
	x.Helper()
	x.createTopics()
	x.secure()
	x.produce(0)
	x.awaitCompaction()
	x.commitOffsets()
	x.leaveOpen()
	return x.killUnderLoad(bytes, func() { x.killAll(c) })
}

func (x bed) killAll(c compat.Cluster) {
	for _, b := range c {
		b.Kill(x)
	}
}

// stopAll stops one node after the other. Kafka's last node would wait for a controller, so it is
// killed.
func (x bed) stopAll(c compat.Cluster) {
	for i, b := range c {
		if b.IsKafka() && i == len(c)-1 {
			b.Kill(x)
			continue
		}
		b.Stop(x)
	}
}

// await polls until a condition holds.
func (x bed) await(what string, holds func(*kadm.Client) bool) {
	x.Helper()
	a := kadm.NewClient(x.connect())
	for ctx := x.limit(); !holds(a); time.Sleep(200 * time.Millisecond) { // clients can only poll
		if ctx.Err() != nil {
			x.Fatalf("waited in vain for %s", what)
		}
	}
}

// awaitPartitions waits until a condition holds for all partitions.
func (x bed) awaitPartitions(what string, holds func(kadm.PartitionDetail) bool) {
	x.Helper()
	x.await(what, func(a *kadm.Client) bool {
		topics, err := a.ListTopicsWithInternal(x.limit())
		all := err == nil && len(topics) > 0
		topics.EachPartition(func(p kadm.PartitionDetail) { all = all && p.Leader >= 0 && holds(p) })
		return all
	})
}

func (x bed) awaitInSync() {
	x.Helper()
	x.awaitPartitions("replicas in sync", func(p kadm.PartitionDetail) bool { return len(p.ISR) == len(p.Replicas) })
}

func (x bed) awaitLeadersOtherThan(node int32) {
	x.Helper()
	x.awaitPartitions("new leaders", func(p kadm.PartitionDetail) bool { return !slices.Contains(p.ISR, node) })
}

var transactionValue = regexp.MustCompile(`=((commit|abort) payer-\d \d+) `)

// checkLoad checks that everything is there that was acknowledged, and that transactions are whole.
func (x bed) checkLoad(l *load) {
	x.Helper()
	lines := x.records(kgo.ReadCommitted(), "plain", "compacted", "transactions")
	counts := map[string]int{}
	for i, line := range lines {
		lines[i] = withoutEpoch(line)
		if m := transactionValue.FindStringSubmatch(line); m != nil {
			counts[m[1]]++
		}
	}
	x.checkAmong("acknowledged records", l.acknowledged, lines)
	for text, n := range counts {
		if n != 3 || strings.HasPrefix(text, "abort") {
			x.Errorf("consumers with read_committed get %d records of %q", n, text)
		}
	}
	offsets, err := kadm.NewClient(x.connect()).FetchOffsets(x.limit(), "busy")
	x.check(err)
	if o, _ := offsets.Lookup("plain", 0); o.At < l.offset {
		x.Errorf("the group has the offset %d, and had committed %d", o.At, l.offset)
	}
}

// readEarly starts a read_committed consumer that is waiting when the brokers start. check ends it, and must be called once
// all transactions have ended. The consumer must have got only records that were committed in the end.
func (x bed) readEarly() (check func()) {
	const retry = 10 * time.Millisecond
	c := x.connect(kgo.ConsumeTopics("transactions"), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.MetadataMinAge(retry),
		kgo.RetryBackoffFn(func(int) time.Duration { return retry }))
	ctx, stop := context.WithCancel(x.Context())
	var lines []string
	var reading sync.WaitGroup
	reading.Go(func() {
		for ctx.Err() == nil {
			c.PollFetches(ctx).EachRecord(func(r *kgo.Record) { lines = append(lines, describeRecord(r)) })
		}
	})
	return func() {
		x.Helper()
		stop()
		reading.Wait()
		c.Close()
		x.checkAmong("records that were read at the start", lines, x.records(kgo.ReadCommitted(), "transactions"))
	}
}

// checkAmong checks that all has each of some lines, at least as often.
func (x bed) checkAmong(what string, some, all []string) {
	x.Helper()
	counts := map[string]int{}
	for _, line := range all {
		counts[line]++
	}
	var missing []string
	for _, line := range some {
		if counts[line]--; counts[line] < 0 {
			missing = append(missing, line)
		}
	}
	if len(missing) > 0 {
		x.Errorf("%d of %d %s are missing:\n%s", len(missing), len(some), what,
			strings.Join(missing[:min(5, len(missing))], "\n"))
	}
}

// checkGroupGoesOn checks that a new member begins where its group has stopped in Kafka.
func (x bed) checkGroupGoesOn() {
	x.Helper()
	// Without truncation checks, the epoch that commitOffsets has made up does not matter.
	c := x.connect(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("plain"), kgo.DisableAutoCommit(),
		kgo.AdjustFetchOffsetsFn(withoutEpochs))
	defer c.Close()
	fetches := c.PollRecords(x.limit(), 1)
	x.check(fetches.Err())
	if r := fetches.Records()[0]; r.Offset != int64(100+r.Partition) {
		x.Errorf("the group goes on at offset %d of partition %d", r.Offset, r.Partition)
	}
}

// offsetsByTopic are the offsets at which a consumer begins.
type offsetsByTopic = map[string]map[int32]kgo.Offset

func withoutEpochs(_ context.Context, all offsetsByTopic) (offsetsByTopic, error) {
	for _, partitions := range all {
		for n, o := range partitions {
			partitions[n] = o.WithEpoch(-1)
		}
	}
	return all, nil
}

// checksums returns the checksums of Kafka's files.
func (x bed) checksums(c compat.Cluster) map[string]uint32 {
	x.Helper()
	sums := map[string]uint32{}
	for _, b := range c {
		x.check(filepath.WalkDir(b.DataDir(), func(path string, e fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case e.Name() == "__cluster_metadata-9":
				return fs.SkipDir
			case e.IsDir():
				return nil
			}
			f, err := os.Open(path)
			if err != nil {
				return err
			}
			defer f.Close()
			sum := crc32.NewIEEE()
			_, err = io.Copy(sum, f)
			sums[path] = sum.Sum32()
			return err
		}))
	}
	return sums
}

func (x bed) checkUnchanged(c compat.Cluster, before map[string]uint32) {
	x.Helper()
	if !maps.Equal(x.checksums(c), before) {
		x.Error("the files of Kafka have changed")
	}
	x.Logf("compared %d files of Kafka", len(before))
}
