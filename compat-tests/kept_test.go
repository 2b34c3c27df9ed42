package compat

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// writeKept makes the tests of kept data write this data instead of comparing with it.
var writeKept = flag.String("keep", "", "write the kept data of this commit with the binary in WEIR_BIN")

// keptFile returns the name of a file about one of ReleasedCommits. COMMIT.tar.gz is the data
// directory of a broker, COMMIT.txt is what clients saw in it, and COMMIT-proxy.yaml is a proxy
// file. The test wrote the first two with the binary of that commit:
//
//	WEIR_BIN=path/to/that/weir go test . -run TestKeptData -keep COMMIT
func keptFile(commit, end string) string { return filepath.Join("testdata", commit+end) }

// keptSettings prevent a broker from removing data because of its age.
var keptSettings = []string{
	"offsets.retention.minutes=2147483647", "transactional.id.expiration.ms=2147483647", "producer.id.expiration.ms=2147483647",
	"transaction.abort.timed.out.transaction.cleanup.interval.ms=100", "group.initial.rebalance.delay.ms=0",
}

// The broker reads all data that brokers of earlier commits wrote: topics and their settings, a
// compacted topic, consumer groups and their offsets, transactions, quotas and a snapshot of the
// metadata. Proxy files of these commits still work.
func TestKeptData(t *testing.T) {
	if os.Getenv(envExternal) != "" || os.Getenv(envKafka) != "" || os.Getenv(envProxy) != "" {
		t.Skip("the data belongs to Weir only")
	}
	for _, commit := range ReleasedCommits {
		if *writeKept == "" || *writeKept == commit {
			t.Run(commit, func(t *testing.T) { checkKept(t, commit) })
		}
	}
}

func checkKept(t *testing.T, commit string) {
	if *writeKept != "" {
		makeKeptData(t, commit)
	}
	dir := t.TempDir()
	unpack(t, keptFile(commit, ".tar.gz"), dir)
	b, err := launch(dir, "", keptSettings)
	if err != nil {
		t.Fatal(err)
	}
	b.stopAtEndOf(t)
	text := compareKept(t, describe(t, b.Addr), commit, ".txt")

	file, err := os.ReadFile(keptFile(commit, "-proxy.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	here := filepath.Join(dir, "proxy.yaml")
	file = []byte(strings.NewReplacer("UPSTREAM", b.Addr, "FOLDER", dir).Replace(string(file)))
	if err := os.WriteFile(here, file, 0o600); err != nil {
		t.Fatal(err)
	}
	for name, addr := range StartProxy(t, "--config", here) {
		if name == keptDecrypted {
			checkDecrypted(t, addr)
			continue
		}
		sameText(t, "the proxy's cluster "+name, describe(t, addr), text)
	}

	// A second start finds the same data.
	b.Stop(t)
	b.Restart(t)
	sameText(t, "the broker after a restart", describe(t, b.Addr), text)
	if keptMore(commit) {
		checkMore(t, commit, dir, b)
	}
}

// compareKept compares what clients see with a file, and returns the text of the file.
func compareKept(t *testing.T, got, commit, end string) string {
	t.Helper()
	if *writeKept != "" {
		if err := os.WriteFile(keptFile(commit, end), []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(keptFile(commit, end))
	if err != nil {
		t.Fatal(err)
	}
	sameText(t, commit+end, got, string(want))
	return string(want)
}

func sameText(t *testing.T, who, got, want string) {
	t.Helper()
	if got == want {
		return
	}
	has, wants := strings.Split(got, "\n"), strings.Split(want, "\n")
	for _, line := range wants {
		if !slices.Contains(has, line) {
			t.Errorf("%s: missing line: %s", who, line)
		}
	}
	for _, line := range has {
		if !slices.Contains(wants, line) {
			t.Errorf("%s: new line: %s", who, line)
		}
	}
	if !t.Failed() {
		t.Errorf("%s: the lines have another order", who)
	}
}

// describe returns a description of everything in a cluster that clients see and that must persist.
func describe(t *testing.T, addr string) string {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	d := &description{ctx: ctx, t: t, addr: addr, admin: kadm.NewClient(client)}
	d.awaitTransactions()
	d.awaitMembers()
	d.topics()
	d.groups()
	d.others()
	return d.text.String()
}

type description struct {
	ctx   context.Context
	t     *testing.T
	addr  string
	admin *kadm.Client
	text  strings.Builder
}

func (d *description) line(format string, args ...any) { fmt.Fprintf(&d.text, format+"\n", args...) }

func (d *description) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

// awaitTransactions waits until the open transaction has timed out.
func (d *description) awaitTransactions() {
	for {
		open, err := d.admin.ListTransactions(d.ctx, nil, []string{"Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence"})
		d.must(err)
		if len(open) == 0 {
			return
		}
		select {
		case <-time.After(20 * time.Millisecond): // clients can only poll
		case <-d.ctx.Done():
			d.t.Fatalf("transactions are still open after a minute: %v", open)
		}
	}
}

// awaitMembers waits until the sessions of members have expired that were killed with the data.
func (d *description) awaitMembers() {
	for {
		stable, err := d.admin.ListGroups(d.ctx, "Stable", "PreparingRebalance", "CompletingRebalance")
		d.must(err)
		if len(stable) == 0 {
			return
		}
		select {
		case <-time.After(20 * time.Millisecond): // clients can only poll
		case <-d.ctx.Done():
			d.t.Fatalf("groups still have members after a minute: %v", stable.Groups())
		}
	}
}

func (d *description) topics() {
	topics, err := d.admin.ListTopics(d.ctx)
	d.must(err)
	meta, err := d.admin.BrokerMetadata(d.ctx)
	d.must(err)
	d.line("cluster %s, broker %d", meta.Cluster, meta.Controller)
	starts, err := d.admin.ListStartOffsets(d.ctx)
	d.must(err)
	ends, err := d.admin.ListEndOffsets(d.ctx)
	d.must(err)
	for _, topic := range topics.Sorted() {
		d.line("topic %s, id %v", topic.Topic, topic.ID)
		configs, err := d.admin.DescribeTopicConfigs(d.ctx, topic.Topic)
		d.must(err)
		for _, c := range configs[0].Configs {
			if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
				d.line("  %s=%s", c.Key, c.MaybeValue())
			}
		}
		for _, p := range topic.Partitions.Sorted() {
			first, _ := starts.Lookup(topic.Topic, p.Partition)
			next, _ := ends.Lookup(topic.Topic, p.Partition)
			d.line("  partition %d: offsets %d to %d, replicas %v", p.Partition, first.Offset, next.Offset, p.Replicas)
			d.records(topic.Topic, p.Partition, first.Offset, next.Offset, kgo.ReadUncommitted())
			d.records(topic.Topic, p.Partition, first.Offset, next.Offset, kgo.ReadCommitted())
		}
	}
}

// records reads a partition to its end. The last record may be a transaction marker.
func (d *description) records(topic string, partition int32, from, to int64, isolation kgo.IsolationLevel) {
	if from == to {
		return
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(d.addr), kgo.FetchIsolationLevel(isolation), kgo.KeepControlRecords(),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().At(from)}}))
	d.must(err)
	defer client.Close()
	level := map[kgo.IsolationLevel]string{kgo.ReadUncommitted(): "all", kgo.ReadCommitted(): "committed"}[isolation]
	for next := from; next < to; {
		fetches := client.PollFetches(d.ctx)
		d.must(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			next = r.Offset + 1
			if r.Attrs.IsControl() {
				return // omitted, because the time of the marker varies
			}
			d.line("    %s %d: %s=%s %q, codec %d, at %d", level, r.Offset, orNull(r.Key), orNull(r.Value), r.Headers, r.Attrs.CompressionType(), r.Timestamp.UnixMilli())
		})
	}
}

