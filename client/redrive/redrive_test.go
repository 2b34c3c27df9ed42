package redrive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/client"
	"weir/client/fetch"
	"weir/client/peek"
	"weir/client/where"
	"weir/internal/report/partitioner"
	"weir/internal/testkit/testwait"
)

func init() { peek.SampleTime, fetch.StableWait = time.Minute, 0 } // the machine may be busy

// bed is a broker with the topics dead and orders. The latter has two partitions.
type bed struct {
	*testing.T
	control *brokertest.Controller
	client  *client.Client
	admin   *kadm.Client
}

func start(t *testing.T, opts ...brokertest.Option) *bed {
	t.Parallel()
	broker := brokertest.Start(t, append(opts, brokertest.Set("offsets.topic.num.partitions", "1"),
		brokertest.Set("transaction.state.log.num.partitions", "1"))...)
	c, err := client.New(client.Properties{"bootstrap.servers": broker.Addr()}, "test", io.Discard,
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(8<<20))
	b := &bed{T: t, control: brokertest.Control(t, broker), client: c}
	b.check(err)
	t.Cleanup(c.Close)
	b.admin = kadm.NewClient(c.Client)
	b.create("dead", 1, "max.message.bytes=8388608") // the client does not compress
	b.create("orders", 2)
	return b
}

