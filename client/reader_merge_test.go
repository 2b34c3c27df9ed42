package client

import (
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
	"weir/broker/fault"
	"weir/internal/testkit/testseed"
	"weir/internal/testkit/testwait"
)

// A slow machine must not end a merge.
func init() { mergePatience = time.Hour }

func newMergeClient(t *testing.T, addr string, opts ...kgo.Opt) *Client {
	t.Helper()
	c, err := New(Properties{"bootstrap.servers": addr}, "test", io.Discard, append(opts,
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ManualFlushing(), kgo.MaxBufferedRecords(1<<20))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// writeLanes creates a topic, and writes each list to a partition in as few batches as possible.
func writeLanes(t *testing.T, c *Client, topic string, lists ...[]*kgo.Record) {
	t.Helper()
	ctx := testwait.Context(t)
	if _, err := kadm.NewClient(c.Client).CreateTopic(ctx, int32(len(lists)), 1, nil, topic); err != nil {
		t.Fatal(err)
	}
	var result kgo.FirstErrPromise
	for p, list := range lists {
		for _, r := range list {
			r.Topic, r.Partition = topic, int32(p)
			c.Client.Produce(ctx, r, result.Promise())
		}
	}
	if err := errors.Join(c.Client.Flush(ctx), result.Err()); err != nil {
		t.Fatal(err)
	}
}

func wholeTopic(t *testing.T, c *Client, name string) TopicRanges {
	t.Helper()
	topics, err := kadm.NewClient(c.Client).ListTopics(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	all := TopicRanges{c.NewReader(topics[name], ReadCommitted), map[int32]Range{}}
	for p, b := range all.Reader.Bounds(t.Context(), topics[name].Partitions.Numbers(), time.Time{}, time.Minute) {
		all.Ranges[p] = Range{b.Start, b.End}
	}
	return all
}

func describeRecord(r *kgo.Record) string {
	return fmt.Sprintf("%s/%d@%d %v %.12q %d %q", r.Topic, r.Partition, r.Offset, r.Key == nil, r.Value, len(r.Value), r.Headers)
}

// The first batches of the partitions need several times the budget, and some records more than a share.
func TestMergeHasTheOrderOfAModel(t *testing.T) {
	t.Parallel()
	c := newMergeClient(t, strings.Join(brokertest.StartCluster(t, 2).Addrs(), ","))
	random := rand.New(rand.NewPCG(testseed.Get(t), 0))
	var lists [][]*kgo.Record
	for range 40 {
		var list []*kgo.Record
		for i := range random.IntN(300) {
			size := 2000
			if random.IntN(200) == 0 {
				size = 200_000
			}
			list = append(list, &kgo.Record{Timestamp: time.UnixMilli(int64(1000 + i + random.IntN(5))),
				Value:   append(fmt.Append(nil, random.Uint32()), make([]byte, size)...),
				Headers: []kgo.RecordHeader{{Key: fmt.Sprint(i), Value: []byte{byte(i)}}}})
		}
		lists = append(lists, list)
	}
	writeLanes(t, c, "a", lists[:25]...)
	writeLanes(t, c, "b", lists[25:]...)
	var got, want []string
	for {
		if lists = slices.DeleteFunc(lists, func(l []*kgo.Record) bool { return len(l) == 0 }); len(lists) == 0 {
			break
		}
		first := 0
		for i := range lists {
			if lists[i][0].Timestamp.Before(lists[first][0].Timestamp) {
				first = i
			}
		}
		want, lists[first] = append(want, describeRecord(lists[first][0])), lists[first][1:]
	}
	err := StreamTopics(testwait.Context(t), []TopicRanges{wholeTopic(t, c, "a"), wholeTopic(t, c, "b")}, Stream{
		ByTime: true, Timeout: time.Minute, Warn: func(text string) { t.Log(text) },
		Take: func(c Chunk) (bool, error) {
			for _, r := range c.Records {
				got = append(got, describeRecord(r.Record))
			}
			return true, nil
		}})
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %d records and %v, want %d in the model's order", len(got), err, len(want))
	}
}

func TestMergeFitsItsBudget(t *testing.T) {
	t.Parallel()
	s := &stream{left: map[int32]*position{}}
	for p := range int32(100) {
		s.left[p] = &position{Range: Range{100, 200}}
	}
	m, batch := newMerge([]*stream{s}), make([]byte, 100<<10)
	for _, l := range m.lanes {
		c := Chunk{memory: 100 * (1<<10 + recordOverhead)}
		for i := range 100 {
			c.Records = append(c.Records, Record{Record: &kgo.Record{Offset: int64(i), Value: batch[i<<10:][:1<<10]}})
		}
		m.add(l, c)
		if m.fit(); m.held > m.budget {
			t.Fatalf("%d bytes wait, want at most %d", m.held, m.budget)
		}
	}
	for _, l := range m.lanes {
		if kept := l.chunks[0].Records; l.From != int64(len(kept)) || l.dropped && &kept[0].Value[0] == &batch[0] {
			t.Fatalf("a lane continues at %d after %d records, or keeps its batch", l.From, len(kept))
		}
	}
}

// Aborted records that are fetched again are counted once.
func TestMergeOfTransactions(t *testing.T) {
	t.Parallel()
	const partitions = 30
	c, ctx := newMergeClient(t, brokertest.Start(t).Addr(), kgo.TransactionalID("t"),
		kgo.ProducerBatchCompression(kgo.NoCompression())), testwait.Context(t)
	var lists [][]*kgo.Record
	for range partitions {
		lists = append(lists, []*kgo.Record{{Value: make([]byte, 200_000), Timestamp: time.UnixMilli(1)}})
	}
	err := c.Client.BeginTransaction()
	writeLanes(t, c, "t", lists...)
	err = errors.Join(err, c.Client.EndTransaction(ctx, kgo.TryCommit), c.Client.BeginTransaction())
	for p := range int32(partitions) {
		c.Client.Produce(ctx, &kgo.Record{Topic: "t", Partition: p}, nil)
	}
	if err := errors.Join(err, c.Client.Flush(ctx), c.Client.EndTransaction(ctx, kgo.TryAbort)); err != nil {
		t.Fatal(err)
	}
	read, aborted := 0, 0
	err = StreamTopics(ctx, []TopicRanges{wholeTopic(t, c, "t")}, Stream{ByTime: true, Timeout: time.Minute, Warn: func(string) {},
		Take: func(c Chunk) (bool, error) {
			read, aborted = read+len(c.Records), aborted+c.Aborted
			return true, nil
		}})
	if err != nil || read != partitions || aborted != partitions {
		t.Errorf("%d records were read, and %d aborted: %v", read, aborted, err)
	}
}

// The records of other partitions do not wait until the stream gives up on one.
func TestMergeContinuesWithoutAStalledPartition(t *testing.T) {
	defer func(old time.Duration) { mergePatience = old }(mergePatience)
	mergePatience = 50 * time.Millisecond
	b := brokertest.Start(t)
	c := newMergeClient(t, b.Addr())
	writeLanes(t, c, "bad", []*kgo.Record{kgo.StringRecord("late")})
	writeLanes(t, c, "good", []*kgo.Record{kgo.StringRecord("a")})
	brokertest.Control(t, b).Inject(brokertest.Fault{Keys: []string{"Fetch"}, Topic: "bad", Error: "KAFKA_STORAGE_ERROR", Times: fault.Always})
	var warnings string
	err := StreamTopics(testwait.Context(t), []TopicRanges{wholeTopic(t, c, "bad"), wholeTopic(t, c, "good")}, Stream{
		ByTime: true, Timeout: time.Hour, Warn: func(text string) { warnings += text },
		Take: func(c Chunk) (bool, error) { return len(c.Records) == 0, nil }})
	if err != nil || !strings.Contains(warnings, "not in the order of time") {
		t.Errorf("got %v and the warnings %q", err, warnings)
	}
}

func TestStreamWaitsForAQuota(t *testing.T) {
	b := brokertest.Start(t, brokertest.Set("quota.window.num", "2"))
	c := newMergeClient(t, b.Addr(), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(15_000))
	var records []*kgo.Record
	for range 25 {
		records = append(records, kgo.SliceRecord(make([]byte, 10_000)))
	}
	writeLanes(t, c, "t", records)
	quota := kadm.AlterClientQuotaEntry{Entity: kadm.ClientQuotaEntity{{Type: "client-id"}},
		Ops: []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 100_000}}}
	if _, err := kadm.NewClient(c.Client).AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{quota}); err != nil {
		t.Fatal(err)
	}
	topic, got := wholeTopic(t, c, "t"), 0
	err := StreamTopics(testwait.Context(t), []TopicRanges{topic}, Stream{Timeout: time.Hour, Warn: func(string) {},
		Take: func(c Chunk) (bool, error) { got += len(c.Records); return true, nil }})
	if err != nil || got != len(records) {
		t.Errorf("got %d of %d records, %v", got, len(records), err)
	}
}

func TestUnansweredFetchIsNotCaughtUp(t *testing.T) {
	for age, want := range map[time.Duration]bool{-time.Hour: false, time.Hour: true} {
		s := &stream{left: map[int32]*position{0: {busy: true, launched: time.Now().Add(-age)}}}
		if s.isBehind() != want {
			t.Errorf("with a fetch of the age %v, isBehind is %t", age, !want)
		}
	}
}
