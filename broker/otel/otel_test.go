package otel

import (
	"compress/gzip"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	common "go.opentelemetry.io/proto/otlp/common/v1"
	otlp "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"weir/protocol"
	"weir/protocol/record"
)

// collector is an OpenTelemetry collector that keeps what it gets.
type collector struct {
	*httptest.Server
	t      *testing.T
	answer func(w http.ResponseWriter) // may be nil

	lock   sync.Mutex
	spans  []*otlp.Span
	heads  []http.Header
	source []*common.KeyValue
	came   chan struct{}
}

func newCollector(t *testing.T, answer func(w http.ResponseWriter)) *collector {
	c := &collector{t: t, answer: answer, came: make(chan struct{}, 1000)}
	c.Server = httptest.NewServer(c)
	t.Cleanup(c.Close)
	return c
}

func (c *collector) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	defer func() { c.came <- struct{}{} }()
	body := io.Reader(r.Body)
	if r.Header.Get("Content-Encoding") == "gzip" {
		plain, err := gzip.NewReader(body)
		if err != nil {
			c.t.Error(err)
			return
		}
		body = plain
	}
	b, err := io.ReadAll(body)
	var d otlp.TracesData
	if err := proto.Unmarshal(b, &d); err != nil || r.URL.Path != "/v1/traces" || r.Method != http.MethodPost {
		c.t.Errorf("%s %s: %v", r.Method, r.URL, err)
	}
	if err != nil {
		return // the exporter has gone
	}
	c.lock.Lock()
	defer c.lock.Unlock()
	c.heads = append(c.heads, r.Header)
	for _, x := range d.ResourceSpans {
		c.source = x.Resource.Attributes
		for _, s := range x.ScopeSpans {
			c.spans = append(c.spans, s.Spans...)
		}
	}
	if c.answer != nil {
		c.answer(w)
	}
}

// exporter returns an exporter to the collector, and what it logs after Close.
func (c *collector) exporter(environ ...string) (*Exporter, *strings.Builder) {
	var log strings.Builder
	environ = append([]string{"OTEL_EXPORTER_OTLP_ENDPOINT=" + c.URL, "OTEL_BSP_SCHEDULE_DELAY=1"}, environ...)
	e := New(environ, "1.2", slog.New(slog.NewTextHandler(&log, nil)))
	if e == nil {
		c.t.Fatalf("%q: there is no exporter: %s", environ, &log)
	}
	e.closeWait = time.Minute // on a busy machine, the collector can take long
	c.t.Cleanup(e.Close)
	return e, &log
}

func text(list []*common.KeyValue) string {
	var all []string
	for _, a := range list {
		value := a.Value.GetStringValue()
		if n, ok := a.Value.Value.(*common.AnyValue_IntValue); ok {
			value = fmt.Sprint(n.IntValue)
		}
		all = append(all, a.Key+"="+value)
	}
	return strings.Join(all, " ")
}

// produce returns a request with one record for each trace context. An empty one has no header.
func produce(codec record.Codec, contexts ...string) *kmsg.ProduceRequest {
	b := record.Builder{Codec: codec}
	for _, c := range contexts {
		if c == "" {
			b.Add(1, nil, []byte("v"))
			continue
		}
		b.Add(1, nil, []byte("v"), record.Header{Key: "a", Value: []byte("b")}, record.Header{Key: "traceparent", Value: []byte(c)})
	}
	q := kmsg.NewPtrProduceRequest()
	q.Topics = []kmsg.ProduceRequestTopic{{TopicID: [16]byte{7}, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: 3, Records: b.Bytes()}}}}
	return q
}

func topicName(id protocol.UUID) string {
	if id == (protocol.UUID{7}) {
		return "orders"
	}
	return ""
}

