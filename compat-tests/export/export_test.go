package export

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
)

func TestMain(m *testing.M) { compat.Main(m) }

// security lets everybody do everything, so that the tests can create ACLs.
var security = []string{
	"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	"super.users=User:ANONYMOUS",
}

// bed is a broker with the client of a test.
type bed struct {
	*testing.T
	broker *compat.Broker
}

func (x bed) connect(options ...kgo.Opt) *kgo.Client {
	x.Helper()
	c, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(x.broker.Addr), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.FetchMaxWait(500 * time.Millisecond)}, options...)...)
	x.check(err)
	x.Cleanup(c.Close)
	return c
}

func (x bed) limit() context.Context {
	ctx, cancel := context.WithTimeout(x.Context(), 3*time.Minute)
	x.Cleanup(cancel)
	return ctx
}

func (x bed) check(err error) {
	x.Helper()
	if err != nil {
		x.Fatal(err)
	}
}

func TestExport(t *testing.T) {
	x := bed{t, compat.Start(t, security...)}
	if x.broker.IsKafka() {
		t.Skip("weir export needs the data of Weir")
	}
	x.createTopics()
	x.secure()
	for round := range 2 { // for a second leader epoch
		x.produce(round)
		x.broker.Stop(t)
		x.broker.Restart(t)
	}
	x.awaitCompaction()
	x.commitOffsets()
	x.leaveOpen()
	want := x.describe()
	x.broker.Stop(t)

	x.broker = x.broker.StartKafkaOnExport(t, "4.4.0", security...)
	got := x.describe()
	t.Logf("%d lines describe the cluster", len(want))
	compare(t, got, want)

	// Producers and transactions go on.
	c := x.connect(kgo.TransactionalID("open"))
	x.check(c.BeginTransaction())
	x.check(c.ProduceSync(x.limit(), &kgo.Record{Topic: "transactions", Value: []byte("next")}).FirstErr())
	x.check(c.EndTransaction(x.limit(), kgo.TryCommit))
	lines := x.records(kgo.ReadCommitted(), "transactions")
	if !slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, ": =next ") }) {
		t.Errorf("the record of the next transaction is missing among %q", lines)
	}
}

// TestRoundTrip moves the data of Kafka to Weir, back to Kafka, and to Weir again.
func TestRoundTrip(t *testing.T) {
	x := bed{t, compat.StartKafka(t, "4.4.0", security...)}
	x.createTopics()
	x.secure()
	x.produce(0)
	x.awaitCompaction()
	x.commitOffsets()
	want := x.describe()
	toWeir := func(b *compat.Broker) *compat.Broker {
		next := b.StartOnData(t, security...)
		if next.IsKafka() {
			t.Skip("weir export needs the data of Weir")
		}
		return next
	}
	toKafka := func(b *compat.Broker) *compat.Broker { return b.StartKafkaOnExport(t, "4.4.0", security...) }
	for _, move := range []func(*compat.Broker) *compat.Broker{toWeir, toKafka, toWeir} {
		x.broker.Stop(t)
		x.broker = move(x.broker)
		compare(t, x.describe(), want)
		// Each broker adds a record, which the next one must have.
		x.check(x.connect().ProduceSync(x.limit(), &kgo.Record{Topic: "plain", Value: []byte("one more")}).FirstErr())
		want = x.describe()
	}
}

// compare reports the first lines that differ.
func compare(t *testing.T, got, want []string) {
	t.Helper()
	for i := range max(len(got), len(want)) {
		if i >= len(got) || i >= len(want) || got[i] != want[i] {
			t.Fatalf("%d lines instead of %d; from line %d on:\n%s\nwant\n%s", len(got), len(want), i,
				strings.Join(got[min(i, len(got)):min(i+5, len(got))], "\n"),
				strings.Join(want[min(i, len(want)):min(i+5, len(want))], "\n"))
		}
	}
}

func (x bed) createTopics() {
	x.Helper()
	a := kadm.NewClient(x.connect())
	for name, settings := range map[string]map[string]string{
		"plain":        {"segment.bytes": "1048576", "retention.ms": "-1"},
		"trimmed":      nil,
		"empty":        nil,
		"transactions": {"max.message.bytes": "2000000"},
		"compacted":    {"cleanup.policy": "compact", "segment.ms": "500", "min.cleanable.dirty.ratio": "0.01"},
	} {
		all := map[string]*string{}
		for k, v := range settings {
			all[k] = &v
		}
		_, err := a.CreateTopic(x.limit(), 3, -1, all, name)
		x.check(err)
	}
}

