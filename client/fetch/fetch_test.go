package fetch

import (
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/protocol/messageset"
	"weir/protocol/record"
	"weir/proxy/filter"
)

// In every message format, a result ends with the batch that uses up the memory. The offsets have gaps, as after a
// compaction.
func TestDecodeStopsBetweenBatches(t *testing.T) {
	t.Parallel()
	r := &Reader{memory: allowanceWithin(1)}
	for magic := range int8(3) {
		for size, want := range map[int]string{r.memory.response(): "[0] 5", r.memory.response() / 2: "[0 5] 9", 1: "[0 5 9] 10"} {
			var batches []byte
			for _, offset := range []int64{0, 5, 9} {
				b := record.Builder{Codec: record.Gzip, BaseOffset: offset}
				b.Add(1, nil, make([]byte, size))
				var err error
				if magic == 2 {
					batches = b.AppendTo(batches)
				} else if batches, err = messageset.AppendMessages(batches, b.Bytes(), magic, 0); err != nil {
					t.Fatal(err)
				}
			}
			c, s := Chunk{response: new(memory)}, Span{To: 10, End: 10}
			r.fill(&c, s, &kmsg.FetchResponseTopicPartition{RecordBatches: batches}, false)
			r.decode(&c, s)
			var offsets []int64
			for _, r := range c.Records {
				offsets = append(offsets, r.Offset)
			}
			if got := fmt.Sprint(offsets, c.Next); got != want || c.Err != nil {
				t.Errorf("magic %d: got %s, %v, want %s", magic, got, c.Err, want)
			}
		}
	}
}

// A response whose records exceed the memory serves several calls.
func TestFetchReadsEachBatchOnce(t *testing.T) {
	t.Parallel()
	const count = 20
	fetched := batchCounter{counts: map[string]int{}}
	c := newMergeClient(t, startProxy(t, fetched.hook()), kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	var records []*kgo.Record
	for range count {
		records = append(records, kgo.SliceRecord(make([]byte, 600_000)))
	}
	writeLanes(t, c, "t", records)
	r, calls, read, decompressed := wholeTopic(t, c, "t").Reader, 0, 0, 0
	r.Decompress = func(b record.Batch) ([]byte, error) { decompressed++; return DecompressWithin(1 << 20)(b) }
	for next := int64(0); next < count; calls++ {
		chunk := r.Fetch(t.Context(), Span{Begin: next, From: next, To: count, End: count})
		if chunk.Err != nil {
			t.Fatal(chunk.Err)
		}
		next, read = chunk.Next, read+len(chunk.Records)
	}
	if most := fetched.reset(); calls != 5 || read != count || decompressed != count || most != 1 {
		t.Errorf("%d calls read %d records, decompressed %d batches, and fetched one %d times", calls, read, decompressed, most)
	}
}

func TestWrongCRCEndsAPartitionAfterTheIntactBatches(t *testing.T) {
	t.Parallel()
	r := newTestReader(t, filter.OnResponse(func(_ *filter.Exchange, resp *kmsg.FetchResponse) error {
		batches := resp.Topics[0].Partitions[0].RecordBatches
		batches[len(batches)-2]++ // the value c
		return nil
	}))
	got, err := readAll(t, r)
	if e, ok := errors.AsType[*PartitionError](err); got != "ab" || !ok || e.Offset != 2 || !errors.Is(err, protocol.ErrMalformed) {
		t.Errorf("got %q, %v", got, err)
	}
}
