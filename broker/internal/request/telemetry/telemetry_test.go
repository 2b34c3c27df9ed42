package telemetry

import (
	"bytes"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	common "go.opentelemetry.io/proto/otlp/common/v1"
	otlp "go.opentelemetry.io/proto/otlp/metrics/v1"
	"google.golang.org/protobuf/proto"

	"weir/controller"
	"weir/protocol"
	"weir/protocol/record"
)

// world has Clients with a clock that the test moves.
type world struct {
	*Clients
	t   *testing.T
	now time.Time
	ids byte
	img *controller.Image
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, now: time.Unix(1e9, 0), ids: 10, img: controller.NewImage()}
	w.Clients = New(Config{MaxBytes: 4096, Now: func() time.Time { return w.now }, Log: slog.New(slog.NewTextHandler(io.Discard, nil)),
		NewID: func() protocol.UUID { w.ids++; return protocol.UUID{w.ids} }})
	return w
}

// set changes a subscription; without settings, it is removed.
func (w *world) set(name string, settings ...string) {
	w.t.Helper()
	var records []controller.Record
	for i := 0; i < len(settings); i += 2 {
		r := &controller.ConfigRecord{ResourceType: controller.ClientMetricsConfig, ResourceName: name, Name: settings[i]}
		if settings[i+1] != "" {
			r.Value = &settings[i+1]
		}
		records = append(records, r)
	}
	img, d, err := controller.Merge(w.img, records, w.img.Offset+1, 1)
	if err != nil {
		w.t.Fatal(err)
	}
	w.Apply(w.img, img, d)
	w.img = img
}

func (w *world) subscribe(id protocol.UUID, want protocol.Code) (protocol.UUID, Plan) {
	w.t.Helper()
	id, plan, code := w.Subscribe(id, id, &ClientInfo{ClientID: "app-1", Host: "10.0.0.1", Port: "5"})
	if code != want {
		w.t.Fatalf("got %v for the subscriptions, want %v", code, want)
	}
	return id, plan
}

func (w *world) push(p Push, want protocol.Code) {
	w.t.Helper()
	if code := w.Push(p.ID, &p, &ClientInfo{ClientID: "app-1"}); code != want {
		w.t.Fatalf("got %v for a push, want %v", code, want)
	}
}

func sum(name string, v int64, delta bool, labels ...string) *otlp.Metric {
	p := &otlp.NumberDataPoint{Value: &otlp.NumberDataPoint_AsInt{AsInt: v}}
	for i := 0; i < len(labels); i += 2 {
		p.Attributes = append(p.Attributes, &common.KeyValue{Key: labels[i], Value: &common.AnyValue{Value: &common.AnyValue_StringValue{StringValue: labels[i+1]}}})
	}
	kind := otlp.AggregationTemporality_AGGREGATION_TEMPORALITY_CUMULATIVE
	if delta {
		kind = otlp.AggregationTemporality_AGGREGATION_TEMPORALITY_DELTA
	}
	return &otlp.Metric{Name: name, Data: &otlp.Metric_Sum{Sum: &otlp.Sum{IsMonotonic: true, AggregationTemporality: kind, DataPoints: []*otlp.NumberDataPoint{p}}}}
}

func gauge(name string, v float64) *otlp.Metric {
	return &otlp.Metric{Name: name, Data: &otlp.Metric_Gauge{Gauge: &otlp.Gauge{DataPoints: []*otlp.NumberDataPoint{{Value: &otlp.NumberDataPoint_AsDouble{AsDouble: v}}}}}}
}

