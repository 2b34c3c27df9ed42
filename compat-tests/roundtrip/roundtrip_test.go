package roundtrip

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/clients"
)

func TestMain(m *testing.M) { compat.Main(m) }

// defaultIDs are patterns for the client ids that the libraries choose for a consumer.
var defaultIDs = map[string]string{
	"java-3.9":            `consumer-.+-1`,
	"java-4.4":            `consumer-.+-1`,
	"confluent-kafka-2.8": `rdkafka`,
	"confluent-kafka":     `rdkafka`,
	"kcat":                `rdkafka`,
	"kafkajs":             `kafkajs`,
	"kafka-python":        `kafka-python-3\.[\d.]+`,
	"aiokafka":            `aiokafka-[\d.]+`,
	"franz-go":            `kgo`,
	"sarama":              `sarama`,
	"kafka-go":            `.+ \(github\.com/segmentio/kafka-go\)`,
}

func TestRoundTrip(t *testing.T) {
	cluster := compat.StartCluster(t, compat.ClusterConfig{Brokers: 3})
	to := clients.Target{Bootstrap: cluster[0].Addr} // clients must find the other brokers
	client := connect(t, to.Bootstrap)
	admin := kadm.NewClient(client)
	clients.Each(t, func(t *testing.T, c clients.Client) {
		t.Parallel()
		topic, group := createTopic(t, client), "group-"+c.Name
		first, second := numbered("first"), numbered("second")
		producer, err := c.Producer(t, to)
		check(t, err)
		check(t, producer.Send(compat.WaitContext(t), topic, first...))

		clients.AwaitCoordinator(t, to, group)
		consumer, err := c.Consumer(t, to, group, topic)
		check(t, err)
		got, err := consumer.Read(compat.WaitContext(t), len(first))
		check(t, err)
		next := map[int32]int64{}
		checkRecords(t, got, first, next)
		if len(next) != partitions {
			t.Fatalf("the records are in the partitions %v, want all %d", slices.Sorted(maps.Keys(next)), partitions)
		}
		// Most clients also commit when they close, so check before that.
		check(t, consumer.Commit(compat.WaitContext(t)))
		checkCommitted(t, admin, group, topic, next)
		checkClientID(t, admin, group, defaultIDs[c.Name])
		check(t, consumer.Close())

		check(t, producer.Send(compat.WaitContext(t), topic, second...))
		check(t, producer.Close())
		checkRecords(t, c.Consume(t, to, group, topic, len(second)), second, next)
		checkCommitted(t, admin, group, topic, next)
	})
}

const partitions = 6

// createTopic creates a topic with three replicas, and waits until all three brokers lead a part of it.
func createTopic(t *testing.T, client *kgo.Client) string {
	t.Helper()
	ctx, admin, topic := compat.WaitContext(t), kadm.NewClient(client), compat.TopicName(t)
	_, err := admin.CreateTopic(ctx, partitions, 3, nil, topic)
	check(t, err)
	compat.AwaitMetadata(t, client)
	// Kafka opens the logs later, and would silently drop what is sent with acks=0 until then.
	for ; ; time.Sleep(10 * time.Millisecond) { // clients can only poll
		ends, err := admin.ListEndOffsets(ctx, topic)
		if err = errors.Join(err, ends.Error()); err == nil {
			break
		} else if ctx.Err() != nil {
			t.Fatal(err)
		}
	}
	topics, err := admin.ListTopics(ctx, topic)
	check(t, err)
	leaders := map[int32]bool{}
	for _, p := range topics[topic].Partitions {
		leaders[p.Leader] = true
	}
	if !maps.Equal(leaders, map[int32]bool{1: true, 2: true, 3: true}) {
		t.Fatalf("the leaders of %s are %v, want all three brokers", topic, slices.Sorted(maps.Keys(leaders)))
	}
	return topic
}

// numbered returns enough keys for each partitioner to use all partitions, and some unusual records.
func numbered(prefix string) []clients.Record {
	records := []clients.Record{
		{Value: prefix + " without a key"},
		{Key: prefix + " without a value"},
		{Key: prefix + " binary", Value: "\x00\xff\r\n: é"},
		{Key: prefix + " large", Value: strings.Repeat("x", 100_000)},
	}
	for i := range 60 {
		records = append(records, clients.Record{Key: fmt.Sprint(prefix, "-key-", i), Value: fmt.Sprint("value-", i)})
	}
	return records
}

// checkRecords checks that a consumer got each record once, and that each partition continued at its
// offset in next, which it advances.
func checkRecords(t *testing.T, got, want []clients.Record, next map[int32]int64) {
	t.Helper()
	missing := slices.Clone(want)
	for _, r := range got {
		if r.Offset != next[r.Partition] {
			t.Fatalf("partition %d continues at offset %d, want %d", r.Partition, r.Offset, next[r.Partition])
		}
		next[r.Partition]++
		i := slices.Index(missing, clients.Record{Key: r.Key, Value: r.Value})
		if i < 0 {
			t.Fatalf("the record %q: %.40q is a duplicate, or was not sent", r.Key, r.Value)
		}
		missing = slices.Delete(missing, i, i+1)
	}
	if len(missing) > 0 {
		t.Fatalf("%d records are missing, such as %q", len(missing), missing[0].Key)
	}
}

func checkCommitted(t *testing.T, admin *kadm.Client, group, topic string, want map[int32]int64) {
	t.Helper()
	offsets, err := admin.FetchOffsets(compat.WaitContext(t), group)
	check(t, errors.Join(err, offsets.Error()))
	got := map[int32]int64{}
	for partition, o := range offsets[topic] {
		got[partition] = o.At
	}
	if !maps.Equal(got, want) {
		t.Fatalf("the committed offsets are %v, want %v", got, want)
	}
}

func checkClientID(t *testing.T, admin *kadm.Client, group, pattern string) {
	t.Helper()
	groups, err := admin.DescribeGroups(compat.WaitContext(t), group)
	check(t, errors.Join(err, groups.Error()))
	var ids []string
	for _, m := range groups[group].Members {
		ids = append(ids, m.ClientID)
	}
	if len(ids) != 1 || !regexp.MustCompile("^"+pattern+"$").MatchString(ids[0]) {
		t.Errorf("the members have the client ids %q, want one like %s", ids, pattern)
	}
}

func connect(t *testing.T, addr string, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(addr))...)
	check(t, err)
	t.Cleanup(c.Close)
	return c
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