const (
	traceA = "4bf92f3577b34da6a3ce929d0e0e4736"
	spanA  = "00f067aa0ba902b7"
	first  = "00-" + traceA + "-" + spanA + "-01"
	second = "00-" + traceA + "-00f067aa0ba902b8-01"
	silent = "00-" + traceA + "-00f067aa0ba902b9-00"
)

func TestExport(t *testing.T) {
	c := newCollector(t, nil)
	e, _ := c.exporter("OTEL_EXPORTER_OTLP_HEADERS=api-key=a%20b,x=1", "OTEL_EXPORTER_OTLP_TRACES_HEADERS=api-key=own%3D",
		"OTEL_SERVICE_NAME=kafka", "OTEL_RESOURCE_ATTRIBUTES=service.name=no,deployment.environment.name=test", "OTEL_EXPORTER_OTLP_COMPRESSION=gzip")
	began := time.Unix(100, 5)
	s := e.Begin(produce(record.Zstd, "", first, first), topicName)
	s.Name, s.ClientID, s.Remote, s.Local, s.Node = "Produce", Text([]byte("app\xff")), "10.0.0.1:5000", "[::1]:9092", 2
	s.Start, s.End, s.Code = began, began.Add(time.Second), protocol.NotLeaderOrFollower
	e.End(s)
	e.End(e.Begin(produce(record.Uncompressed, first, second, "nonsense"), topicName))
	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Group = strings.Repeat("g", 5000)
	e.End(e.Begin(commit, topicName))
	e.Close()
	if len(c.spans) != 3 {
		t.Fatalf("%d spans", len(c.spans))
	}
	if exported, dropped := e.Counts(); exported != 3 || dropped != 0 {
		t.Errorf("exported %d, dropped %d", exported, dropped)
	}
	got := c.spans[0]
	if id := fmt.Sprintf("%x %x", got.TraceId, got.ParentSpanId); id != traceA+" "+spanA || len(got.SpanId) != 8 || len(got.Links) != 0 {
		t.Errorf("ids %s, links %v", id, got.Links)
	}
	if got.Name != "Produce orders" || got.Kind != otlp.Span_SPAN_KIND_SERVER || got.Status.GetCode() != otlp.Status_STATUS_CODE_ERROR ||
		got.StartTimeUnixNano != 100_000_000_005 || got.EndTimeUnixNano != 101_000_000_005 {
		t.Errorf("%v", got)
	}
	want := "messaging.system=kafka messaging.operation.name=Produce messaging.operation.type=send messaging.destination.name=orders " +
		"messaging.destination.partition.id=3 messaging.client.id=app\uFFFD messaging.batch.message_count=3 client.address=10.0.0.1 client.port=5000 " +
		"server.address=::1 server.port=9092 weir.node.id=2 error.type=NOT_LEADER_OR_FOLLOWER"
	if text(got.Attributes) != want {
		t.Errorf("got  %s\nwant %s", text(got.Attributes), want)
	}
	if got := c.spans[1]; len(got.Links) != 2 || got.ParentSpanId != nil || fmt.Sprintf("%x", got.TraceId) == traceA || got.Status != nil {
		t.Errorf("a request of two traces: %v", got)
	}
	if got := text(c.spans[2].Attributes); !strings.Contains(got, "group.name="+strings.Repeat("g", maxText)+" ") {
		t.Errorf("the group is cut off wrongly: %s", got)
	}
	if h := c.heads[0]; h.Get("Api-Key") != "own=" || h.Get("X") != "" || h.Get("Content-Type") != "application/x-protobuf" {
		t.Errorf("headers %v", h)
	}
	if got := text(c.source); !strings.HasPrefix(got, "service.name=kafka deployment.environment.name=test service.version=1.2 service.instance.id=") {
		t.Errorf("the resource is %s", got)
	}
}