func encode(t *testing.T, metrics ...*otlp.Metric) []byte {
	t.Helper()
	b, err := proto.Marshal(&otlp.MetricsData{ResourceMetrics: []*otlp.ResourceMetrics{{ScopeMetrics: []*otlp.ScopeMetrics{{Metrics: metrics}}}}})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// A client pushes what the subscriptions that match it ask for, at the shortest of their intervals.
func TestSubscriptions(t *testing.T) {
	w := newWorld(t)
	if w.Wanted() {
		t.Error("metrics are wanted without a subscription")
	}
	w.set("a", "metrics", "x.,y.", "interval.ms", "1000")
	w.set("b", "metrics", "z.", "interval.ms", "100", "match", "client_id=app")
	w.set("c", "metrics", "y.,w.", "match", "client_id=app-.*,client_source_address=10[.]0.*")
	if !w.Wanted() {
		t.Error("metrics are not wanted with a subscription")
	}
	id, plan := w.subscribe(protocol.UUID{}, protocol.None)
	if !slices.Equal(plan.Metrics, []string{"w.", "x.", "y."}) || plan.IntervalMs != 1000 || id != (protocol.UUID{11}) {
		t.Errorf("client %v got %+v", id, plan)
	}
	w.set("d", "metrics", "*")
	if _, next := w.subscribe(id, protocol.None); !slices.Equal(next.Metrics, []string{"*"}) || next.ID == plan.ID {
		t.Errorf("after a change: %+v", next)
	}
	for _, name := range []string{"a", "b", "c", "d"} {
		w.set(name, "metrics", "", "interval.ms", "", "match", "")
	}
	if w.Wanted() {
		t.Error("metrics are wanted after the last subscription was removed")
	}
}

// Each step is a request and the error code that Kafka's ClientMetricsManager answers.
func TestPushes(t *testing.T) {
	w := newWorld(t)
	w.set("a", "metrics", "*", "interval.ms", "1000")
	id, plan := w.subscribe(protocol.UUID{}, protocol.None)
	w.subscribe(id, protocol.ThrottlingQuotaExceeded)
	p := Push{ID: id, Subscription: plan.ID, Metrics: encode(t, gauge("g", 1.5))}
	w.push(p, protocol.None)
	w.push(p, protocol.ThrottlingQuotaExceeded)
	step := func(change func(p *Push), want protocol.Code) {
		t.Helper()
		w.now = w.now.Add(time.Second)
		q := p
		change(&q)
		w.push(q, want)
	}
	step(func(p *Push) { p.Subscription++ }, protocol.UnknownSubscriptionID)
	w.subscribe(id, protocol.None) // at once, because the client has to ask again
	step(func(p *Push) { p.Codec = 9 }, protocol.UnsupportedCompressionType)
	step(func(p *Push) { p.Metrics = make([]byte, 4097) }, protocol.TelemetryTooLarge)
	step(func(p *Push) { p.Metrics = []byte("no OTLP") }, protocol.InvalidRecord)
	step(func(p *Push) { p.ID = protocol.UUID{} }, protocol.InvalidRequest)
	step(func(p *Push) { p.ID = protocol.UUID{15: 1} }, protocol.InvalidRequest)
	step(func(p *Push) { p.Terminating = true }, protocol.None)
	step(func(*Push) {}, protocol.InvalidRequest)
}

// A push that expands a thousand times is refused, and so is one byte more than the limit.
func TestBomb(t *testing.T) {
	w := newWorld(t)
	w.set("a", "metrics", "*", "interval.ms", "100")
	id, plan := w.subscribe(protocol.UUID{}, protocol.None)
	for _, codec := range []record.Codec{record.Gzip, record.Snappy, record.LZ4, record.Zstd} {
		for _, size := range []int{4097, 4 << 20} {
			bomb := codec.Compress(nil, bytes.Repeat([]byte{0}, size), record.DefaultLevel)
			if want := protocol.InvalidRecord; len(bomb) <= 4096 {
				w.push(Push{ID: id, Subscription: plan.ID, Codec: codec, Metrics: bomb}, want)
			}
			w.now = w.now.Add(time.Second)
		}
		w.push(Push{ID: id, Subscription: plan.ID, Codec: codec, Metrics: codec.Compress(nil, encode(t, gauge("g", 1)), record.DefaultLevel)}, protocol.None)
		w.now = w.now.Add(time.Second)
	}
}

// Differences add up, other values replace the earlier ones.
func TestLatest(t *testing.T) {
	w := newWorld(t)
	w.set("a", "metrics", "*", "interval.ms", "100")
	id, plan := w.subscribe(protocol.UUID{}, protocol.None)
	for _, metrics := range [][]*otlp.Metric{
		{sum("d", 3, true, "topic", "t"), sum("d", 1, true), sum("c", 7, false), gauge("old", 1), gauge("g", 1)},
		{sum("d", 4, true, "topic", "t"), sum("c", 9, false), gauge("g", 2.5), gauge(strings.Repeat("x", 2000), 1)},
	} {
		w.push(Push{ID: id, Subscription: plan.ID, Metrics: encode(t, metrics...)}, protocol.None)
		w.now = w.now.Add(time.Second)
	}
	var got []Series
	w.Latest(func(of protocol.UUID, who ClientInfo, m *Metrics) {
		if of != id || who.ClientID != "app-1" {
			t.Errorf("metrics of %v, %+v", of, who)
		}
		for _, s := range m.Series {
			got = append(got, Series{Name: s.Name, Labels: s.Labels, Value: s.Value, Counter: s.Counter})
		}
	})
	want := []Series{{Name: "c", Value: 9, Counter: true}, {Name: "d", Value: 1, Counter: true},
		{Name: "d", Labels: []Label{{"topic", "t"}}, Value: 7, Counter: true}, {Name: "g", Value: 2.5}}
	if !slices.EqualFunc(got, want, func(a, b Series) bool {
		return a.Name == b.Name && slices.Equal(a.Labels, b.Labels) && a.Value == b.Value && a.Counter == b.Counter
	}) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if w.Disconnected(id); len(w.clients) > 0 || w.bytes != 0 || len(w.conns) > 0 {
		t.Errorf("%d clients with %d bytes are left after the connection ended", len(w.clients), w.bytes)
	}
}

// When a subscription asks for fewer metrics, the others are gone.
func TestNarrowerSubscription(t *testing.T) {
	w := newWorld(t)
	w.set("a", "metrics", "*")
	id, plan := w.subscribe(protocol.UUID{}, protocol.None)
	w.push(Push{ID: id, Subscription: plan.ID, Metrics: encode(t, gauge("x.a", 1), gauge("y.a", 2))}, protocol.None)
	series := func() (names []string) {
		w.Latest(func(_ protocol.UUID, _ ClientInfo, m *Metrics) {
			for _, s := range m.Series {
				names = append(names, s.Name)
			}
		})
		return names
	}
	for _, x := range []struct {
		metrics string
		want    []string
	}{{"*", []string{"x.a", "y.a"}}, {"y.", []string{"y.a"}}, {"", nil}} {
		w.set("a", "metrics", x.metrics)
		w.subscribe(id, protocol.None)
		if got := series(); !slices.Equal(got, x.want) {
			t.Errorf("subscribed to %q: the client has metrics %q, want %q", x.metrics, got, x.want)
		}
	}
	if w.bytes != 0 {
		t.Errorf("%d bytes are counted for no metrics", w.bytes)
	}
}

// The clients that were silent longest make room, by their number and by the size of their metrics.
func TestBounds(t *testing.T) {
	w := newWorld(t)
	w.set("a", "metrics", "*", "interval.ms", "100")
	w.maxClients, w.maxBytes = 20, 3000
	for range 30 {
		id, plan := w.subscribe(protocol.UUID{}, protocol.None)
		w.push(Push{ID: id, Subscription: plan.ID, Metrics: encode(t, gauge(strings.Repeat("x", 300), 1))}, protocol.None)
	}
	if len(w.clients) != 3 || w.order.Len() != 3 || w.bytes > 3000 {
		t.Errorf("%d clients with %d bytes", len(w.clients), w.bytes)
	}
	for range 30 {
		w.subscribe(protocol.UUID{}, protocol.None)
	}
	if len(w.clients) != 20 || w.bytes != 0 {
		t.Errorf("%d clients with %d bytes", len(w.clients), w.bytes)
	}
	w.now = w.now.Add(time.Hour)
	if w.subscribe(protocol.UUID{}, protocol.None); len(w.clients) != 1 {
		t.Errorf("%d clients are left after an hour", len(w.clients))
	}
}