func orNull(b []byte) string {
	if b == nil {
		return "null"
	}
	return strconv.Quote(string(b))
}

func (d *description) groups() {
	for _, kind := range []string{"classic", "consumer"} {
		listed, err := d.admin.ListGroupsByType(d.ctx, []string{kind})
		d.must(err)
		for _, g := range listed.Sorted() {
			d.line("%s group %s: %s, %s", kind, g.Group, g.ProtocolType, g.State)
			offsets, err := d.admin.FetchOffsets(d.ctx, g.Group)
			// After a recovery, an offset is unstable until its partition's leader has reported the end.
			for err == nil && errors.Is(offsets.Error(), kerr.UnstableOffsetCommit) {
				time.Sleep(20 * time.Millisecond) // clients can only poll
				offsets, err = d.admin.FetchOffsets(d.ctx, g.Group)
			}
			d.must(err)
			for _, o := range offsets.Sorted() {
				d.line("  %s-%d: %d, epoch %d, %q", o.Topic, o.Partition, o.At, o.LeaderEpoch, o.Metadata)
			}
		}
	}
}

func (d *description) others() {
	quotas, err := d.admin.DescribeClientQuotas(d.ctx, false, nil)
	d.must(err)
	for _, q := range quotas {
		d.line("quota %v: %v", q.Entity, q.Values)
	}
	configs, err := d.admin.DescribeBrokerConfigs(d.ctx)
	d.must(err)
	for _, c := range configs[0].Configs {
		if c.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig {
			d.line("brokers: %s=%s", c.Key, c.MaybeValue())
		}
	}
	txns, err := d.admin.ListTransactions(d.ctx, nil, nil)
	d.must(err)
	for _, txn := range txns.Sorted() {
		d.line("transactional id %s: producer %d, %s", txn.TxnID, txn.ProducerID, txn.State)
	}
}

// The data of earlier commits can be restored, also as a separate cluster.
func TestKeptBackups(t *testing.T) {
	long(t)
	if os.Getenv(envExternal) != "" || os.Getenv(envKafka) != "" || os.Getenv(envProxy) != "" || *writeKept != "" {
		t.Skip("the data belongs to Weir only, and earlier commits cannot restore it")
	}
	binary, err := Binary()
	if err != nil {
		t.Fatal(err)
	}
	// A recovery changes the cluster id only with the flag.
	clusterID := regexp.MustCompile(`(?m)^cluster \S+`)
	for _, commit := range ReleasedCommits {
		for _, flag := range []string{"--restore", "--new-cluster"} {
			dir := t.TempDir()
			unpack(t, keptFile(commit, ".tar.gz"), dir)
			if out, err := exec.Command(binary, "cluster", "recover", flag, "--yes", "--set", "listeners=PLAINTEXT://127.0.0.1:0",
				"--set", "log.dirs="+filepath.Join(dir, "data")).CombinedOutput(); err != nil {
				t.Fatalf("%s %s: %v: %s", commit, flag, err, out)
			}
			b, err := launch(dir, "", keptSettings)
			if err != nil {
				t.Fatal(err)
			}
			b.stopAtEndOf(t)
			want, err := os.ReadFile(keptFile(commit, ".txt"))
			if err != nil {
				t.Fatal(err)
			}
			got := describe(t, b.Addr)
			if flag == "--new-cluster" {
				got = clusterID.ReplaceAllString(got, string(clusterID.Find(want)))
				got = strings.Replace(got, "brokers: branch.follow=\n", "", 1) // mirroring is paused
			}
			sameText(t, commit+" "+flag, got, string(want))
		}
	}
}