func (b *bed) check(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (b *bed) must(_ any, err error) {
	b.Helper()
	b.check(err)
}

func (b *bed) create(topic string, partitions int32, configs ...string) {
	b.control.CreateTopic(brokertest.Topic{Name: topic, Partitions: partitions, Config: client.ParsePairs(configs)})
	b.client.Client.PurgeTopicsFromClient(topic)
	testwait.Condition(b, "the topic", func() bool {
		_, err := findTopic(b.Context(), b.client, topic)
		return err == nil
	})
}

// dead returns a record whose key is its value, and null if that is empty. Headers are name=value.
func dead(value string, headers ...string) *kgo.Record {
	r := &kgo.Record{Topic: "dead"}
	if value != "" {
		r.Key, r.Value = []byte(value), []byte(value)
	}
	for _, h := range headers {
		name, value, _ := strings.Cut(h, "=")
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
	}
	return r
}

func from(topic string, partition int, value any) *kgo.Record {
	return dead(fmt.Sprint(value), "__connect.errors.topic="+topic, fmt.Sprint("__connect.errors.partition=", partition))
}

func (b *bed) write(records ...*kgo.Record) {
	b.Helper()
	b.check(b.client.ProduceSync(b.Context(), records...).FirstErr())
}

// fill writes n dead letters of the topics in turn, and returns what each topic should get.
func (b *bed) fill(n int, topics ...string) map[string][]string {
	var records []*kgo.Record
	want := map[string][]string{}
	for i := range n {
		topic := topics[i%len(topics)]
		records, want[topic] = append(records, from(topic, 0, i)), append(want[topic], fmt.Sprint("0:", i))
	}
	b.write(records...)
	return want
}

// run checks that the report of a run has these texts.
func (b *bed) run(o Options, wants ...string) Result {
	b.Helper()
	var failures []string
	o.Source, o.Failed = "dead", func(f Failure) { failures = append(failures, fmt.Sprint(f.Offset, ": ", f.Err)) }
	r, err := Run(testwait.Context(b), b.client, o)
	report := fmt.Sprintf("%v failed=%d %v\n%s\n%s", r.Returned, r.Failed, err, r.Notes, strings.Join(failures, "\n"))
	for _, want := range wants {
		if !strings.Contains(report, want) {
			b.Fatalf("no %q in %.2000s", want, report)
		}
	}
	if err == nil && r.Done != r.Total {
		b.Errorf("%d of %d offsets are done", r.Done, r.Total)
	}
	return r
}

// has checks a topic's records as consumers get them by default: with aborted ones.
func (b *bed) has(topic string, want ...string) {
	b.Helper()
	b.hasWith(fetch.ReadUncommitted, topic, want)
}

func (b *bed) hasWith(isolation fetch.Isolation, topic string, want []string) {
	b.Helper()
	reader, bounds := b.settle(topic, isolation)
	var got []string
	for p := range int32(len(bounds)) {
		for at := bounds[p].Start; at < bounds[p].End; {
			c := new(Options).fetch(b.Context(), reader, p, at, bounds[p].End)
			b.check(c.Err)
			for _, r := range c.Records {
				text := fmt.Sprintf("%d:%.10s", p, r.Value)
				for _, h := range r.Headers {
					text += fmt.Sprintf(" %s=%s", h.Key, h.Value)
				}
				if got = append(got, text); string(r.Key) != string(r.Value) || len(r.Value) == 0 && r.Value != nil {
					b.Errorf("the key or value of %s has changed", text)
				}
			}
			at = c.Next
		}
	}
	if !slices.Equal(got, want) {
		b.Fatalf("%s has %d records, want %d: %.500s", topic, len(got), len(want), strings.Join(got, ", "))
	}
}

// settle waits for the markers of a topic's transactions.
func (b *bed) settle(topic string, isolation fetch.Isolation) (reader *fetch.Reader, bounds map[int32]fetch.Bounds) {
	t, err := findTopic(b.Context(), b.client, topic)
	b.check(err)
	reader, ids := fetch.NewReader(b.client, t, isolation), t.Partitions.Numbers()
	testwait.Condition(b, "the markers", func() bool {
		bounds = reader.Bounds(b.Context(), ids, time.Time{}, 0)
		return !slices.ContainsFunc(ids, func(p int32) bool { return bounds[p].Err != nil || bounds[p].Stable < bounds[p].End })
	})
	return reader, bounds
}

func (b *bed) where(text string) *where.Filter {
	f, err := where.Parse(text)
	b.check(err)
	return f
}

func (b *bed) trim(topic string, before int64) {
	offsets := kadm.Offsets{}
	offsets.AddOffset(topic, 0, before, -1)
	b.must(b.admin.DeleteRecords(b.Context(), offsets))
}

func TestHeaders(t *testing.T) {
	b := start(t)
	const one, zero = "\x00\x00\x00\x01", "\x00\x00\x00\x00"
	b.write(from("orders", 0, ""),
		dead("spring", "a=1", "a=\xff", "kafka_dlt-original-topic=orders", "kafka_dlt-original-partition="+one,
			"kafka_dlt-exception-message=x", "kafka_correlationId=7"),
		dead("retried", "kafka_original-topic=orders", "kafka_original-partition="+one, "retry_topic-attempts=x",
			"kafka_original-topic=orders-retry", "kafka_original-partition="+zero),
		dead("both", "kafka_dlt-original-topic=other", "__connect.errors.topic=orders", "__connect.errors.partition=1"))
	b.run(Options{DryRun: true}, "map[orders:4] failed=0 <nil>")
	b.has("orders")
	b.run(Options{}, "map[orders:4] failed=0 <nil>\n[]")
	b.run(Options{DryRun: true}, "map[] failed=0 <nil>")
	if r := b.run(Options{}, "map[] failed=0 <nil>"); r.Earlier != 4 {
		t.Errorf("%+v", r)
	}
	b.has("orders", "0:", "1:spring a=1 a=\xff kafka_correlationId=7", "1:retried", "1:both kafka_dlt-original-topic=other")
}

func TestHeadersOfOtherFrameworks(t *testing.T) {
	b := start(t)
	unread := dead("", "dead-letter-topic=orders", "dead-letter-partition=1", "deserialization-failure-key-data=unread",
		"deserialization-failure-value-data=unread", "deserialization-failure-data=unread")
	b.write(dead("streams", "__streams.errors.exception=x", "__streams.errors.topic=orders", "__streams.errors.partition=1"),
		dead("cloud", "x-original-url=/a", "x-original-topic=other", "x-original-topic=orders",
			"x-original-partition=\x00\x00\x00\x01", "x-original-timestamp-type=CreateTime", "x-exception-fqcn=x"),
		dead("smallrye", "dead-letter-reason=x", "dead-letter-topic=orders", "dead-letter-partition=1", "a=1",
			"dead-letter-topic=other", "dead-letter-partition=0"),
		dead("delayed", "delayed-retry-topic=orders_retry_1000", "delayed-retry-partition=0", "delayed-retry-topic=orders",
			"delayed-retry-partition=1", "delayed-retry-count=1"),
		unread,
		dead("", "dead-letter-topic=orders", "deserialization-failure-data=old"),
		dead("", "__streams.errors.topic=orders"))
	b.run(Options{}, "map[orders:5] failed=2 <nil>", "5: SmallRye could not deserialize", "6: it has neither key nor value")
	b.has("orders", "1:streams", "1:cloud x-original-url=/a", "1:smallrye a=1", "1:delayed", "1:unread")
}

func TestFilterAndDestination(t *testing.T) {
	b := start(t)
	b.create("other", 1)
	b.write(from("orders", 1, "a"), from("orders", 1, "b"), dead("c"))
	b.run(Options{Where: b.where("@key = a"), Decode: func(context.Context, *kgo.Record) (where.Record, error) {
		return where.Record{}, io.EOF
	}}, "map[] failed=3 <nil>")
	b.run(Options{Where: b.where("@key = a")}, "map[orders:1] failed=0 <nil>")
	b.run(Options{Where: b.where("@key=='a'")}, "map[] failed=0 <nil>")
	b.run(Options{Where: b.where("key = a")}, "No scanned record has “key”")
	b.run(Options{To: "other"}, "map[other:3] failed=0 <nil>")
	b.has("other", "0:a", "0:b", "0:c")
	b.run(Options{Where: b.where("@key != ")}, "map[] failed=0 “@key !=” has no value")
	b.run(Options{To: "dead"}, "failed=0 topic dead is both")
	b.run(Options{To: "nope"}, "failed=0 topic nope does not exist")
}

func TestFailuresAreRetried(t *testing.T) {
	b := start(t)
	b.create("small", 1, "max.message.bytes=20000", "cleanup.policy=compact")
	testwait.Condition(t, "a commit, which creates __consumer_offsets", func() bool {
		return b.admin.CommitAllOffsets(t.Context(), "other", kadm.Offsets{"orders": {0: {Topic: "orders", LeaderEpoch: -1}}}) == nil
	})
	noise := make([]byte, 40000)
	b.must(rand.NewChaCha8([32]byte{}).Read(noise))
	b.write(dead("plain"), from("dead", 0, "loop"), from("__consumer_offsets", 0, "x"), from("small", 0, ""),
		from("small", 0, "a"), from("small", 0, "0123456789"+string(noise)), from("small", 0, "b"),
		from("small", 0, strings.Repeat("z", 1<<20)), from("orders", 2, "c"), from("later", 0, "d"))
	b.run(Options{}, "map[small:3] failed=7 <nil>", "0: no header", "1: topic dead is both", "2: topic __consumer_offsets is internal",
		"3: it has no key", "5: topic small rejected it", "8: topic orders has no partition 2", "9: topic later does not exist")
	b.run(Options{}, "map[] failed=7 <nil>")
	b.must(b.admin.UpdatePartitions(t.Context(), 3, "orders"))
	b.must(b.admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "max.message.bytes", Value: new("900000")}}, "small"))
	b.create("later", 1)
	testwait.Condition(t, "the changes", func() bool { return b.run(Options{}, "<nil>").Failed == 4 })
	b.trim("dead", 10)
	b.run(Options{}, "map[] failed=0 <nil>", "deleted before they could be retried")
	b.run(Options{}, "map[] failed=0 <nil>\n[]")
	b.has("small", "0:a", "0:b", "0:zzzzzzzzzz", "0:0123456789")
	b.has("orders", "2:c")
	b.has("later", "0:d")
}

