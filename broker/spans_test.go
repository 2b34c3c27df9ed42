package broker_test

import (
	"context"
	"encoding/hex"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	common "go.opentelemetry.io/proto/otlp/common/v1"
	spans "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
	"weir/broker/otel"
	"weir/config"
)

// A producer that is part of a trace and a consumer cause spans that a collector gets, with their
// errors.
func TestSpans(t *testing.T) {
	const trace, parent = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"
	got := make(chan *spans.Span, 10_000)
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		var d spans.TracesData
		if err == nil {
			err = proto.Unmarshal(body, &d)
		}
		if err != nil {
			t.Error(err)
			return
		}
		for _, s := range d.ResourceSpans[0].ScopeSpans[0].Spans {
			got <- s
		}
	}))
	defer collector.Close()
	log := slog.New(slog.DiscardHandler)
	e := otel.New([]string{"OTEL_EXPORTER_OTLP_ENDPOINT=" + collector.URL, "OTEL_BSP_SCHEDULE_DELAY=1"}, "", log)
	defer e.Close()
	source, err := config.FromSets([]string{"log.dirs=" + t.TempDir(), "listeners=PLAINTEXT://127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	static, _, err := config.Resolve(source)
	if err != nil {
		t.Fatal(err)
	}
	b, err := broker.Start(t.Context(), broker.Config{Settings: static, Logger: log, Spans: e})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	ctx, cancel := context.WithTimeout(t.Context(), testbed.Patience)
	defer cancel()
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.ClientID("shop"), kgo.AllowAutoTopicCreation(), kgo.ConsumeTopics("orders"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	r := &kgo.Record{Topic: "orders", Value: []byte("v"), Headers: []kgo.RecordHeader{{Key: "traceparent", Value: []byte("00-" + trace + "-" + parent + "-01")}}}
	if err := cl.ProduceSync(ctx, r).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if f := cl.PollFetches(ctx); f.Err() != nil || f.NumRecords() != 1 {
		t.Fatal(f.Err())
	}
	wrong := kmsg.NewPtrListOffsetsRequest()
	wrong.ReplicaID = -1
	wrong.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "orders", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: 9}}}}
	if _, err := cl.Broker(int(b.NodeID())).Request(ctx, wrong); err != nil {
		t.Fatal(err)
	}
	want := map[string]bool{"child": true, "topic": true, "error": true}
	for len(want) > 0 {
		select {
		case s := <-got:
			a := map[string]string{}
			for _, x := range s.Attributes {
				if v, ok := x.Value.Value.(*common.AnyValue_StringValue); ok {
					a[x.Key] = v.StringValue
				}
			}
			if s.Name == "Produce orders" && hex.EncodeToString(append(s.TraceId, s.ParentSpanId...)) == trace+parent && a["messaging.client.id"] == "shop" && s.Status == nil {
				delete(want, "child")
			}
			if s.Name == "Fetch orders" && s.EndTimeUnixNano >= s.StartTimeUnixNano && s.StartTimeUnixNano > 0 {
				delete(want, "topic")
			}
			if s.Name == "ListOffsets orders" && a["error.type"] == kerr.UnknownTopicOrPartition.Message {
				delete(want, "error")
			}
		case <-ctx.Done():
			t.Fatalf("no span for %v", want)
		}
	}
	// The exporter counts spans when the collector has answered.
	testbed.Await(t, "weir_spans_exported_total is less than 3", func() string { return "" }, func() bool { return testbed.Scrape(t, b)["weir_spans_exported_total"] >= 3 })
}