// A collector that does not answer costs spans, and nothing else.
func TestSlowCollector(t *testing.T) {
	stuck := make(chan struct{})
	c := newCollector(t, func(http.ResponseWriter) { <-stuck })
	e, _ := c.exporter("OTEL_BSP_MAX_QUEUE_SIZE=10", "OTEL_BSP_MAX_EXPORT_BATCH_SIZE=1")
	e.End(e.Begin(kmsg.NewPtrMetadataRequest(), topicName))
	for range 1000 {
		e.End(e.Begin(kmsg.NewPtrMetadataRequest(), topicName))
	}
	if _, dropped := e.Counts(); dropped < 1000-11 {
		t.Errorf("%d spans were dropped, with room for 10", dropped)
	}
	close(stuck)
	e.Close()
	if exported, dropped := e.Counts(); exported+dropped != 1001 || exported < 10 {
		t.Errorf("exported %d, dropped %d", exported, dropped)
	}
}

// A message is sent again if the collector cannot take it now, and only then.
func TestRefusals(t *testing.T) {
	for _, x := range []struct {
		status, tries     int
		body              string
		exported, dropped int64
		log               string
	}{
		{http.StatusServiceUnavailable, 5, "", 0, 2, "it responded with status 503 Service Unavailable"},
		{http.StatusBadRequest, 1, "", 0, 2, "it responded with status 400 Bad Request"},
		{http.StatusTemporaryRedirect, 1, "", 0, 2, "it responded with status 307 Temporary Redirect"},
		{http.StatusOK, 1, "\x0a\x06\x08\x01\x12\x02no", 1, 1, ""},
		{http.StatusOK, 1, "\x0a\xff\xff\xff", 2, 0, ""},
		{http.StatusOK, 1, "", 2, 0, ""},
	} {
		c := newCollector(t, func(w http.ResponseWriter) {
			w.Header().Set("Location", "/elsewhere")
			w.WriteHeader(x.status)
			_, _ = io.WriteString(w, x.body)
		})
		e, log := c.exporter("OTEL_BSP_MAX_EXPORT_BATCH_SIZE=2", "OTEL_BSP_SCHEDULE_DELAY=60000")
		e.retryPause = time.Microsecond // no span has been sent yet
		e.End(e.Begin(kmsg.NewPtrMetadataRequest(), topicName))
		e.End(e.Begin(kmsg.NewPtrMetadataRequest(), topicName))
		for range x.tries {
			<-c.came
		}
		e.Close()
		if exported, dropped := e.Counts(); exported != x.exported || dropped != x.dropped || len(c.heads) != x.tries {
			t.Errorf("%d %q: %d tries, exported %d, dropped %d", x.status, x.body, len(c.heads), exported, dropped)
		}
		if !strings.Contains(log.String(), x.log) || strings.Contains(log.String(), "cannot export spans") != (x.log != "") {
			t.Errorf("%d: the log is %s", x.status, log)
		}
	}
}

// The trace of a record decides whether its request has a span, unless the sampler ignores it.
func TestSamplers(t *testing.T) {
	none := produce(record.Uncompressed, "")
	for _, x := range []struct {
		sampler, arg string
		// a request without a trace, of a recorded one, and of another
		other, recorded, unwanted bool
	}{
		{"", "", true, true, false},
		{"always_on", "", true, true, true},
		{"always_off", "", false, false, false},
		{"traceidratio", "0", false, false, false},
		{"traceidratio", "1", true, true, true},
		{"traceidratio", "2", true, true, true},
		{"parentbased_always_off", "", false, true, false},
		{"parentbased_traceidratio", "0", false, true, false},
		{"jaeger_remote", "", true, true, false},
	} {
		s, _, err := readSettings([]string{"OTEL_TRACES_EXPORTER=otlp", "OTEL_TRACES_SAMPLER=" + x.sampler, "OTEL_TRACES_SAMPLER_ARG=" + x.arg})
		if err != nil {
			t.Fatal(err)
		}
		e := &Exporter{settings: *s}
		for q, want := range map[*kmsg.ProduceRequest]bool{none: x.other, produce(record.Uncompressed, first): x.recorded, produce(record.Uncompressed, silent): x.unwanted} {
			if got := e.Begin(q, topicName) != nil; got != want {
				t.Errorf("%s %s: a span %v, want %v", x.sampler, x.arg, got, want)
			}
		}
	}
	s, _, _ := readSettings([]string{"OTEL_TRACES_EXPORTER=otlp", "OTEL_TRACES_SAMPLER=traceidratio", "OTEL_TRACES_SAMPLER_ARG=0.25"})
	e, n := &Exporter{settings: *s}, 0
	for range 4000 {
		if e.Begin(none, topicName) != nil {
			n++
		}
	}
	if n < 800 || n > 1200 {
		t.Errorf("%d of 4000 requests have a span, with a ratio of 0.25", n)
	}
}