// The failures exceed the metadata of one offset, and their retry is interrupted after each transaction.
func TestManyFailuresAndInterruptions(t *testing.T) {
	b := start(t)
	want := b.fill(4000, "orders", "later")
	b.run(Options{}, "map[orders:2000] failed=2000 <nil>")
	b.create("later", 1)
	for range 3 {
		ctx, cancel := context.WithCancel(t.Context())
		r, err := Run(ctx, b.client, Options{Source: "dead", Progress: func(Result) { cancel() }})
		if !errors.Is(err, context.Canceled) || r.Returned["later"] != maxLetters {
			t.Fatalf("%+v, %v", r, err)
		}
	}
	b.run(Options{}, "map[later:500] failed=0 <nil>")
	b.has("orders", want["orders"]...)
	b.has("later", want["later"]...)
}

func TestLaterRunTakesOver(t *testing.T) {
	b := start(t)
	want := b.fill(1200, "orders")
	b.run(Options{Progress: func(Result) { b.run(Options{}, "map[orders:700]") }}, "map[orders:500] failed=0 another run")
	b.has("orders", want["orders"]...)
}

func TestKilledRun(t *testing.T) {
	b := start(t)
	want := b.fill(3, "orders")
	p, err := newProducer(t.Context(), b.client, groupOf(&Options{Source: "dead"}))
	b.check(err)
	b.check(p.send(t.Context(), []letter{{out: &kgo.Record{Topic: "orders"}}}, sendTime))
	p.kafka.Close()
	b.run(Options{}, "map[orders:3] failed=0 <nil>")
	b.hasWith(fetch.ReadCommitted, "orders", want["orders"])
}

