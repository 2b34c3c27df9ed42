package branch

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
)

func TestMain(m *testing.M) { compat.Main(m) }

// busy are settings of a source whose cleaner works at once.
var busy = []string{
	"log.cleaner.backoff.ms=100", "log.retention.check.interval.ms=200", "group.initial.rebalance.delay.ms=0",
	"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3",
	"transaction.state.log.replication.factor=1", "offsets.topic.replication.factor=1", "transaction.state.log.min.isr=1",
}

// bed is a source and its branch, which are connected by a proxy that records the requests.
type bed struct {
	t         *testing.T
	source    *compat.Broker
	branch    *compat.Broker
	recording string
}

func TestKafka44(t *testing.T) {
	testBranch(t, func() *compat.Broker { return compat.SharedKafka(t, "4.4.0", busy...) })
}

func TestKafka39(t *testing.T) {
	testBranch(t, func() *compat.Broker { return compat.SharedKafka(t, "3.9.1", busy...) })
}

func TestWeir(t *testing.T) {
	testBranch(t, func() *compat.Broker { return compat.Start(t, busy...) })
}

// consumed is how many records of the topic "queue" each group reads from the source. It reads the
// others from the branch.
const consumed = 10

// groups are the consumers of "queue", by their groups. Each reads n records and commits its
// offsets.
var groups = map[string]func(x *bed, b *compat.Broker, n int) []string{
	"java-classic": func(x *bed, b *compat.Broker, n int) []string { return x.java(b, "classic", n) },
	"kcat":         (*bed).kcat,
	"franz":        (*bed).franz,
}

func testBranch(t *testing.T, start func() *compat.Broker) {
	t.Parallel()
	x := &bed{t: t, source: start(), recording: filepath.Join(t.TempDir(), "requests")}
	x.write()
	for name, read := range groups {
		if got := read(x, x.source, consumed); len(got) != consumed {
			t.Fatalf("%s read %q from the source", name, got)
		}
	}
	before := x.state()
	x.branch = compat.Start(t, "branch="+compat.StartProxy(t, "--upstream", x.source.Addr, "--listen", "127.0.0.1:0",
		"--record", x.recording)[""])
	if x.branch.IsKafka() {
		t.Skip("Kafka has no branches")
	}

	topics := []string{"compacted", "plain", "transactions", "trimmed"}
	for _, level := range []kgo.IsolationLevel{kgo.ReadCommitted(), kgo.ReadUncommitted()} {
		x.compare(level, topics...)
	}
	for name, read := range groups {
		var want []string
		for i := consumed; i < queued; i++ {
			want = append(want, strconv.Itoa(i))
		}
		if got := read(x, x.branch, len(want)); !slices.Equal(got, want) {
			t.Errorf("%s goes on with %q, want %q", name, got, want)
		}
	}

	// The first records of the source expire while the branch reads.
	trim(t, x.source, "late", 700)
	x.compare(kgo.ReadUncommitted(), "late")

	if after := x.state(); !slices.Equal(after, before) {
		t.Errorf("the source changed from\n%s\nto\n%s", strings.Join(before, "\n"), strings.Join(after, "\n"))
	}
	x.checkRequests()
}

func (x *bed) connect(b *compat.Broker, options ...kgo.Opt) *kgo.Client {
	x.t.Helper()
	c, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(b.Addr), kgo.MetadataMinAge(10 * time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.FetchMaxWait(500 * time.Millisecond)}, options...)...)
	if err != nil {
		x.t.Fatal(err)
	}
	x.t.Cleanup(c.Close)
	return c
}

func (x *bed) limit() context.Context {
	ctx, cancel := context.WithTimeout(x.t.Context(), 3*time.Minute)
	x.t.Cleanup(cancel)
	return ctx
}

const queued = 100

// write fills the topics of the source. It restarts the source in between, for a second leader
// epoch.
func (x *bed) write() {
	x.t.Helper()
	create := func(name string, partitions int32, settings ...string) {
		all := map[string]*string{}
		for i := 0; i < len(settings); i += 2 {
			all[settings[i]] = &settings[i+1]
		}
		if _, err := kadm.NewClient(x.connect(x.source)).CreateTopic(x.limit(), partitions, 1, all, name); err != nil {
			x.t.Fatal(err)
		}
	}
	create("plain", 3)
	create("trimmed", 1)
	create("late", 1)
	create("queue", 1)
	create("transactions", 1)
	create("compacted", 1, "cleanup.policy", "compact", "segment.ms", "500", "min.cleanable.dirty.ratio", "0.01")
	for round, codec := range []kgo.CompressionCodec{kgo.Lz4Compression(), kgo.ZstdCompression()} {
		if round == 1 {
			x.source.Stop(x.t)
			x.source.Restart(x.t)
		}
		c := x.connect(x.source, kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(5000))
		for _, topic := range []struct {
			name       string
			partitions int32
			n          int
		}{{"plain", 3, 500}, {"trimmed", 1, 50}, {"late", 1, 500}, {"queue", 1, queued / 2}, {"compacted", 1, 300}} {
			var all []*kgo.Record
			for i := range topic.n {
				for p := range topic.partitions {
					all = append(all, &kgo.Record{Topic: topic.name, Partition: p, Key: fmt.Append(nil, "k", i%13),
						Value: fmt.Append(nil, round*topic.n+i), Headers: []kgo.RecordHeader{{Key: "round", Value: []byte{byte(round)}}}})
				}
			}
			if err := c.ProduceSync(x.limit(), all...).FirstErr(); err != nil {
				x.t.Fatal(err)
			}
		}
		x.transact(fmt.Sprint("aborted", round), kgo.TryAbort)
		x.transact(fmt.Sprint("committed", round), kgo.TryCommit)
	}
	trim(x.t, x.source, "trimmed", 30)
	x.awaitCompaction()
}

