package brokertest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/internal/testkit/testwait"
)

// folder writes the files of a folder of fixtures. They alternate with their names.
func folder(t testing.TB, files ...string) string {
	dir := t.TempDir()
	for i := 0; i < len(files); i += 2 {
		name := filepath.Join(dir, files[i])
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(files[i+1]), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// timeout bounds every wait of these tests. Only a failed test waits that long.
const timeout = time.Minute

func client(t testing.TB, b *broker.Broker, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(b.Addr()), kgo.MetadataMinAge(10 * time.Millisecond), kgo.RecordDeliveryTimeout(timeout)}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// read polls until it has n records, and returns them as "topic/partition@offset key=value".
func read(t testing.TB, c *kgo.Client, n int) []string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	var got []string
	for len(got) < n {
		fetches := c.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("read only %q, want %d records (errors: %v)", got, n, fetches.Errors())
		}
		fetches.EachRecord(func(r *kgo.Record) {
			got = append(got, fmt.Sprintf("%s/%d@%d %s=%s", r.Topic, r.Partition, r.Offset, r.Key, r.Value))
		})
	}
	return got
}

func write(t testing.TB, c *kgo.Client, topic, value string) {
	t.Helper()
	if err := c.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr(); err != nil {
		t.Fatalf("%s: %v", topic, err)
	}
}

func names(t testing.TB, c *kgo.Client) []string {
	t.Helper()
	q := kmsg.NewPtrMetadataRequest()
	resp, err := q.RequestWith(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, topic := range resp.Topics {
		if !topic.IsInternal {
			all = append(all, *topic.Topic)
		}
	}
	slices.Sort(all)
	return all
}

func TestFixtures(t *testing.T) {
	t.Parallel()
	b := Start(t, Fixtures(folder(t,
		"topics.jsonl", `{"topic":"orders","partitions":3,"config":{"cleanup.policy":"compact","max.message.bytes":2000000}}`,
		"users.jsonl", `{"user":"alice","password":"secret"}`,
		"acls.jsonl", `{"principal":"User:alice","operations":["read","describe"],"topic":"orders"}`,
		"records/orders.jsonl", `
{"partition":2,"key":"a","value":{"n": 1},"headers":{"z":"1","a":null},"timestamp":"2026-01-31T12:00:00Z"}
{"partition":2,"key":"b","value":null,"timestamp":17}
`,
		"records/plain.jsonl", `{"value_base64":"AP8="}`)))
	c := client(t, b, kgo.ConsumeTopics("orders"))
	got := c.PollFetches(testwait.Context(t)).Records()
	if len(got) != 2 {
		t.Fatalf("got %d records, want 2", len(got))
	}
	r := got[0]
	if r.Partition != 2 || string(r.Key) != "a" || string(r.Value) != `{"n": 1}` || r.Timestamp.UnixMilli() != 1769860800000 ||
		fmt.Sprint(r.Headers) != "[{z [49]} {a []}]" || r.Headers[1].Value != nil {
		t.Errorf("got %+v", r)
	}
	if r = got[1]; r.Value != nil || r.Timestamp.UnixMilli() != 17 || r.Offset != 1 {
		t.Errorf("got %+v", r)
	}
	describe := kmsg.NewPtrDescribeConfigsRequest()
	describe.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders", ConfigNames: []string{"cleanup.policy"}}}
	configs, err := describe.RequestWith(t.Context(), c)
	if err != nil || *configs.Resources[0].Configs[0].Value != "compact" {
		t.Errorf("cleanup.policy is not compact: %+v, %v", configs, err)
	}
	users, err := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest().RequestWith(t.Context(), c)
	if err != nil || len(users.Results) != 1 || users.Results[0].User != "alice" || len(users.Results[0].CredentialInfos) != 2 {
		t.Errorf("got the users %+v, %v; want alice with two mechanisms", users, err)
	}
}

// Records of fixtures are usually older than the default retention of seven days. They stay until
// the next reset, and so do those that a reset has loaded. Records of clients are deleted as ever.
func TestRetentionKeepsFixtures(t *testing.T) {
	t.Parallel()
	b := Start(t, Set("log.retention.check.interval.ms", "1"), Fixtures(folder(t,
		"records/orders.jsonl", `{"key":"a","value":"old","timestamp":"2020-01-31T12:00:00Z"}`)))
	// franz-go counts the time for the delivery from the timestamp of the record.
	c := client(t, b, kgo.AllowAutoTopicCreation(), kgo.RecordDeliveryTimeout(0))
	for i := range 2 {
		// Two topics, because a round of retention may be in progress.
		for _, topic := range []string{"first", "second"} {
			topic += fmt.Sprint(i)
			old := &kgo.Record{Topic: topic, Value: []byte("v"), Timestamp: time.UnixMilli(1)}
			if err := c.ProduceSync(t.Context(), old).FirstErr(); err != nil {
				t.Fatal(err)
			}
			awaitStart(t, c, topic, 1)
		}
		if got := earliest(t, c, "orders"); got != 0 {
			t.Errorf("after %d resets, the topic of the fixtures begins at %d", i, got)
		}
		Reset(t, b)
	}
}

// awaitStart waits until partition 0 of a topic begins at an offset.
func awaitStart(t testing.TB, c *kgo.Client, topic string, want int64) {
	t.Helper()
	for end := time.Now().Add(timeout); earliest(t, c, topic) != want; {
		if time.Now().After(end) {
			t.Fatalf("%s still does not begin at %d", topic, want)
		}
	}
}

// earliest returns the first offset of partition 0.
func earliest(t testing.TB, c *kgo.Client, topic string) int64 {
	t.Helper()
	q := kmsg.NewPtrListOffsetsRequest()
	q.ReplicaID = -1
	partition := kmsg.NewListOffsetsRequestTopicPartition()
	partition.Timestamp = -2
	q.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{partition}}}
	resp, err := q.RequestWith(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	return resp.Topics[0].Partitions[0].Offset
}