func TestStopsAtTheEndOffsetsOfItsStart(t *testing.T) {
	b := start(t)
	b.fill(600, "orders")
	b.run(Options{Progress: func(Result) { b.fill(1, "orders") }}, "map[orders:600] failed=0 <nil>")
	b.run(Options{}, "map[orders:2] failed=0 <nil>")
}

func TestTransactionsInTheSource(t *testing.T) {
	b := start(t)
	p, err := newProducer(t.Context(), b.client, "application")
	b.check(err)
	defer p.kafka.Close()
	b.check(p.send(t.Context(), []letter{{out: from("orders", 0, "aborted")}}, sendTime))
	b.check(p.end(t.Context(), false))
	b.settle("dead", fetch.ReadCommitted)
	b.write(from("orders", 0, "a"))
	b.check(p.send(t.Context(), []letter{{out: from("orders", 0, "open")}}, sendTime))
	b.run(Options{}, "map[orders:1] failed=0 <nil>")
	b.write(from("orders", 0, "hidden"))
	b.run(Options{}, "map[] ", "hides the dead letter at offset 4", "--stable-only")
	b.run(Options{StableOnly: true}, "map[] failed=0 <nil>")
	b.run(Options{Where: b.where("@key = a")}, "map[] failed=0 <nil>")
	b.check(p.end(t.Context(), true))
	b.settle("dead", fetch.ReadCommitted)
	b.run(Options{}, "map[orders:2] failed=0 <nil>")
	b.has("orders", "0:a", "0:open", "0:hidden")
}

func TestRecreatedAndCompactedSource(t *testing.T) {
	b := start(t)
	b.fill(3, "orders")
	group := b.run(Options{}, "map[orders:3]").Group
	old, err := fetchCommitted(t.Context(), b.client, group)
	b.check(err)
	b.must(b.admin.DeleteTopic(t.Context(), "dead"))
	testwait.Condition(t, "the deletion of the offsets", func() bool {
		offsets, err := b.client.Committed(t.Context(), group)
		return err == nil && len(offsets) == 0
	})
	b.create("dead", 1, "cleanup.policy=compact")
	b.write(from("orders", 1, "a"), from("orders", 1, "b"), from("orders", 1, "b"), from("orders", 1, "c"))
	b.control.Clean("dead")
	b.run(Options{}, "map[orders:3] failed=0 <nil>")
	b.has("orders", "0:0", "0:1", "0:2", "1:a", "1:b", "1:c")
	b.must(fetchCommitted(t.Context(), b.client, group)) // waits for the marker
	b.check(b.admin.CommitAllOffsets(t.Context(), group, old[0].Offsets()))
	b.run(Options{}, "map[] ", "another topic of the same name")
	b.check(b.client.Commit(t.Context(), group, map[client.TopicPartition]int64{{Topic: "dead"}: 9}))
	b.run(Options{}, "map[] ", "after the end offset")
	b.check(b.client.Commit(t.Context(), group, map[client.TopicPartition]int64{{Topic: "dead"}: 3}))
	b.run(Options{}, "map[orders:1] failed=0 <nil>")
}