// secure creates users, ACLs, quotas and settings of brokers.
func (x bed) secure() {
	x.Helper()
	a := kadm.NewClient(x.connect())
	_, err := a.AlterUserSCRAMs(x.limit(), nil, []kadm.UpsertSCRAM{
		{User: "reader", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "reader-secret"},
		{User: "writer", Mechanism: kadm.ScramSha512, Iterations: 8192, Password: "writer-secret"},
	})
	x.check(err)
	_, err = a.CreateACLs(x.limit(), kadm.NewACLs().Topics("pl").ResourcePatternType(kadm.ACLPatternPrefixed).
		Operations(kadm.OpRead, kadm.OpWrite).Allow("User:reader").AllowHosts("*").Deny("User:writer").DenyHosts("127.0.0.1"))
	x.check(err)
	reader := "reader"
	_, err = a.AlterClientQuotas(x.limit(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &reader}, {Type: "client-id"}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 1.5e7}},
	}})
	x.check(err)
	size := "1500000"
	_, err = a.AlterBrokerConfigs(x.limit(), []kadm.AlterConfig{{Name: "message.max.bytes", Value: &size}})
	x.check(err)
}

func (x bed) produce(round int) {
	x.Helper()
	for i, codec := range []kgo.CompressionCodec{kgo.Lz4Compression(), kgo.ZstdCompression(), kgo.NoCompression()} {
		c := x.connect(kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(5000))
		var all []*kgo.Record
		for n := range 500 {
			for _, topic := range []string{"plain", "trimmed", "compacted"} {
				all = append(all, &kgo.Record{Topic: topic, Partition: int32(n % 3), Key: fmt.Append(nil, "k", n%13),
					Value:   fmt.Append(nil, round, i, n, strings.Repeat(" größer", n%40)),
					Headers: []kgo.RecordHeader{{Key: "round", Value: []byte{byte(round)}}, {Key: "nil"}}})
			}
		}
		x.check(c.ProduceSync(x.limit(), all...).FirstErr())
	}
	for id, end := range map[string]kgo.TransactionEndTry{"committed": kgo.TryCommit, "aborted": kgo.TryAbort} {
		c := x.transact(id)
		x.check(c.EndTransaction(x.limit(), end))
	}
	a := kadm.NewClient(x.connect())
	offsets := kadm.Offsets{}
	offsets.Add(kadm.Offset{Topic: "trimmed", At: int64(100 + 50*round)})
	deleted, err := a.DeleteRecords(x.limit(), offsets)
	x.check(errors.Join(err, deleted.Error()))
}

// awaitCompaction waits until the broker has removed records, and lets it remove no more. Each
// record lets the broker begin a new segment.
func (x bed) awaitCompaction() {
	x.Helper()
	all := len(x.records(kgo.ReadUncommitted(), "compacted"))
	c := x.connect()
	for range 60 {
		for n := range int32(3) {
			x.check(c.ProduceSync(x.limit(), &kgo.Record{Topic: "compacted", Partition: n, Key: []byte("last")}).FirstErr())
		}
		time.Sleep(time.Second) // the cleaner does not report when it has finished
		if len(x.records(kgo.ReadUncommitted(), "compacted")) < all/2 {
			ratio := "1"
			_, err := kadm.NewClient(c).AlterTopicConfigs(x.limit(),
				[]kadm.AlterConfig{{Name: "min.cleanable.dirty.ratio", Value: &ratio}}, "compacted")
			x.check(err)
			time.Sleep(time.Second) // the last run may not have ended
			return
		}
	}
	x.Fatal("the broker does not compact its topic")
}

// transact begins a transaction with records.
func (x bed) transact(id string) *kgo.Client {
	x.Helper()
	c := x.connect(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))
	x.check(c.BeginTransaction())
	for i := range 20 {
		x.check(c.ProduceSync(x.limit(), &kgo.Record{Topic: "transactions", Value: fmt.Append(nil, id, i)}).FirstErr())
	}
	return c
}

// leaveOpen leaves a transaction open, with a record of another producer behind it.
func (x bed) leaveOpen() {
	x.Helper()
	x.transact("open")
	x.check(x.connect().ProduceSync(x.limit(), &kgo.Record{Topic: "transactions", Value: []byte("after")}).FirstErr())
}

func (x bed) commitOffsets() {
	x.Helper()
	offsets := kadm.Offsets{}
	for n := range int32(3) {
		offsets.Add(kadm.Offset{Topic: "plain", Partition: n, At: int64(100 + n), LeaderEpoch: 1, Metadata: "by hand"})
	}
	a := kadm.NewClient(x.connect())
	for _, group := range []string{"billing", "mailer", "größe"} {
		x.check(a.CommitAllOffsets(x.limit(), group, offsets))
	}
	// members that read, commit and leave
	for _, protocol := range []string{"classic", "consumer"} {
		options := []kgo.Opt{kgo.ConsumerGroup("members-" + protocol), kgo.ConsumeTopics("plain"), kgo.DisableAutoCommit(),
			kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())}
		if protocol == "consumer" {
			options = append(options, kgo.ServerSideBalancer())
		}
		ctx := x.limit()
		c := x.connect(options...)
		c.PollFetches(ctx)
		x.check(c.CommitUncommittedOffsets(ctx))
		c.Close()
	}
}