// Clients of every kind stay connected over a reset, and go on without an error. A topic that a
// test made is gone, and a new one of that name is empty.
func TestReset(t *testing.T) {
	t.Parallel()
	b := Start(t, Fixtures(folder(t,
		"topics.jsonl", `{"topic":"orders","partitions":1}`,
		"records/orders.jsonl", `{"key":"k","value":"given"}`)))
	producer := client(t, b, kgo.AllowAutoTopicCreation())
	group := client(t, b, kgo.ConsumeTopics("orders", "own"), kgo.ConsumerGroup("g"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	alone := client(t, b, kgo.ConsumeTopics("orders", "own"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	want := []string{"orders/0@0 k=given", "orders/0@1 =new", "own/0@0 =mine"}
	for round := range 3 {
		if got := names(t, producer); !slices.Equal(got, []string{"orders"}) {
			t.Fatalf("round %d: the topics are %q, want only orders", round, got)
		}
		write(t, producer, "own", "mine")
		write(t, producer, "orders", "new")
		for name, c := range map[string]*kgo.Client{"group": group, "alone": alone} {
			got := read(t, c, len(want))
			if slices.Sort(got); !slices.Equal(got, want) {
				t.Errorf("round %d, %s: got %q, want %q", round, name, got, want)
			}
		}
		if err := group.CommitUncommittedOffsets(t.Context()); err != nil {
			t.Fatal(err)
		}
		Reset(t, b)
	}
}

// A reset aborts the open transaction of a producer, which can then begin another one.
func TestResetOfATransaction(t *testing.T) {
	t.Parallel()
	b := Start(t, Fixtures(folder(t, "topics.jsonl", `{"topic":"a","partitions":1}`)))
	producer := client(t, b, kgo.TransactionalID("x"))
	reader := client(t, b, kgo.ConsumeTopics("a"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	for round := range 3 {
		value := fmt.Sprint("committed", round)
		if err := producer.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		write(t, producer, "a", value)
		if err := producer.EndTransaction(t.Context(), kgo.TryCommit); err != nil {
			t.Fatalf("round %d: %v", round, err)
		}
		if got, want := read(t, reader, 1), "a/0@0 ="+value; got[0] != want {
			t.Errorf("round %d: got %q, want %q", round, got, want)
		}
		if err := producer.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		write(t, producer, "a", "open")
		Reset(t, b)
		if err := producer.EndTransaction(t.Context(), kgo.TryAbort); err != nil {
			t.Fatalf("round %d: %v", round, err)
		}
	}
}

// The members of a share group go on at the beginning of the logs.
func TestResetOfAShareGroup(t *testing.T) {
	t.Parallel()
	b := Start(t, Fixtures(folder(t, "topics.jsonl", `{"topic":"a","partitions":1}`)),
		Set("group.share.min.heartbeat.interval.ms", "50"), Set("group.share.heartbeat.interval.ms", "50"))
	producer := client(t, b)
	alter := kmsg.NewPtrIncrementalAlterConfigsRequest()
	earliest := "earliest"
	alter.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "s",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: &earliest}}}}
	if resp, err := alter.RequestWith(t.Context(), producer); err != nil || resp.Resources[0].ErrorCode != 0 {
		t.Fatalf("%+v, %v", resp, err)
	}
	member := client(t, b, kgo.ConsumeTopics("a"), kgo.ShareGroup("s"))
	for round := range 3 {
		for i := range 3 {
			write(t, producer, "a", fmt.Sprint(round, i))
		}
		want := []string{fmt.Sprintf("a/0@0 =%d 0", round), fmt.Sprintf("a/0@1 =%d 1", round), fmt.Sprintf("a/0@2 =%d 2", round)}
		if got := read(t, member, 3); !slices.Equal(got, want) {
			t.Errorf("round %d: got %q, want %q", round, got, want)
		}
		Reset(t, b)
	}
}

func TestFixturesWithAMistake(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ file, text, want string }{
		{"topics.jsonl", "{\"topic\":\"a\"}\n\n{\"topic\":\"b\",\"partition\":3}", `topics.jsonl:3: unknown field "partition"`},
		{"topics.jsonl", `{"topic":"a","partitions":0}`, "topics.jsonl:1: partitions: want at least 1, not 0"},
		{"topics.jsonl", `{"topic":"a","partitions":"3"}`, "topics.jsonl:1: partitions: want an integer, not a JSON string"},
		{"topics.jsonl", `{"topic":"a b"}`, "topics.jsonl:1: Topic name is invalid: 'a b' contains"},
		{"topics.jsonl", `{"topic":"a","config":{"retention.ms":"long"}}`, "topics.jsonl:1: Invalid value long for configuration retention.ms"},
		{"topic.jsonl", `{"topic":"a"}`, "topic.jsonl: unknown file"},
		{"groups.jsonl", `{"group":"g","config":{"share.auto.offset.reset":"first"}}`, "groups.jsonl:1: Invalid value"},
		{"groups.jsonl", `{"group":"g","config":{"retention.ms":1}}`, "groups.jsonl:1: Unknown group config name: retention.ms"},
		{"users.jsonl", `{"user":"a","password":"b","mechanisms":["PLAIN"]}`, `users.jsonl:1: mechanisms: want SCRAM-SHA-256 or SCRAM-SHA-512, not "PLAIN"`},
		{"acls.jsonl", `{"principal":"User:a","operations":["read"],"topic":"sal*"}`, `acls.jsonl:1: the ACL can never match`},
		{"acls.jsonl", `{"principal":"User:a","operations":["read"]}`, `acls.jsonl:1: want one of "topic"`},
		{"acls.jsonl", `{"principal":"User:a","operations":["read"],"topic":"t","pattern":"match"}`, `acls.jsonl:1: `},
		{"records/t.jsonl", "{\"value\":1}\n{\"value\":", "records/t.jsonl:2: the JSON object does not end on this line"},
		{"records/t.jsonl", `{"value":1,"partition":7}`, "records/t.jsonl:1: partition: topic t has no partition 7"},
		{"records/t.jsonl", `{"value":1,"timestamp":"today"}`, `records/t.jsonl:1: timestamp: want milliseconds`},
		{"records/t.jsonl", `{"value":1,"headers":["k"]}`, "records/t.jsonl:1: headers: want an object"},
	} {
		dir, data := folder(t, c.file, c.text), filepath.Join(t.TempDir(), "data")
		start := func(fixtures string) string {
			return record(func(r *recorder) { Start(r, Fixtures(fixtures), Set("log.dirs", data)) })
		}
		if got := start(dir); !strings.Contains(got, c.want) {
			t.Errorf("%s with %s: got %q, want %q", c.file, c.text, got, c.want)
		}
		// The next start has to load all of the corrected folder.
		if got := start(folder(t, "topics.jsonl", `{"topic":"a"}`)); got != "" {
			t.Errorf("with a corrected folder: %s", got)
		}
	}
}

// A process that was killed during a reset begins it again at its next start.
func TestUnfinishedReset(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	b := Start(t, Set("log.dirs", data), Fixtures(folder(t, "topics.jsonl", `{"topic":"a"}`)))
	write(t, client(t, b, kgo.AllowAutoTopicCreation()), "b", "old")
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	if b = Start(t, Set("log.dirs", data)); len(names(t, client(t, b))) != 2 {
		t.Fatal("a restart changed the topics")
	}
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(data, "reset.unfinished"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if got := names(t, client(t, Start(t, Set("log.dirs", data)))); len(got) != 0 {
		t.Errorf("the topics %q are there after the reset was completed", got)
	}
}

func BenchmarkReset(b *testing.B) {
	var topics strings.Builder
	for i := range 100 {
		fmt.Fprintf(&topics, `{"topic":"t%d","partitions":3}`+"\n", i)
	}
	weir := Start(b, Fixtures(folder(b, "topics.jsonl", topics.String())))
	c := client(b, weir)
	for b.Loop() {
		b.StopTimer()
		for i := range 100 {
			c.Produce(b.Context(), &kgo.Record{Topic: fmt.Sprint("t", i), Value: []byte("v")}, nil)
		}
		if err := c.Flush(b.Context()); err != nil {
			b.Fatal(err)
		}
		b.StartTimer()
		Reset(b, weir)
	}
}
