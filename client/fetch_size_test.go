package client

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/internal/sys/budget"
	"weir/internal/testkit/testheap"
	"weir/internal/testkit/testwait"
	"weir/protocol/record"
)

const (
	compressedPartitions = 24
	compressedValue      = 256 << 10
	oversizedValue       = 5 * decodedBytes / 2
	// heldAtMost is twice the memory of the responses, and the batch with which each broker exceeds it.
	heldAtMost = 2*decodedBytes + oversizedValue + 3*(1<<20)
)

// The tests have the memory of a small container.
func init() { decodedMemory = func() int64 { return decodedBytes } }

func TestDecodedMemoryFollowsTheLimit(t *testing.T) {
	for limit, want := range map[int64]int64{0: 8 << 20, 64 << 20: 2 << 20, 128 << 20: 2 << 20, 512 << 20: 4 << 20, 4 << 30: 8 << 20} {
		if got := decodedWithin(budget.Limits{Memory: limit}); got != want {
			t.Errorf("a limit of %d allows %d bytes, want %d", limit, got, want)
		}
	}
}

// compressedTopic is a topic t on three brokers. Its partitions begin with a random record. Then
// follow highly compressed ones, some of them aborted, and one batch that exceeds all bounds.
type compressedTopic struct {
	addr      string
	committed map[int32][]int64 // offsets by partition
	left      int
}

func newCompressedTopic(t *testing.T, codec kgo.CompressionCodec) *compressedTopic {
	t.Helper()
	cluster := brokertest.StartCluster(t, 3)
	topic := &compressedTopic{addr: strings.Join(cluster.Addrs(), ","), committed: map[int32][]int64{}}
	c := topic.connect(t, kgo.TransactionalID("writer"), kgo.ProducerBatchCompression(codec),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(2*oversizedValue))
	ctx := testwait.Context(t)
	if _, err := kadm.NewClient(c.Client).CreateTopic(ctx, compressedPartitions, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	write := func(end kgo.TransactionEndTry, partitions int32, values ...[]byte) {
		if err := c.Client.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		for _, value := range values {
			var records []*kgo.Record
			for p := range partitions {
				records = append(records, &kgo.Record{Topic: "t", Partition: p, Value: value})
			}
			if err := c.ProduceSync(ctx, records...).FirstErr(); err != nil {
				t.Fatal(err)
			}
			for _, r := range records {
				if end == kgo.TryCommit {
					topic.committed[r.Partition] = append(topic.committed[r.Partition], r.Offset)
					topic.left++
				}
			}
		}
		if err := c.Client.EndTransaction(ctx, end); err != nil {
			t.Fatal(err)
		}
	}
	random, zeros := make([]byte, 16<<10), make([]byte, compressedValue)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(random)
	write(kgo.TryCommit, compressedPartitions, random)
	write(kgo.TryCommit, compressedPartitions, slices.Repeat([][]byte{zeros}, 8)...)
	write(kgo.TryAbort, compressedPartitions, zeros, zeros)
	write(kgo.TryCommit, 1, make([]byte, oversizedValue))
	write(kgo.TryCommit, compressedPartitions, zeros, zeros)
	return topic
}

func (c *compressedTopic) connect(t *testing.T, opts ...kgo.Opt) *Client {
	t.Helper()
	client, err := New(Properties{"bootstrap.servers": c.addr}, "test", io.Discard, opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

// take checks that a record is the next committed one of its partition.
func (c *compressedTopic) take(t *testing.T, r *kgo.Record) {
	t.Helper()
	want := c.committed[r.Partition]
	if len(want) == 0 || want[0] != r.Offset {
		t.Fatalf("got offset %d of partition %d, want %v", r.Offset, r.Partition, want)
	}
	c.committed[r.Partition] = want[1:]
	c.left--
}

// largeFetches makes a consumer begin with the fetch size for uncompressed records.
type largeFetches struct{}

func (largeFetches) OnNewClient(c *kgo.Client) {
	l := c.OptValue(kgo.WithDecompressor).(*pollLimit)
	l.size.bytes = decodedBytes
	l.resize()
}

// poll reads all committed records, and returns the size of the largest poll.
func (c *compressedTopic) poll(t *testing.T, opts ...kgo.Opt) (largest int) {
	t.Helper()
	consumer := c.connect(t, append(opts, kgo.ConsumeTopics("t"), kgo.FetchMaxWait(50*time.Millisecond),
		kgo.WithHooks(largeFetches{}))...)
	for ctx := testwait.Context(t); c.left > 0; {
		fetches := consumer.Client.PollFetches(ctx)
		for _, e := range fetches.Errors() {
			if !errors.Is(e.Err, ErrDeferred) {
				t.Fatalf("with %d records left: %v", c.left, e.Err)
			}
		}
		size := 0
		for r := range fetches.RecordsAll() {
			c.take(t, r)
			size += len(r.Value)
		}
		largest = max(largest, size)
	}
	return largest
}

func forEachCodec(t *testing.T, test func(*testing.T, *compressedTopic)) {
	for name, codec := range map[string]kgo.CompressionCodec{"gzip": kgo.GzipCompression(),
		"snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()} {
		if name == "zstd" || !testing.Short() {
			t.Run(name, func(t *testing.T) { test(t, newCompressedTopic(t, codec)) })
		}
	}
}

func TestPollsAreBounded(t *testing.T) {
	t.Parallel()
	forEachCodec(t, func(t *testing.T, topic *compressedTopic) {
		if got := topic.poll(t, kgo.FetchIsolationLevel(kgo.ReadCommitted())); got > heldAtMost {
			t.Errorf("a poll returned %d bytes, want at most %d", got, heldAtMost)
		}
	})
}

// A share consumer loses no record when a response expands more than predicted.
func TestShareConsumerGetsAllAcquiredRecords(t *testing.T) {
	t.Parallel()
	topic := newCompressedTopic(t, kgo.ZstdCompression())
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig,
		ResourceName: "g", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "share.auto.offset.reset", Value: new("earliest")},
			{Name: "share.isolation.level", Value: new("read_committed")}}}}
	if resp, err := req.RequestWith(t.Context(), topic.connect(t).Client); err != nil || resp.Resources[0].ErrorCode != 0 {
		t.Fatal(resp, err)
	}
	topic.poll(t, kgo.ShareGroup("g"))
}