// describe returns a sorted line for everything that clients can see of a cluster, without its
// internal topics.
func (x bed) describe() []string {
	x.Helper()
	a := kadm.NewClient(x.connect())
	topics, err := a.ListTopics(x.limit())
	x.check(err)
	var lines []string
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	for _, t := range topics.Sorted() {
		add("topic %s, id %s, %d partitions", t.Topic, t.ID, len(t.Partitions))
	}
	configs, err := a.DescribeTopicConfigs(x.limit(), topics.Names()...)
	x.check(err)
	brokers, err := a.DescribeBrokerConfigs(x.limit(), 1)
	x.check(err)
	for _, r := range slices.Concat(configs, brokers) {
		for _, c := range r.Configs {
			if strings.HasPrefix(c.Source.String(), "DYNAMIC") {
				add("%s: %s=%s, %s", r.Name, c.Key, c.MaybeValue(), c.Source)
			}
		}
	}
	starts, err := a.ListStartOffsets(x.limit(), topics.Names()...)
	x.check(err)
	starts.Each(func(o kadm.ListedOffset) { add("%s-%d begins at %d", o.Topic, o.Partition, o.Offset) })
	lines = append(lines, x.describeGroups(a)...)
	lines = append(lines, x.describeSecurity(a)...)
	slices.Sort(lines)
	names := topics.Names()
	return slices.Concat(lines, x.records(kgo.ReadUncommitted(), names...), x.records(kgo.ReadCommitted(), names...))
}

func (x bed) describeGroups(a *kadm.Client) (lines []string) {
	x.Helper()
	x.awaitCoordinators()
	groups, err := a.ListGroups(x.limit())
	x.check(err)
	for _, g := range groups.Sorted() {
		lines = append(lines, fmt.Sprintf("group %s, %s %s", g.Group, g.ProtocolType, g.State))
		offsets, err := a.FetchOffsets(x.limit(), g.Group)
		x.check(err)
		offsets.Each(func(o kadm.OffsetResponse) {
			lines = append(lines, fmt.Sprintf("group %s: %s-%d@%d, epoch %d, %q", g.Group, o.Topic, o.Partition, o.At,
				o.LeaderEpoch, o.Metadata))
		})
	}
	return lines
}

func (x bed) describeSecurity(a *kadm.Client) (lines []string) {
	x.Helper()
	users, err := a.DescribeUserSCRAMs(x.limit())
	x.check(err)
	for _, u := range users.Sorted() {
		lines = append(lines, fmt.Sprintf("user %s: %v", u.User, u.CredInfos))
	}
	acls, err := a.DescribeACLs(x.limit(), kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).
		Operations().Allow().AllowHosts().Deny().DenyHosts())
	x.check(err)
	for _, r := range acls {
		for _, d := range r.Described {
			lines = append(lines, fmt.Sprintf("acl %+v", d))
		}
	}
	quotas, err := a.DescribeClientQuotas(x.limit(), false, nil)
	x.check(err)
	for _, q := range quotas {
		lines = append(lines, fmt.Sprintf("quota %s: %v", q.Entity, q.Values))
	}
	return lines
}

// records returns a line for each record of some topics, with the markers of transactions.
func (x bed) records(level kgo.IsolationLevel, topics ...string) []string {
	x.Helper()
	a := kadm.NewClient(x.connect())
	list := a.ListEndOffsets
	if level == kgo.ReadCommitted() {
		list = a.ListCommittedOffsets
	}
	ends, err := list(x.limit(), topics...)
	x.check(errors.Join(err, ends.Error()))
	starts, err := a.ListStartOffsets(x.limit(), topics...)
	x.check(errors.Join(err, starts.Error()))
	left := map[string]int64{}
	var lines []string
	ends.Each(func(o kadm.ListedOffset) {
		name := fmt.Sprint(o.Topic, "-", o.Partition)
		lines = append(lines, fmt.Sprintf("%s ends at %d", name, o.Offset))
		if start, _ := starts.Lookup(o.Topic, o.Partition); start.Offset < o.Offset {
			left[name] = o.Offset
		}
	})
	c := x.connect(kgo.ConsumeTopics(topics...), kgo.FetchIsolationLevel(level), kgo.KeepControlRecords(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer c.Close()
	ctx := x.limit()
	for len(left) > 0 {
		fetches := c.PollFetches(ctx)
		if ctx.Err() != nil || len(fetches.Errors()) > 0 {
			x.Fatalf("%v before the ends %v", fetches.Errors(), left)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			name := fmt.Sprint(r.Topic, "-", r.Partition)
			lines = append(lines, describeRecord(r))
			if r.Offset+1 >= left[name] {
				delete(left, name)
			}
		})
	}
	slices.Sort(lines)
	return lines
}

// describeRecord returns a record as a line. A long value ends with its checksum.
func describeRecord(r *kgo.Record) string {
	const shown = 40
	value := string(r.Value[:min(len(r.Value), shown)])
	if len(r.Value) > shown {
		value += fmt.Sprintf("...%08x", crc32.ChecksumIEEE(r.Value))
	}
	return fmt.Sprintf("%s-%d@%06d at %d: %s=%s %v, control %t, epoch %d", r.Topic, r.Partition, r.Offset,
		r.Timestamp.UnixMilli(), r.Key, value, r.Headers, r.Attrs.IsControl(), r.LeaderEpoch)
}