func (x *bed) transact(id string, end kgo.TransactionEndTry) {
	x.t.Helper()
	c := x.connect(x.source, kgo.TransactionalID(id))
	err := c.BeginTransaction()
	for i := range 20 {
		err = errors.Join(err, c.ProduceSync(x.limit(), &kgo.Record{Topic: "transactions", Value: fmt.Append(nil, id, i)}).FirstErr())
	}
	if err = errors.Join(err, c.EndTransaction(x.limit(), end)); err != nil {
		x.t.Fatal(err)
	}
}

// trim deletes the records of partition 0 below an offset.
func trim(t *testing.T, b *compat.Broker, topic string, before int64) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(b.Addr))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	offsets := kadm.Offsets{}
	offsets.Add(kadm.Offset{Topic: topic, At: before})
	r, err := kadm.NewClient(c).DeleteRecords(t.Context(), offsets)
	if err := errors.Join(err, r.Error()); err != nil {
		t.Fatal(err)
	}
}

// awaitCompaction waits until the source has removed records of the compacted topic. Each record
// that it writes meanwhile lets the source begin a new segment.
func (x *bed) awaitCompaction() {
	x.t.Helper()
	c := x.connect(x.source)
	for range 60 {
		if err := c.ProduceSync(x.limit(), &kgo.Record{Topic: "compacted", Key: []byte("last"), Value: []byte("v")}).FirstErr(); err != nil {
			x.t.Fatal(err)
		}
		time.Sleep(time.Second) // the cleaner does not report when it has finished
		if len(x.read(x.source, kgo.ReadCommitted(), "compacted")) < 400 {
			break
		}
	}
	last := 0
	for range 60 { // until the cleaner has nothing left to do
		now := len(x.read(x.source, kgo.ReadCommitted(), "compacted"))
		if now == last && now < 400 {
			return
		}
		last = now
		time.Sleep(2 * time.Second) // the cleaner does not report when it has finished
	}
	x.t.Fatal("the source does not compact its topic")
}

// read describes all records of some topics.
func (x *bed) read(b *compat.Broker, level kgo.IsolationLevel, topics ...string) []string {
	x.t.Helper()
	ctx := x.limit()
	ends, err := kadm.NewClient(x.connect(b)).ListCommittedOffsets(ctx, topics...)
	if err := errors.Join(err, ends.Error()); err != nil {
		x.t.Fatal(err)
	}
	left := map[string]int64{}
	ends.Each(func(o kadm.ListedOffset) { left[fmt.Sprint(o.Topic, o.Partition)] = o.Offset })
	c := x.connect(b, kgo.ConsumeTopics(topics...), kgo.FetchIsolationLevel(level), kgo.KeepControlRecords())
	defer c.Close()
	var lines []string
	for len(left) > 0 {
		fetches := c.PollFetches(ctx)
		if ctx.Err() != nil || len(fetches.Errors()) > 0 {
			x.t.Fatalf("%v before the ends %v", fetches.Errors(), left)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			lines = append(lines, fmt.Sprintf("%s-%d@%05d at %d: %s=%s %v, epoch %d, control %t", r.Topic, r.Partition, r.Offset,
				r.Timestamp.UnixMilli(), r.Key, r.Value, r.Headers, r.LeaderEpoch, r.Attrs.IsControl()))
			if name := fmt.Sprint(r.Topic, r.Partition); r.Offset+1 >= left[name] {
				delete(left, name)
			}
		})
	}
	slices.Sort(lines)
	return lines
}

