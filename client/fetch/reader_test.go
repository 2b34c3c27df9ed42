package fetch

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/client"
	"weir/internal/testkit/testwait"
	"weir/protocol/record"
	"weir/proxy"
	"weir/proxy/filter"
)

type hooks []filter.Hook

func (h hooks) Hooks() []filter.Hook { return h }

// startProxy returns the address of a proxy in front of a new broker.
func startProxy(t *testing.T, h ...filter.Hook) string {
	t.Helper()
	p, err := proxy.Start(proxy.Config{Clusters: []proxy.Cluster{{Upstream: []string{brokertest.Start(t).Addr()},
		Listen: "127.0.0.1:0", Filters: []filter.Filter{hooks(h)}}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Close() })
	return p.Addr()
}

// newTestReader returns a reader of a topic with the records a, b and c, through a proxy.
func newTestReader(t *testing.T, h ...filter.Hook) *Reader {
	t.Helper()
	c, err := client.New(client.Properties{"bootstrap.servers": startProxy(t, h...)}, "test", io.Discard, kgo.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	for _, value := range []string{"a", "b", "c"} {
		if err := c.ProduceSync(testwait.Context(t), &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	topics, err := kadm.NewClient(c.Client).ListTopics(t.Context(), "t")
	if err != nil {
		t.Fatal(err)
	}
	return NewReader(c, topics["t"], ReadCommitted)
}

func goOn(Progress) bool { return true }

func readAll(t *testing.T, r *Reader) (values string, err error) {
	err = StreamTopics(testwait.Context(t), []TopicRanges{{r, map[int32]Range{0: {0, 3}}}}, Stream{Timeout: time.Millisecond,
		Warn: func(string) {}, Pause: goOn, Take: func(r *kgo.Record) bool { values += string(r.Value); return true }})
	return values, err
}

// Bounds waits for a leader that is about to take over, and not for one that denies the request.
func TestBoundsWaitForNewLeader(t *testing.T) {
	t.Parallel()
	var code atomic.Int32
	r := newTestReader(t, filter.OnResponse(func(_ *filter.Exchange, resp *kmsg.ListOffsetsResponse) error {
		resp.Topics[0].Partitions[0].ErrorCode = int16(code.Swap(0))
		return nil
	}))
	for first, want := range map[*kerr.Error]Bounds{
		kerr.NotLeaderForPartition:    {Stable: 3, End: 3},
		kerr.TopicAuthorizationFailed: {Err: kerr.TopicAuthorizationFailed},
	} {
		code.Store(int32(first.Code))
		if got := r.Bounds(t.Context(), []int32{0}, time.Time{}, 0)[0]; got != want {
			t.Errorf("after %v: got %+v, want %+v", first, got, want)
		}
	}
}

// Records that retention deletes under a reader are reported, and the others are read.
func TestStreamReportsDeletedRecords(t *testing.T) {
	t.Parallel()
	r := newTestReader(t)
	p := client.TopicPartition{Topic: "t"}
	if _, err := r.client.DeleteRecords(t.Context(), []client.TopicPartition{p}, map[client.TopicPartition]int64{p: 2}); err != nil {
		t.Fatal(err)
	}
	if got, err := readAll(t, r); got != "c" || !strings.Contains(fmt.Sprint(err), "offsets 0 to 1 were deleted") {
		t.Errorf("got %q, %v", got, err)
	}
}

// Empty responses mean a compacted end of the log only if the offsets are on the leader's disk.
func TestEmptyResponses(t *testing.T) {
	t.Parallel()
	var localStart atomic.Int64
	r := newTestReader(t, filter.OnResponse(func(_ *filter.Exchange, resp *kmsg.FetchResponse) error {
		resp.Topics[0].Partitions[0].RecordBatches = nil
		return nil
	}), filter.OnResponse(func(_ *filter.Exchange, resp *kmsg.ListOffsetsResponse) error {
		resp.Topics[0].Partitions[0].Offset = localStart.Load()
		return nil
	}))
	for start, want := range []error{nil, errNoRecords} {
		localStart.Store(int64(start))
		_, err := readAll(t, r)
		c := r.Fetch(t.Context(), Span{To: 3, End: 3})
		if !errors.Is(err, want) || !errors.Is(c.Err, want) || want == nil && c.Next != 3 {
			t.Errorf("the local log starts at %d: got %v and %+v, want %v", start, err, c, want)
		}
	}
}

// Kafka cuts a response off at its size limit, and compaction can leave a batch without records.
func TestEmptyBatchBeforeCutOffBatch(t *testing.T) {
	t.Parallel()
	r := newTestReader(t, filter.OnResponse(func(_ *filter.Exchange, resp *kmsg.FetchResponse) error {
		p := &resp.Topics[0].Partitions[0]
		if first := record.Batch(p.RecordBatches); first.BaseOffset() == 0 {
			empty := kmsg.RecordBatch{Length: record.HeaderSize - 12, Magic: 2, ProducerID: -1}
			empty.CRC = int32(crc32.Checksum(empty.AppendTo(nil)[21:], crc32.MakeTable(crc32.Castagnoli)))
			p.RecordBatches = append(empty.AppendTo(nil), first[first.Size():][:record.HeaderSize]...)
		}
		return nil
	}))
	if c := r.Fetch(t.Context(), Span{To: 3, End: 3}); c.Err != nil || c.Next != 1 {
		t.Errorf("got %+v, want offset 1 next", c)
	}
	if got, err := readAll(t, r); got != "bc" || err != nil {
		t.Errorf("got %q, %v, want the records b and c", got, err)
	}
}

// A frozen broker accepts connections, and kgo would wait for minutes.
func TestBoundsOfSilentLeader(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for the timeout")
	}
	t.Parallel()
	var requests atomic.Int32
	r := newTestReader(t, filter.Hook{Key: int16(kmsg.ListOffsets), Before: func(*filter.Exchange) error {
		requests.Add(1)
		<-t.Context().Done()
		return io.EOF
	}})
	impatient, err := client.Like(r.client.Client, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer impatient.Close()
	r.client = impatient
	err = r.Bounds(testwait.Context(t), []int32{0}, time.Time{}, 0)[0].Err
	if fmt.Sprint(err) != "broker 1 is unreachable: no response within 3s" || requests.Load() != 1 {
		t.Errorf("got the error %v after %d requests", err, requests.Load())
	}
}
