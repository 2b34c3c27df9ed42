package tests_test

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker"
	"weir/broker/brokertest"
	"weir/broker/internal/remote/kafkadata/kafkadatatest"
	"weir/internal/testkit/testwait"
	"weir/protocol"
)

// Consumers get the records that Kafka itself served from its data, at the same offsets, and no
// file of Kafka changes.
func TestSamples(t *testing.T) {
	for _, name := range []string{
		kafkadatatest.Kafka44Stopped, kafkadatatest.Kafka44Killed, kafkadatatest.Kafka39Stopped,
		kafkadatatest.Kafka39Killed, kafkadatatest.Kafka39ZooKeeperStopped,
		kafkadatatest.Kafka39ZooKeeperKilled, kafkadatatest.Kafka28Stopped, kafkadatatest.Kafka28Killed,
		kafkadatatest.Kafka010Stopped, kafkadatatest.Kafka010Killed,
	} {
		t.Run(name, func(t *testing.T) {
			if testing.Short() && !strings.HasPrefix(name, "kafka-4") {
				t.Skip("make test-long also reads the data of older releases")
			}
			dir := filepath.Join(kafkadatatest.Unpack(t, name), "data")
			want := kafkadatatest.ReadAnswers(t, name)
			if strings.Contains(name, "zookeeper") {
				want.Settings = settingsWithoutZooKeeper
			}
			if strings.HasPrefix(name, "kafka-2") { // ZooKeeper has the ids of its topics, too
				for i := range want.Topics {
					want.Topics[i].ID = noID
				}
			}
			before := checksums(t, dir)
			b := start(t, dir)
			checkTopics(t, b, want)
			checkGroups(t, b, want)
			checkRecords(t, b, want, "first")
			if err := b.Close(); err != nil {
				t.Fatal(err)
			}
			b = start(t, dir)
			checkGroups(t, b, want)
			checkRecords(t, b, want, "first", "second")
			if err := b.Close(); err != nil {
				t.Fatal(err)
			}
			if after := checksums(t, dir); !maps.Equal(before, after) {
				t.Error("the files of Kafka have changed")
			}
		})
	}
}

// start runs a broker on Kafka's data. It does not compact topics, so that all records stay.
func start(t testing.TB, dir string, opts ...brokertest.Option) *broker.Broker {
	t.Helper()
	// The records of the samples are older than the default of a week. Their topics keep all
	// records (see TestYearsLater), but those that a test makes from them do not.
	return brokertest.Start(t, append(opts,
		brokertest.Set("log.dirs", dir),
		brokertest.Set("log.retention.ms", "-1"),
		brokertest.Set("log.cleaner.enable", "false"))...)
}

// settingsWithoutZooKeeper are the settings of the topics whose settings ZooKeeper has.
var settingsWithoutZooKeeper = []kafkadatatest.Setting{
	{Of: "TOPIC", Name: "orders-2", Setting: "retention.ms", Value: "-1"},
	{Of: "TOPIC", Name: "prices.v1", Setting: "retention.ms", Value: "-1"},
	{Of: "TOPIC", Name: "__consumer_offsets", Setting: "cleanup.policy", Value: "compact"},
}