func (x *bed) compare(level kgo.IsolationLevel, topics ...string) {
	x.t.Helper()
	got := x.read(x.branch, level, topics...)
	want := x.read(x.source, level, topics...)
	for i := range max(len(got), len(want)) {
		if i >= len(got) || i >= len(want) || got[i] != want[i] {
			x.t.Fatalf("the branch has %d records, and the source %d; from record %d on:\n%s\nwant\n%s", len(got), len(want), i,
				strings.Join(got[min(i, len(got)):min(i+3, len(got))], "\n"), strings.Join(want[min(i, len(want)):min(i+3, len(want))], "\n"))
		}
	}
}

// output returns the lines that a program prints.
func (x *bed) output(name string, args ...string) []string {
	x.t.Helper()
	cmd := exec.CommandContext(x.limit(), name, args...)
	cmd.SysProcAttr = compat.DieWithParent()
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		x.t.Fatalf("%s: %v\n%s%s", name, err, out, stderr.String())
	}
	return strings.Fields(string(out))
}

func (x *bed) java(b *compat.Broker, protocol string, n int) []string {
	x.t.Helper()
	script, err := compat.KafkaScript()
	if err != nil {
		x.t.Fatal(err)
	}
	return x.output(script, "tool", "org.apache.kafka.tools.consumer.ConsoleConsumer", "--bootstrap-server", b.Addr,
		"--topic", "queue", "--group", "java-"+protocol, "--from-beginning", "--max-messages", strconv.Itoa(n),
		"--timeout-ms", "60000", "--command-property", "group.protocol="+protocol)
}

func (x *bed) kcat(b *compat.Broker, n int) []string {
	x.t.Helper()
	return x.output("kcat", "-b", b.Addr, "-q", "-X", "auto.offset.reset=earliest", "-c", strconv.Itoa(n), "-G", "kcat", "queue")
}

func (x *bed) franz(b *compat.Broker, n int) []string {
	x.t.Helper()
	c := x.connect(b, kgo.ConsumerGroup("franz"), kgo.ConsumeTopics("queue"), kgo.DisableAutoCommit(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer c.Close()
	ctx := x.limit()
	var lines []string
	for len(lines) < n && ctx.Err() == nil {
		var read []*kgo.Record
		c.PollRecords(ctx, n-len(lines)).EachRecord(func(r *kgo.Record) {
			lines = append(lines, string(r.Value))
			read = append(read, r)
		})
		if err := c.CommitRecords(ctx, read...); err != nil {
			x.t.Fatal(err)
		}
	}
	return lines
}

// state describes the topics of the source, their settings, and the offsets of its groups.
func (x *bed) state() []string {
	x.t.Helper()
	a := kadm.NewClient(x.connect(x.source))
	ctx := x.limit()
	var lines []string
	topics, err := a.ListTopics(ctx)
	ends, err2 := a.ListEndOffsets(ctx, topics.Names()...)
	configs, err3 := a.DescribeTopicConfigs(ctx, topics.Names()...)
	all, err4 := a.ListGroups(ctx)
	if err := errors.Join(err, err2, err3, err4); err != nil {
		x.t.Fatal(err)
	}
	ends.Each(func(o kadm.ListedOffset) {
		lines = append(lines, fmt.Sprintf("%s-%d ends at %d", o.Topic, o.Partition, o.Offset))
	})
	for _, r := range configs {
		for _, c := range r.Configs {
			lines = append(lines, fmt.Sprintf("%s: %s=%s", r.Name, c.Key, c.MaybeValue()))
		}
	}
	for _, g := range all.Groups() {
		offsets, err := a.FetchOffsets(ctx, g)
		if err != nil {
			x.t.Fatal(err)
		}
		offsets.Each(func(o kadm.OffsetResponse) {
			lines = append(lines, fmt.Sprintf("%s: %s-%d@%d", g, o.Topic, o.Partition, o.At))
		})
	}
	slices.Sort(lines)
	return lines
}

var recordedRequest = regexp.MustCompile(`(?m)^\S+ \d+ > \d+ (\S+) v\d+`)

// checkRequests checks that the branch has sent only requests that read.
func (x *bed) checkRequests() {
	x.t.Helper()
	x.branch.Stop(x.t)
	binary, err := compat.Binary()
	if err != nil {
		x.t.Fatal(err)
	}
	out, err := exec.Command(binary, "replay", "show", x.recording).Output()
	if err != nil {
		x.t.Fatal(err)
	}
	sent := map[string]int{}
	for _, m := range recordedRequest.FindAllStringSubmatch(string(out), -1) {
		sent[m[1]]++
	}
	for name := range sent {
		switch name {
		case "ApiVersions", "DescribeConfigs", "Fetch", "ListGroups", "ListOffsets", "Metadata", "OffsetFetch", "OffsetForLeaderEpoch":
		default:
			x.t.Errorf("the branch has sent %d %s requests to its source", sent[name], name)
		}
	}
	if sent["Fetch"] == 0 || sent["Metadata"] == 0 {
		x.t.Errorf("the recording has only the requests %v", sent)
	}
}
