package mask_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/protocol/record"
	"weir/proxy/filter"
	"weir/proxy/filter/mask"
)

// Consumers advance past omitted records, also if a response has no others. Tombstones pass.
func TestUnreadableRecordsAreOmitted(t *testing.T) {
	b := brokertest.Start(t)
	for i, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.ZstdCompression()} {
		producer := newClient(t, b.Addr(), kgo.ProducerBatchCompression(codec), kgo.TransactionalID(fmt.Sprint(i)), kgo.ManualFlushing())
		text := strings.Repeat("text ", 100)
		for _, c := range []struct {
			end    kgo.TransactionEndTry
			values []string
		}{
			{kgo.TryAbort, []string{text}}, {kgo.TryAbort, []string{text, "{}"}},
			{kgo.TryCommit, []string{text, text}}, {kgo.TryCommit, []string{text, `{"a":1}`, "", text}},
		} {
			if err := producer.BeginTransaction(); err != nil {
				t.Fatal(err)
			}
			for _, value := range c.values {
				r := &kgo.Record{Topic: "t", Key: []byte("k")}
				if value != "" {
					r.Value = []byte(value)
				}
				producer.Produce(t.Context(), r, nil)
			}
			if err := producer.Flush(t.Context()); err != nil {
				t.Fatal(err)
			}
			if err := producer.EndTransaction(t.Context(), c.end); err != nil {
				t.Fatal(err)
			}
		}
	}
	addr := startProxy(t, b.Addr(), mask.Config{Rules: []mask.Rule{{Topics: []string{"t"}, Remove: []string{"a"}}}})
	for _, maxBytes := range []int32{1, 1 << 20} {
		var got []string
		for _, r := range readRecords(t, addr, 4, kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
			kgo.FetchMaxPartitionBytes(maxBytes)) {
			got = append(got, fmt.Sprintf("%d %s %t", r.Offset, r.Value, r.Value == nil))
		}
		if want := []string{"9 {} false", "10  true", "22 {} false", "23  true"}; !slices.Equal(got, want) {
			t.Errorf("with fetches of %d bytes: got %q, want %q", maxBytes, got, want)
		}
	}
}

func TestOmittedRecordsAreCounted(t *testing.T) {
	var log strings.Builder
	f, err := mask.New(mask.Config{Log: slog.New(slog.NewTextHandler(&log, nil)),
		Rules: []mask.Rule{{Topics: []string{"t"}, Remove: []string{"a"}}}})
	if err != nil {
		t.Fatal(err)
	}
	for range 3 {
		var b record.Builder
		b.Add(1, nil, []byte("secret"))
		b.Add(1, nil, []byte("secret"))
		x := &filter.Exchange{Context: t.Context(), Key: int16(kmsg.Fetch), Version: 12}
		filter.NewChain(f).Begin(x)
		if _, err := x.Request(&kmsg.FetchRequest{Version: 12, Topics: []kmsg.FetchRequestTopic{{Topic: "t"}}}); err != nil {
			t.Fatal(err)
		}
		partitions := []kmsg.FetchResponseTopicPartition{{RecordBatches: b.Bytes()}}
		if err := x.Response(&kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Topic: "t", Partitions: partitions}}}); err != nil {
			t.Fatal(err)
		}
		if got := record.Batch(partitions[0].RecordBatches); len(got) != record.HeaderSize || got.Count() != 0 ||
			got.NextOffset() != 2 || !got.CheckCRC() {
			t.Fatalf("the batch is %x, want only its header", got)
		}
	}
	counts := map[string]float64{}
	f.Metrics(func(m filter.Metric) { counts[m.Name] = m.Value })
	if got := counts["unreadable_records_total"]; got != 6 {
		t.Errorf("the metric is %v, want 6", got)
	}
	if text := log.String(); strings.Count(text, "\n") != 1 || strings.Contains(text, "secret") ||
		!strings.Contains(text, `topic=t partition=0 records=2 total=2 offset=1 reason="the value is not valid JSON"`) {
		t.Errorf("the log is %q", text)
	}
}