// Fetches grow on ordinary records within the client's options, stay as they are while partitions are
// idle, and shrink with the first highly compressed batch.
func TestFetchSizeFollowsCompression(t *testing.T) {
	t.Parallel()
	zeros := record.Zstd.Compress(nil, make([]byte, 1<<20), record.DefaultLevel)
	for _, test := range []struct {
		option kgo.Opt
		key    kmsg.Key
		grown  int32
	}{
		{kgo.ClientID("defaults"), kmsg.Fetch, decodedBytes},
		{kgo.FetchMaxBytes(100_000), kmsg.Fetch, 100_000},
		{kgo.FetchMaxPartitionBytes(8 << 20), kmsg.Fetch, 16 << 20},
		{kgo.ShareGroup("g"), kmsg.ShareFetch, decodedBytes},
	} {
		c := (&compressedTopic{addr: brokertest.Start(t).Addr()}).connect(t, test.option).Client
		l := c.OptValue(kgo.WithDecompressor).(*pollLimit)
		size := func() int32 { return c.OptValue(kgo.FetchMaxBytes).(int32) }
		respond := func(bytes int) int32 {
			for range 50 {
				l.OnBrokerRead(kgo.BrokerMetadata{}, test.key.Int16(), bytes, 0, 0, nil)
			}
			return size()
		}
		if first, idle, grown := size(), respond(50), respond(16<<20); idle != first || grown != test.grown {
			t.Errorf("the size is %d, %d when idle, and grows to %d, want %d", first, idle, grown, test.grown)
		}
		out, err := l.Decompress(zeros, kgo.CodecZstd)
		if test.key == kmsg.Fetch {
			l.OnFetchBatchRead(kgo.BrokerMetadata{}, "t", 0,
				kgo.FetchBatchMetrics{CompressedBytes: len(zeros), UncompressedBytes: len(out)})
		}
		if err != nil || size() > firstFetchBytes {
			t.Errorf("%s: the size is %d after a highly compressed batch: %v", test.key.Name(), size(), err)
		}
	}
}

func TestDecompressedBatchesAreIndependent(t *testing.T) {
	testheap.Pin(t)
	var want, got [][]byte
	for i, size := range []int{1000, 1000, 2 * decodedBytes, 1000} {
		want = append(want, bytes.Repeat([]byte{byte(i)}, size))
		out, err := decompressor{}.Decompress(record.Zstd.Compress(nil, want[i], record.DefaultLevel), kgo.CodecZstd)
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, out)
	}
	if !slices.EqualFunc(got, want, bytes.Equal) {
		t.Error("a batch has overwritten an earlier one")
	}
}

// While kgo backs off from a deferred partition, it fetches the others. If they are idle, the deferred
// records wait until that fetch ends.
func TestDeferredPartitionsWaitBriefly(t *testing.T) {
	t.Parallel()
	c := (&compressedTopic{addr: brokertest.Start(t).Addr()}).connect(t)
	if wait := c.Client.OptValue(kgo.FetchMaxWait).(time.Duration); wait > fetchWait {
		t.Errorf("a fetch of idle partitions takes %v, want at most %v", wait, fetchWait)
	}
}