func TestSettings(t *testing.T) {
	for _, x := range []struct {
		environ string
		url     string // "" for no spans
		says    string // a part of the error or of a warning
	}{
		{"", "", ""},
		{"OTEL_SERVICE_NAME=x OTEL_TRACES_SAMPLER=nonsense", "", ""},
		{"OTEL_TRACES_EXPORTER=otlp", "http://localhost:4318/v1/traces", ""},
		{"OTEL_EXPORTER_OTLP_ENDPOINT=http://c:1/", "http://c:1/v1/traces", ""},
		{"OTEL_EXPORTER_OTLP_ENDPOINT=https://c/otlp", "https://c/otlp/v1/traces", ""},
		{"OTEL_EXPORTER_OTLP_ENDPOINT=http://c:1 OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=http://d:2/x", "http://d:2/x", ""},
		{"OTEL_EXPORTER_OTLP_ENDPOINT=http://c:1 OTEL_SDK_DISABLED=TRUE", "", ""},
		{"OTEL_EXPORTER_OTLP_ENDPOINT=http://c:1 OTEL_TRACES_EXPORTER=none", "", ""},
		{"OTEL_EXPORTER_OTLP_ENDPOINT=http://c:1 OTEL_TRACES_EXPORTER=zipkin", "", "OTEL_TRACES_EXPORTER: zipkin is not supported"},
		{"OTEL_EXPORTER_OTLP_ENDPOINT=http://c:", "", "OTEL_EXPORTER_OTLP_ENDPOINT: there is no port after the colon"},
		{"OTEL_EXPORTER_OTLP_ENDPOINT=c:1", "", "OTEL_EXPORTER_OTLP_ENDPOINT: it must begin with http://"},
		{"OTEL_EXPORTER_OTLP_ENDPOINT=http://c:1 OTEL_EXPORTER_OTLP_PROTOCOL=grpc", "", "OTEL_EXPORTER_OTLP_PROTOCOL: grpc is not supported, only http/protobuf"},
		{"OTEL_EXPORTER_OTLP_ENDPOINT=http://c:1 OTEL_EXPORTER_OTLP_CERTIFICATE=testdata/missing", "", "OTEL_EXPORTER_OTLP_CERTIFICATE: open testdata/missing"},
		{"OTEL_EXPORTER_OTLP_ENDPOINT=http://c:1 OTEL_EXPORTER_OTLP_CERTIFICATE=doc.go", "", "there is no certificate in doc.go"},
		{"OTEL_EXPORTER_OTLP_ENDPOINT=http://c:1 OTEL_EXPORTER_OTLP_CLIENT_KEY=doc.go", "", "OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE: "},
		{"OTEL_EXPORTER_OTLP_ENDPOINT=http://c:1 OTEL_EXPORTER_OTLP_TIMEOUT=5s", "http://c:1/v1/traces", `OTEL_EXPORTER_OTLP_TIMEOUT: "5s" is not a positive number`},
		{"OTEL_EXPORTER_OTLP_ENDPOINT=http://c:1 OTEL_EXPORTER_OTLP_HEADERS=secret", "http://c:1/v1/traces", "OTEL_EXPORTER_OTLP_HEADERS: an entry is not of the form key=value"},
		{"OTEL_EXPORTER_OTLP_ENDPOINT=http://c:1 OTEL_TRACES_SAMPLER=xray", "http://c:1/v1/traces", "OTEL_TRACES_SAMPLER: xray is not supported"},
		{"OTEL_EXPORTER_OTLP_ENDPOINT=http://c:1 OTEL_TRACES_SAMPLER=traceidratio OTEL_TRACES_SAMPLER_ARG=NaN", "http://c:1/v1/traces", "OTEL_TRACES_SAMPLER_ARG"},
		{"OTEL_EXPORTER_OTLP_ENDPOINT=http://c:1 OTEL_EXPORTER_OTLP_COMPRESSION=br", "http://c:1/v1/traces", "OTEL_EXPORTER_OTLP_COMPRESSION: br is not supported"},
	} {
		s, warnings, err := readSettings(strings.Fields(x.environ))
		all := append(slices.Clone(warnings), err)
		got := ""
		if s != nil {
			got = s.url.String()
		}
		if says := fmt.Sprint(all); got != x.url || !strings.Contains(says, x.says) || (x.says == "") != (says == "[<nil>]") || strings.Contains(says, "secret") {
			t.Errorf("%s: %q, %s", x.environ, got, says)
		}
	}
}