func TestShareGroupLetters(t *testing.T) {
	b := start(t)
	originals := []*kgo.Record{dead("gone"), dead("a", "own=1"), dead("b", "own=2"), dead(""), dead("newer")}
	originals[4].Timestamp = time.Now().Add(30 * time.Minute)
	for _, r := range originals {
		r.Topic = "orders"
	}
	b.write(originals...)
	b.trim("orders", 1)
	at := func(offset, value string) *kgo.Record {
		return dead(value, "__dlq.errors.topic=orders", "__dlq.errors.partition=0", "__dlq.errors.offset="+offset)
	}
	b.write(at("0", ""), at("0", "gone"), at("1", ""), at("2", "b"), at("3", ""), at("4", ""), at("x", ""), at("1", "old"))
	b.create("other", 1)
	b.run(Options{To: "other"}, "map[other:3] failed=5 <nil>", "0: cannot use the original at offset 0 of orders-0: it no longer",
		"may have been recreated", "6: its headers lack", "7: its original no longer exists", "--allow-copies")
	b.run(Options{To: "other", AllowCopies: true}, "map[other:2] failed=3 <nil>")
	b.has("other", "0:a own=1", "0:b own=2", "0:", "0:gone", "0:old")
	b.run(Options{Where: b.where("@key = a and @headers.own = 1")}, "map[orders:1] failed=3 <nil>")
	b.run(Options{Where: b.where("@headers.__dlq.errors.offset = 2")}, "map[orders:1] failed=0 <nil>")
}

// Runs of different releases must find and understand each other's progress.
func TestStoredFormat(t *testing.T) {
	filter := (&bed{T: t}).where("a==1 && b ~ X || c <> '2'")
	got := fmt.Sprint(groupOf(&Options{Source: "dead", To: "orders", Where: filter}),
		append(pending{{From: 3, To: 5}}, pendingFrom(9)...).encode(kadm.TopicID{1}))
	if got != "weir-redrive-dead-526cd1281bd1bb42[1:AQAAAAAAAAAAAAAAAAAAAAMC]" {
		t.Error(got)
	}
}

func FuzzPending(f *testing.F) {
	f.Add(uint32(9), "1:AQAAAAAAAAAAAAAAAAAAAAMC")
	f.Fuzz(func(t *testing.T, next uint32, metadata string) {
		id := kadm.TopicID{1}
		p, err := decodePending(id, int64(next), metadata)
		if err != nil {
			return
		}
		again, err := decodePending(id, p.next(), strings.ReplaceAll(strings.Join(p.encode(id), ""), continued, ""))
		if err != nil || !slices.Equal(p, again) || p.countBefore(p.next()) > p.next() {
			t.Errorf("%v becomes %v, %v", p, again, err)
		}
	})
}

func TestFollowsThePartitioner(t *testing.T) {
	b := start(t)
	var want [2][]string
	for _, topic := range []string{"orders", "dead"} {
		for i := range 20 {
			r := dead(fmt.Sprint(i))
			p := partitioner.CRC32(r.Key, 2)
			if r.Topic = topic; topic == "orders" {
				r.Partition = p
			}
			b.write(r)
			want[p] = append(want[p], fmt.Sprint(p, ":", i))
		}
	}
	b.run(Options{To: "orders"}, "orders:20", "librdkafka's partitioner")
	b.has("orders", slices.Concat(want[:]...)...)
}

// The check for misspelled paths reads records too, and matches some twice.
func TestCountsOmittedRecordsOnce(t *testing.T) {
	b := start(t)
	b.write(from("orders", 0, "text"), from("orders", 0, `{"n":"n/a"}`), from("orders", 0, `{"n":2,"m":1}`))
	filter, err := where.Parse("n > 1 and m != 2")
	b.check(err)
	b.run(Options{Where: filter}, "orders:1", "The filter omitted 1 record that could not be parsed, and 1 record that could not be compared.")
}

func TestWarnsAboutAnotherPartitioner(t *testing.T) {
	b := start(t)
	for i := range partitioner.MinKeys - 1 {
		r := dead(fmt.Sprint(i))
		r.Topic, r.Partition = "orders", partitioner.CRC32(r.Key, 2)
		b.write(r)
	}
	b.write(dead("0"))
	b.run(Options{To: "orders"}, "orders:1", "whereas librdkafka's fits 15")
}