// checksums returns the checksums of Kafka's files.
func checksums(t *testing.T, dir string) map[string][32]byte {
	t.Helper()
	sums := map[string][32]byte{}
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.Name() == ".lock" {
			return err
		}
		if e.IsDir() {
			if e.Name() == "__cluster_metadata-9" || e.Name() == "__cluster_metadata-10" {
				return fs.SkipDir
			}
			return nil
		}
		text, err := os.ReadFile(path)
		sums[path] = sha256.Sum256(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return sums
}

func connect(t *testing.T, b *broker.Broker, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(b.Addr()), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.AlwaysRetryEOF(), // a broker that stops can close a connection before responding
		// If compaction has removed the last records, a client learns the end after its wait.
		kgo.FetchMaxWait(100 * time.Millisecond),
	}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// noID is the id of topics in Kafka before 2.8.
var noID = protocol.UUID{}.String()

// checkTopics compares topics, their ids and their settings.
func checkTopics(t *testing.T, b *broker.Broker, want *kafkadatatest.Answers) {
	t.Helper()
	admin := kadm.NewClient(connect(t, b))
	topics, err := admin.ListTopicsWithInternal(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if len(topics) != len(want.Topics) {
		t.Errorf("%d topics, want %d: %v", len(topics), len(want.Topics), topics.Names())
	}
	for _, x := range want.Topics {
		is := topics[x.Topic]
		if len(is.Partitions) != x.Partitions || is.IsInternal != x.Internal ||
			x.ID != noID && x.ID != protocol.UUID(is.ID).String() {
			t.Errorf("topic %s has %d partitions and the id %s, want %+v", x.Topic, len(is.Partitions),
				protocol.UUID(is.ID), x)
		}
	}
	for _, s := range want.Settings {
		if s.Of != "TOPIC" {
			continue
		}
		configs, err := admin.DescribeTopicConfigs(t.Context(), s.Name)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.ContainsFunc(configs[0].Configs, func(c kadm.Config) bool {
			return c.Key == s.Setting && c.MaybeValue() == s.Value
		}) {
			t.Errorf("topic %s does not have %s=%s", s.Name, s.Setting, s.Value)
		}
	}
}

// checkGroups compares the offsets of groups.
func checkGroups(t *testing.T, b *broker.Broker, want *kafkadatatest.Answers) {
	t.Helper()
	admin := kadm.NewClient(connect(t, b))
	for _, o := range want.Offsets {
		// A broker can learn late that the coordinator was unfenced, and franz-go does not retry that.
		var offsets kadm.OffsetResponses
		var err error
		testwait.Condition(t, "the group has a coordinator", func() bool {
			offsets, err = admin.FetchOffsets(t.Context(), o.Group)
			return !errors.Is(err, kerr.CoordinatorNotAvailable)
		})
		if err != nil {
			t.Fatal(err)
		}
		is, ok := offsets.Lookup(o.Topic, o.Partition)
		if !ok || is.At != o.Offset || is.Metadata != o.Metadata {
			t.Errorf("offset %+v, want %+v", is, o)
		}
	}
}

// checkRecords writes a record to each partition, and reads all partitions up to there, with both
// isolation levels. earlier and that record follow those of Kafka.
func checkRecords(t *testing.T, b *broker.Broker, want *kafkadatatest.Answers, added ...string) {
	t.Helper()
	c := connect(t, b)
	starts := map[string]map[int32]kgo.Offset{}
	for _, p := range want.Partitions {
		last := []byte(added[len(added)-1])
		r := kgo.Record{Topic: p.Topic, Partition: p.Partition, Key: last, Value: last}
		if err := c.ProduceSync(t.Context(), &r).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if r.Offset < p.End || r.Offset > p.End+10 {
			t.Errorf("%s-%d continues at offset %d, want %d or a little more", p.Topic, p.Partition, r.Offset, p.End)
		}
		if starts[p.Topic] == nil {
			starts[p.Topic] = map[int32]kgo.Offset{}
		}
		starts[p.Topic][p.Partition] = kgo.NewOffset().At(p.Start)
	}
	if id, epoch, err := c.ProducerID(t.Context()); err != nil || epoch != 0 {
		t.Errorf("producer %d has the epoch %d, so an earlier one had its id (error %v)", id, epoch, err)
	}
	for _, level := range []kgo.IsolationLevel{kgo.ReadUncommitted(), kgo.ReadCommitted()} {
		committed := level == kgo.ReadCommitted()
		reader := connect(t, b, kgo.ConsumePartitions(starts), kgo.FetchIsolationLevel(level))
		got := readAll(t, reader, len(want.Partitions), added[len(added)-1])
		var all []string
		for i := range want.Records {
			if r := &want.Records[i]; !committed || r.Committed || isUnblocked(want, r) {
				all = append(all, describe(r))
			}
		}
		for _, p := range want.Partitions {
			for range added {
				all = append(all, fmt.Sprintf("%s-%d added", p.Topic, p.Partition))
			}
		}
		slices.Sort(all)
		compare(t, fmt.Sprintf("committed: %v", committed), got, all)
	}
}

// isUnblocked reports whether consumers with read_committed get a record only since Weir has ended
// the open transaction in front of it.
func isUnblocked(want *kafkadatatest.Answers, r *kafkadatatest.Record) bool {
	if r.Topic != "transfers" || r.Offset <= 24 {
		return false
	}
	if strings.HasPrefix(*r.Value, "load committed ") { // written while Kafka was killed
		return !slices.ContainsFunc(want.Transactions, func(x kafkadatatest.Transaction) bool {
			return x.ID == "payer-load" && x.State == "Ongoing"
		})
	}
	return *r.Key == "plain" || strings.HasPrefix(*r.Value, "committed ")
}

// compare reports the first differences.
func compare(t *testing.T, what string, got, want []string) {
	t.Helper()
	if slices.Equal(got, want) {
		return
	}
	t.Errorf("%s: %d records, want %d", what, len(got), len(want))
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			t.Errorf("got  %s\nwant %s", got[i], want[i])
			return
		}
	}
}

// readAll reads until each partition has returned the record with the last value.
func readAll(t *testing.T, c *kgo.Client, partitions int, last string) []string {
	t.Helper()
	var got []string
	deadline := time.Now().Add(2 * time.Minute)
	for open := partitions; open > 0; {
		if time.Now().After(deadline) {
			t.Fatalf("%d partitions were not read to the end", open)
		}
		fetches := c.PollFetches(testwait.Context(t))
		if err := fetches.Err(); err != nil {
			t.Fatal(err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if value := string(r.Value); value == "first" || value == "second" || value == "third" {
				got = append(got, fmt.Sprintf("%s-%d added", r.Topic, r.Partition))
				if value == last {
					open--
				}
				return
			}
			got = append(got, describe(recordOf(r)))
		})
	}
	slices.Sort(got)
	return got
}

// recordOf returns a record in the form of the answers.
func recordOf(r *kgo.Record) *kafkadatatest.Record {
	text := func(b []byte) *string {
		if b == nil {
			return nil
		}
		return new(string(b))
	}
	x := &kafkadatatest.Record{
		Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Timestamp: r.Timestamp.UnixMilli(),
		Key: text(r.Key), Value: text(r.Value),
	}
	for _, h := range r.Headers {
		x.Headers = append(x.Headers, [2]*string{&h.Key, text(h.Value)})
	}
	return x
}

// describe returns a record as a line. Padded offsets sort like numbers.
func describe(r *kafkadatatest.Record) string {
	text := func(s *string) string {
		if s == nil {
			return "null"
		}
		return fmt.Sprintf("%q", *s)
	}
	if *cmp.Or(r.Value, new("")) == "of Kafka" { // now, see runKafka
		r.Timestamp = 0
	}
	line := fmt.Sprintf("%s-%d@%08d %d %s=%s", r.Topic, r.Partition, r.Offset, r.Timestamp, text(r.Key),
		text(r.Value))
	for _, h := range r.Headers {
		line += " " + cmp.Or(*h[0], "?") + ":" + text(h[1])
	}
	return line
}
