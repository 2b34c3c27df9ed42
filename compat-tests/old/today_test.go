package old

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
)

// readFrom reads a partition from an offset to its end with a client of today.
func readFrom(t *testing.T, b *compat.Broker, topic string, next int64) []record {
	t.Helper()
	// With the markers of transactions, the last offset always arrives.
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.KeepControlRecords(),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(next)}}))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var records []record
	for end := compat.EndOffset(t, b, topic, 0); next < end; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatal(err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			next = r.Offset + 1
			if !r.Attrs.IsControl() {
				records = append(records,
					record{r.Offset, r.Timestamp.UnixMilli(), orNull(r.Key), orNull(r.Value)})
			}
		})
	}
	return records
}

// writeToday writes with a client of today, with headers and in a transaction. The marker of the
// transaction takes an offset, which old clients cannot see.
func writeToday(t *testing.T, addr, topic string, codecs []string) {
	t.Helper()
	compressions := map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(),
	}
	for _, codec := range codecs {
		client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.DefaultProduceTopic(topic),
			kgo.ProducerBatchCompression(compressions[codec]), kgo.TransactionalID(topic),
			kgo.RecordPartitioner(kgo.ManualPartitioner()))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		if err := client.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		var records []*kgo.Record
		for _, value := range []string{firstValue, "second"} {
			r := kgo.KeyStringRecord("today/"+codec, value)
			r.Headers = []kgo.RecordHeader{{Key: "only", Value: []byte("for new clients")}}
			records = append(records, r)
		}
		if err := client.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if err := client.EndTransaction(t.Context(), kgo.TryCommit); err != nil {
			t.Fatal(err)
		}
	}
}
