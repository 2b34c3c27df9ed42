package fetch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/broker/fault"
	"weir/client"
	"weir/internal/testkit/testseed"
	"weir/internal/testkit/testwait"
	"weir/protocol"
	"weir/protocol/record"
	"weir/proxy/filter"
)

// A slow machine must not end a merge.
func init() { mergePatience = time.Hour }

func newMergeClient(t *testing.T, addr string, opts ...kgo.Opt) *client.Client {
	t.Helper()
	c, err := client.New(client.Properties{"bootstrap.servers": addr}, "test", io.Discard, append(opts,
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ManualFlushing(), client.RecycleFetches(), kgo.MaxBufferedRecords(1<<20))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// writeLanes creates a topic, and writes each list to a partition in as few batches as possible.
func writeLanes(t *testing.T, c *client.Client, topic string, lists ...[]*kgo.Record) {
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

func wholeTopic(t *testing.T, c *client.Client, name string) TopicRanges {
	t.Helper()
	topics, err := kadm.NewClient(c.Client).ListTopics(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	all := TopicRanges{NewReader(c, topics[name], ReadCommitted), map[int32]Range{}}
	all.Reader.memory = allowanceWithin(1)
	for p, b := range all.Reader.Bounds(t.Context(), topics[name].Partitions.Numbers(), time.Time{}, time.Minute) {
		all.Ranges[p] = Range{b.Start, b.End}
	}
	return all
}

func describeRecord(r *kgo.Record) string {
	return fmt.Sprintf("%s/%d@%d %d %v %x %q", r.Topic, r.Partition, r.Offset, r.Timestamp.UnixMilli(), r.Key == nil,
		crc32.ChecksumIEEE(r.Value), r.Headers)
}

// randomLanes returns partitions whose first batches need several times the least allowance. Some records exceed a
// lane's share, and times are equal or out of order.
func randomLanes(random *rand.Rand) (lists [][]*kgo.Record) {
	for p := range 40 {
		var list []*kgo.Record
		patternWords := 1 + p%2*100 // every other partition compresses well enough to be repacked
		for i := range random.IntN(400) {
			size := 2000
			if random.IntN(200) == 0 {
				size = 200_000
			}
			var pattern []byte
			for range patternWords {
				pattern = binary.BigEndian.AppendUint32(pattern, random.Uint32())
			}
			list = append(list, &kgo.Record{Timestamp: time.UnixMilli(int64(1000 + i + random.IntN(5))),
				Value:   bytes.Repeat(pattern, size/len(pattern)),
				Headers: []kgo.RecordHeader{{Key: fmt.Sprint(i % 3), Value: []byte{byte(i)}}}})
		}
		lists = append(lists, list)
	}
	return lists
}

// mergeModel takes the earliest first record of the lists until they are empty.
func mergeModel(lists [][]*kgo.Record) (merged []string) {
	for {
		if lists = slices.DeleteFunc(lists, func(l []*kgo.Record) bool { return len(l) == 0 }); len(lists) == 0 {
			return merged
		}
		first := 0
		for i := range lists {
			if lists[i][0].Timestamp.Before(lists[first][0].Timestamp) {
				first = i
			}
		}
		merged, lists[first] = append(merged, describeRecord(lists[first][0])), lists[first][1:]
	}
}

// batchCounter counts how often a proxy passes on each batch.
type batchCounter struct {
	sync.Mutex
	counts map[string]int
}

func (c *batchCounter) hook() filter.Hook {
	return filter.OnResponse(func(_ *filter.Exchange, resp *kmsg.FetchResponse) error {
		c.Lock()
		defer c.Unlock()
		for _, topic := range resp.Topics {
			for _, p := range topic.Partitions {
				for b, rest, err := record.Next(p.RecordBatches); err == nil; b, rest, err = record.Next(rest) {
					c.counts[fmt.Sprint(topic.Topic, topic.TopicID, p.Partition, b.BaseOffset())]++
				}
			}
		}
		return nil
	})
}

// reset returns the highest count.
func (c *batchCounter) reset() (most int) {
	c.Lock()
	defer c.Unlock()
	for _, n := range c.counts {
		most = max(most, n)
	}
	c.counts = map[string]int{}
	return most
}

func TestMergeHasTheOrderOfAModel(t *testing.T) {
	var fetched batchCounter
	addr, lists := startProxy(t, fetched.hook()), randomLanes(rand.New(rand.NewPCG(testseed.Get(t), 0)))
	c := newMergeClient(t, addr, kgo.ProducerBatchCompression(kgo.NoCompression()))
	writeLanes(t, c, "a", lists[:15]...)
	writeLanes(t, newMergeClient(t, addr, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(210_000)),
		"b", lists[15:25]...)
	writeLanes(t, newMergeClient(t, addr, kgo.ProducerBatchCompression(kgo.ZstdCompression())), "c", lists[25:]...)
	want, dir := mergeModel(lists), t.TempDir()
	fetched.reset()
	for _, test := range []struct {
		name, tmp string
		memory    allowance
		refetches bool
	}{
		{"memory", filepath.Join(dir, "missing"), 1 << 30, false},
		{"file", dir, allowanceWithin(1), runtime.GOOS == "windows"},
		{"neither", filepath.Join(dir, "missing"), allowanceWithin(1), true},
	} {
		t.Setenv("TMPDIR", test.tmp)
		var topics []TopicRanges
		for i, name := range []string{"a", "b", "c"} {
			topics = append(topics, wholeTopic(t, c, name))
			topics[i].Reader.memory = test.memory
		}
		var got []string
		err := StreamTopics(testwait.Context(t), topics, Stream{ByTime: true, Timeout: time.Minute, Warn: func(text string) { t.Log(text) },
			Take: func(r *kgo.Record) bool { got = append(got, describeRecord(r)); return true },
			Pause: func(Progress) bool {
				names, err := os.ReadDir(dir)
				return err == nil && len(names) == 0 // the file has no name at any time
			}})
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %d records and %v, want %d in the model's order", test.name, len(got), err, len(want))
		}
		if most := fetched.reset(); most > 1 != test.refetches {
			t.Errorf("%s: a batch was fetched %d times", test.name, most)
		}
	}
}

// newFilledMerge returns a merge with the least allowance, whose lanes have received a batch each and are done.
func newFilledMerge(t *testing.T, batches ...record.Batch) (*merge, *stream) {
	t.Helper()
	s := &stream{Reader: &Reader{memory: allowanceWithin(1)}, streams: new(streams), left: map[int32]*position{}}
	for p, b := range batches {
		s.left[int32(p)] = &position{Range: Range{b.NextOffset(), b.NextOffset()}, isDone: true}
	}
	m := newMerge([]*stream{s})
	t.Cleanup(m.file.close)
	for i, l := range m.lanes {
		m.add(l, &Chunk{runs: []run{{data: batches[i]}}, largest: len(batches[i]), response: &memory{size: len(batches[i])}})
		m.fit()
	}
	return m, s
}

func batchOf(codec record.Codec, count, size int) record.Batch {
	b := record.Builder{Codec: codec}
	for i := range count {
		b.Add(int64(i+1), nil, make([]byte, size))
	}
	return b.Bytes()
}

func TestMergeFitsItsBudget(t *testing.T) {
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("a merge has no file there, and this one cannot fetch")
	}
	const lanes, count, size = 40, 500, 1 << 10
	for _, codec := range []record.Codec{record.Uncompressed, record.Zstd} {
		m, _ := newFilledMerge(t, slices.Repeat([]record.Batch{batchOf(codec, count, size)}, lanes)...)
		taken, most := 0, 0
		m.emit(math.MaxInt, false, func(*kgo.Record) bool { taken, most = taken+1, max(most, m.held); return true })
		if taken != lanes*count || most > int(m.budget) || m.held != 0 || len(m.file.free) != int(m.file.slots) {
			t.Errorf("%v: took %d records with %d of %d bytes; %d bytes are left, and %d of %d slots are free", codec, taken, most,
				m.budget, m.held, len(m.file.free), m.file.slots)
		}
		if hasSpilled := m.file.slots > 0; hasSpilled != (codec == record.Uncompressed) {
			t.Errorf("%v: the file has %d slots, but only repacked batches fit the memory", codec, m.file.slots)
		}
	}
}

// A lane fails at the damaged record, also if an eviction has found it earlier.
func TestMergeOfDamagedBatches(t *testing.T) {
	t.Parallel()
	const count, size = 500, 1 << 10
	damaged := batchOf(record.Uncompressed, count, size)
	damaged[len(damaged)-1] = 2 // the last record promises a header
	for _, lanes := range []int{2, 40} {
		m, s := newFilledMerge(t, slices.Repeat([]record.Batch{damaged}, lanes)...)
		taken := 0
		m.emit(math.MaxInt, false, func(*kgo.Record) bool { taken++; return true })
		if runtime.GOOS != "windows" && (taken != lanes*(count-1) || len(s.missed) != lanes) {
			t.Errorf("%d lanes: took %d records, and got %d errors", lanes, taken, len(s.missed))
		}
		for _, err := range s.missed {
			if e, ok := errors.AsType[*PartitionError](err); !ok || e.Offset != count-1 || !errors.Is(err, protocol.ErrMalformed) {
				t.Fatalf("%d lanes: got %v", lanes, err)
			}
		}
	}
}

// Aborted records that are fetched again are counted once.
func TestMergeOfTransactions(t *testing.T) {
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
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	read, aborted := 0, 0
	err = StreamTopics(ctx, []TopicRanges{wholeTopic(t, c, "t")}, Stream{ByTime: true, Timeout: time.Minute, Warn: func(string) {},
		Take:  func(*kgo.Record) bool { read++; return true },
		Pause: func(p Progress) bool { aborted += p.Aborted; return true }})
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
		Take: func(*kgo.Record) bool { return false }, Pause: goOn})
	if err != nil || !strings.Contains(warnings, "not in the order of time") {
		t.Errorf("got %v and the warnings %q", err, warnings)
	}
}

// Reading ahead must not delay the first record, because a quota can hold back the second response for long.
func TestMergeBeginsAfterOneResponse(t *testing.T) {
	t.Parallel()
	c := newMergeClient(t, brokertest.Start(t).Addr(), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(50_000))
	lists := make([][]*kgo.Record, 8)
	for i := range 25 * len(lists) {
		lists[i%len(lists)] = append(lists[i%len(lists)], kgo.SliceRecord(make([]byte, 40_000)))
	}
	writeLanes(t, c, "t", lists...)
	topic, waits := wholeTopic(t, c, "t"), 0
	topic.Reader.memory = 1 << 30
	err := StreamTopics(testwait.Context(t), []TopicRanges{topic}, Stream{ByTime: true, Timeout: time.Minute, Warn: func(string) {},
		Take: func(*kgo.Record) bool { return false }, Pause: func(Progress) bool { waits++; return true }})
	if err != nil || waits != 1 {
		t.Errorf("the first record took %d responses: %v", waits, err)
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
		Take: func(*kgo.Record) bool { got++; return true }, Pause: goOn})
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