// Most examples for OpenTelemetry name the port for gRPC.
func TestWrongPort(t *testing.T) {
	for port, want := range map[string]bool{"4317": true, "4318": false} {
		s, _, err := readSettings([]string{"OTEL_EXPORTER_OTLP_ENDPOINT=http://user:secret@c:" + port})
		if err != nil {
			t.Fatal(err)
		}
		var log strings.Builder
		e := &Exporter{settings: *s, log: slog.New(slog.NewTextHandler(&log, nil))}
		e.logChange(io.ErrUnexpectedEOF)
		if text := log.String(); strings.Contains(text, "4318 for HTTP") != want || strings.Contains(text, "secret") {
			t.Errorf("port %s: %s", port, text)
		}
	}
}

func TestParseOrigin(t *testing.T) {
	for text, want := range map[string]bool{
		first: true, silent: true, "": false, first[:54]: false, first + "-x": false, "cc" + first[2:] + "-x": true, "cc" + first[2:] + "x": false, "ff" + first[2:]: false,
		strings.ToUpper(first): false, "00-" + strings.Repeat("0", 32) + "-" + spanA + "-01": false, "00-" + traceA + "-" + strings.Repeat("0", 16) + "-01": false,
		strings.Replace(first, "4", "g", 1): false, strings.Replace(first, "-", "_", 1): false,
	} {
		if o, ok := parseOrigin([]byte(text)); ok != want || ok && (fmt.Sprintf("%x", o.trace) != traceA || o.sampled != (text != silent)) {
			t.Errorf("%q: %v %v", text, o, ok)
		}
	}
}

// Requests that are not valid get no parent, and do no harm.
func TestBadRecords(t *testing.T) {
	good := produce(record.Gzip, first).Topics[0].Partitions[0].Records
	for cut := range len(good) {
		q := produce(record.Uncompressed, "")
		q.Topics[0].Partitions[0].Records = slices.Concat(good[:cut], []byte(strings.Repeat("\xff", cut%7)))
		originsOf(q)
		countRecords(q)
	}
	huge := record.Builder{Codec: record.Zstd}
	huge.Add(1, nil, make([]byte, 2*maxPlain), record.Header{Key: "traceparent", Value: []byte(first)})
	b := huge.Bytes()
	if len(b) > maxCompressed {
		t.Fatalf("the batch has %d bytes", len(b))
	}
	if err := record.RecordsWithin(b, maxPlain, func(*record.Record) bool { return true }); err != record.ErrTooLarge {
		t.Errorf("2 MB of zeros: %v", err)
	}
}
