package mask_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/internal/testkit/testwait"
	"weir/proxy"
	"weir/proxy/filter"
	"weir/proxy/filter/mask"
)

// startProxy starts a proxy with the filter in front of a broker.
func startProxy(t testing.TB, broker string, c mask.Config) string {
	t.Helper()
	f, err := mask.New(c)
	if err != nil {
		t.Fatal(err)
	}
	p, err := proxy.Start(proxy.Config{Clusters: []proxy.Cluster{{
		Upstream: []string{broker}, Listen: "127.0.0.1:0", Filters: []filter.Filter{f},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	return p.Addr()
}

func newClient(t testing.TB, addr string, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(addr), kgo.AllowAutoTopicCreation(),
		kgo.MetadataMinAge(10*time.Millisecond), kgo.FetchMaxWait(50*time.Millisecond))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

// readRecords reads n records of topics from their beginning.
func readRecords(t testing.TB, addr string, n int, options ...kgo.Opt) (all []*kgo.Record) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	client := newClient(t, addr, append(options, kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))...)
	for len(all) < n {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("after %d records: %v", len(all), err)
		}
		all = append(all, fetches.Records()...)
	}
	slices.SortFunc(all, func(a, b *kgo.Record) int { return int(a.Offset - b.Offset) })
	return all
}

// Clients of the proxy see the records of the broker, but for the masked fields.
func TestProxy(t *testing.T) {
	b := brokertest.Start(t)
	customer := func(i int) []byte { return fmt.Appendf(nil, `{"id": %d,"email":"ann%d@example.com","n":1.0}`, i, i) }
	count := 0
	codecs := []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
	}
	for i, codec := range codecs {
		producer := newClient(t, b.Addr(), kgo.ProducerBatchCompression(codec), kgo.TransactionalID(fmt.Sprint(i)))
		for _, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
			if err := producer.BeginTransaction(); err != nil {
				t.Fatal(err)
			}
			records := []*kgo.Record{
				{Topic: "customers", Key: customer(i), Value: customer(i), Headers: []kgo.RecordHeader{{Key: "h", Value: []byte("v")}}},
				{Topic: "customers", Key: []byte("k")},
				{Topic: "customers", Value: []byte("no JSON")},
			}
			if err := producer.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
				t.Fatal(err)
			}
			if err := producer.EndTransaction(t.Context(), end); err != nil {
				t.Fatal(err)
			}
		}
		count += 3
	}
	rule := mask.Rule{Topics: []string{"cust*"}, Clients: []string{"dev*"}, Remove: []string{"email"}}
	addr := startProxy(t, b.Addr(), mask.Config{Unreadable: "null", Rules: []mask.Rule{rule}})
	committed := []kgo.Opt{kgo.ConsumeTopics("customers"), kgo.FetchIsolationLevel(kgo.ReadCommitted())}
	want := readRecords(t, b.Addr(), count, committed...)
	same := readRecords(t, addr, count, append(committed, kgo.ClientID("service"))...)
	got := readRecords(t, addr, count, append(committed, kgo.ClientID("dev1"))...)
	for i, w := range want {
		if !bytes.Equal(same[i].Value, w.Value) {
			t.Errorf("a client without a rule gets %q", same[i].Value)
		}
		value := bytes.Replace(w.Value, fmt.Appendf(nil, `,"email":"ann%d@example.com"`, i/3), nil, 1)
		headers := len(w.Headers)
		if string(w.Value) == "no JSON" {
			value = nil
			headers = 1
		}
		g := got[i]
		if g.Offset != w.Offset || !g.Timestamp.Equal(w.Timestamp) || !bytes.Equal(g.Key, w.Key) || g.Attrs != w.Attrs ||
			len(g.Headers) != headers || !bytes.Equal(g.Value, value) || (g.Value == nil) != (value == nil) {
			t.Errorf("record %d of the broker: %+v\nof the proxy: %+v, %q", i, w, g, g.Value)
		}
		if string(w.Value) == "no JSON" && (g.Headers[0].Key != "weir-mask" || string(g.Headers[0].Value) != "the value is not valid JSON") {
			t.Errorf("%+v", g.Headers)
		}
	}
}

// A consumer of a masked topic and of others reads both. With unreadable: error, it stops at a
// record that cannot be masked.
func TestUnreadable(t *testing.T) {
	b := brokertest.Start(t)
	producer := newClient(t, b.Addr())
	records := []*kgo.Record{
		{Topic: "plain", Value: []byte("text")}, {Topic: "masked", Value: []byte(`{"a":{"b":5}}`)}, {Topic: "broken", Value: []byte("text")},
	}
	if err := producer.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	addr := startProxy(t, b.Addr(), mask.Config{Unreadable: "error", Rules: []mask.Rule{
		{Topics: []string{"masked", "broken"}, Replace: []mask.Replacement{{Path: "a.b", With: "0"}}},
	}})
	got := readRecords(t, addr, 2, kgo.ConsumeTopics("masked", "plain"))
	for _, r := range got {
		if want := map[string]string{"plain": "text", "masked": `{"a":{"b":0}}`}[r.Topic]; string(r.Value) != want {
			t.Errorf("%s: %s", r.Topic, r.Value)
		}
	}
	client := newClient(t, addr, kgo.ConsumeTopics("broken"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.KeepRetryableFetchErrors())
	fetches := client.PollFetches(testwait.Context(t))
	if fetches.NumRecords() > 0 || fetches.Err() == nil || fetches.Err() != kerr.CorruptMessage {
		t.Errorf("%d records, %v", fetches.NumRecords(), fetches.Err())
	}
}
