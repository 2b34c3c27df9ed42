package registry

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/clients"
)

var rewrite = flag.Bool("rewrite", false, "record the serializers again, for the tests of cmd/weir")

const idHeader = "__value_schema_id"

// A step is a line of a recording. cmd/weir/serializers_test.go describes the fields.
type step struct {
	Reset      bool                 `json:"reset,omitempty"`
	Topic      string               `json:"topic,omitempty"`
	Context    string               `json:"schemaContext,omitempty"`
	Format     string               `json:"format,omitempty"`
	Message    string               `json:"message,omitempty"`
	Fault      string               `json:"fault,omitempty"`
	Value      json.RawMessage      `json:"value,omitempty"`
	Serialized []clients.Serialized `json:"serialized,omitempty"`
	Accepted   []clients.Serialized `json:"accepted,omitempty"`
	Requests   []request            `json:"requests,omitempty"`
}

type request struct {
	Method string          `json:"method"`
	Path   string          `json:"path"`
	Status int             `json:"status"`
	Body   json.RawMessage `json:"body"`
}

// recorder is a proxy of a registry. It keeps the requests that have a body, without repetitions.
type recorder struct {
	lock     sync.Mutex
	requests []request
	taken    int
}

func (r *recorder) RoundTrip(q *http.Request) (*http.Response, error) {
	if q.Body == nil {
		return http.DefaultTransport.RoundTrip(q)
	}
	body, err := io.ReadAll(q.Body)
	if err != nil {
		return nil, err
	}
	q.Body = io.NopCloser(bytes.NewReader(body))
	response, err := http.DefaultTransport.RoundTrip(q)
	if err != nil {
		return nil, err
	}
	r.lock.Lock()
	defer r.lock.Unlock()
	sent := request{q.Method, q.URL.RequestURI(), response.StatusCode, body}
	if !slices.ContainsFunc(r.requests, func(old request) bool { return reflect.DeepEqual(old, sent) }) {
		r.requests = append(r.requests, sent)
	}
	return response, nil
}

// take returns the new requests. With forget, later ones do not count as repetitions of earlier ones.
func (r *recorder) take(forget bool) []request {
	r.lock.Lock()
	defer r.lock.Unlock()
	fresh := r.requests[r.taken:]
	if forget {
		r.requests = nil
	}
	r.taken = len(r.requests)
	return fresh
}

func must[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func sameJSON(a, b []byte) bool {
	var x, y any
	return json.Unmarshal(a, &x) == nil && json.Unmarshal(b, &y) == nil && reflect.DeepEqual(x, y)
}

func (c cluster) weir(t *testing.T, input string, args ...string) string {
	t.Helper()
	return output(t, input, slices.Concat([]string{must(compat.Binary())(t)}, args, []string{"-b", c.broker.Addr})...)
}

func (c cluster) produce(t *testing.T, topic string, records ...clients.Serialized) {
	t.Helper()
	client := must(kgo.NewClient(kgo.SeedBrokers(c.broker.Addr), kgo.AllowAutoTopicCreation()))(t)
	defer client.Close()
	for _, s := range records {
		r := &kgo.Record{Topic: topic, Value: s.Data}
		if s.Header != nil {
			r.Headers = []kgo.RecordHeader{{Key: idHeader, Value: s.Header}}
		}
		if err := client.ProduceSync(compat.WaitContext(t), r).FirstErr(); err != nil {
			t.Fatalf("%s: %v", topic, err)
		}
	}
}

func (c cluster) consume(t *testing.T, topic string, offset int64) clients.Serialized {
	t.Helper()
	client := must(kgo.NewClient(kgo.SeedBrokers(c.broker.Addr),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(offset)}})))(t)
	defer client.Close()
	fetches := client.PollRecords(compat.WaitContext(t), 1)
	r := must(fetches.Records(), fetches.Err())(t)[0]
	if len(r.Headers) > 0 {
		return clients.Serialized{Data: r.Value, Header: r.Headers[0].Value}
	}
	return clients.Serialized{Data: r.Value}
}

func checkRead(t *testing.T, convert clients.Convert, setup clients.Setup, record clients.Serialized, want string) {
	t.Helper()
	if got, err := convert(setup, record); err != nil || !sameJSON(got.Value, []byte(want)) {
		t.Errorf("%s: %q with header %q is deserialized as %s, want %s; error %v", setup.Topic, record.Data, record.Header,
			got.Value, want, err)
	}
}

// TestSerializers exchanges each sample between Weir and each serializer, in two contexts, before and after a reset.
func TestSerializers(t *testing.T) {
	for _, s := range clients.Serializers {
		t.Run(s.Name, func(t *testing.T) {
			console := compat.FreeAddress(t)
			b := compat.Start(t, "schema.registry.listeners=127.0.0.1:0", "reset.enable=true", "http.listeners="+console)
			x := exchange{cluster: cluster{broker: b, url: registryOf(t, b)}, row: s, convert: s.Start(t, "", "")}
			proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(x.url))(t))
			proxy.Transport = &x.recorder
			server := httptest.NewServer(proxy)
			defer server.Close()
			x.recordedURL = server.URL

			x.round(t, 0, true)
			compat.Reset(t, "http://"+console+"/reset")
			x.steps = append(x.steps, step{Reset: true, Requests: x.take(true)})
			x.round(t, 0, false) // with the ids that it has cached, which no subject has
			x.round(t, 1, true)
			if !t.Failed() {
				checkRecording(t, s.Name, x.steps)
			}
		})
	}
}

// exchange is the state of a row in TestSerializers.
type exchange struct {
	cluster
	recorder
	row         clients.Serializer
	convert     clients.Convert
	recordedURL string
	steps       []step
}

// round runs a step for each sample and context. The deserializers are always the first instances.
func (x *exchange) round(t *testing.T, instance int, weirWrites bool) {
	for _, context := range []string{"", ".team"} {
		all, path := samples(""), ""
		if context != "" {
			all, path = append(all[1:], all[0]), "/contexts/"+context // so that its ids have other meanings
		}
		for _, sample := range all {
			s := step{Topic: sample.Topic + context, Context: context, Format: sample.Format, Message: sample.Message, Value: []byte(sample.value)}
			if sample.Topic == besideMap || sample.Format == "PROTOBUF" && x.row.IndexFault == clients.NoIndex {
				s.Fault = x.row.IndexFault
			}
			if s.Fault == clients.NoIndex && len(sample.Index) > 1 {
				continue
			}
			setup := sample.Setup
			setup.Topic, setup.URL = s.Topic, x.recordedURL+path
			for _, location := range []string{"prefix", "header"} {
				if setup.InHeader = location == "header"; setup.InHeader && !x.row.HasHeaders {
					continue
				}
				writer := setup
				writer.Instance = instance
				record, err := x.convert(writer, clients.Serialized{Value: s.Value})
				if err != nil || setup.InHeader != (record.Header != nil) {
					t.Fatalf("%s, id in the %s: got header %q, error %v", s.Topic, location, record.Header, err)
				}
				s.Serialized = append(s.Serialized, record)
				x.produce(t, s.Topic, record)
				if s.Fault != "" && s.Fault != clients.NoIndex {
					continue // its deserializer has the same fault
				}
				checkRead(t, x.convert, setup, record, sample.value)
				if weirWrites {
					offset := compat.EndOffset(t, x.broker, s.Topic, 0)
					args := []string{"produce", s.Topic, "--readable", "--schema-registry", x.url + path, "--schema-id-in", location}
					if s.Message != "" {
						args = append(args, "--message", s.Message)
					}
					x.weir(t, sample.value, args...)
					s.Accepted = append(s.Accepted, x.consume(t, s.Topic, offset))
					checkRead(t, x.convert, setup, s.Accepted[len(s.Accepted)-1], sample.value)
				}
			}
			if s.Fault == "" || s.Fault == clients.NoIndex {
				lines := x.weir(t, "", "consume", s.Topic, "--readable", "--schema-registry", x.url+path)
				for line := range strings.SplitSeq(strings.TrimSpace(lines), "\n") {
					if !sameJSON([]byte(line), s.Value) {
						t.Errorf("%s: weir consume prints %q, want %s", s.Topic, line, s.Value)
					}
				}
			}
			s.Requests = x.take(false)
			x.steps = append(x.steps, s)
		}
	}
}

// checkRecording fails if a recording is out of date, because the quick test would then prove nothing.
func checkRecording(t *testing.T, name string, steps []step) {
	path := filepath.Join(must(compat.Root())(t), "cmd", "weir", "testdata", "serializers", name+".jsonl")
	var text []byte
	for _, s := range steps {
		text = append(append(text, must(json.Marshal(s))(t)...), '\n')
	}
	old, _ := os.ReadFile(path) // a missing recording differs
	got, want := normalized(t, text), normalized(t, old)
	switch {
	case reflect.DeepEqual(got, want):
	case *rewrite:
		if err := os.WriteFile(path, text, 0o644); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("%s is out of date: run this test with -rewrite, and then TestSerializers in cmd/weir", path)
	}
}

// normalized parses a recording, and sorts the serialized bytes, because Go writes fields in a random order.
func normalized(t *testing.T, text []byte) (steps []step) {
	for line := range bytes.Lines(text) {
		var s step
		if err := json.Unmarshal(line, &s); err != nil {
			t.Fatal(err)
		}
		for _, r := range s.Serialized {
			slices.Sort(r.Data)
		}
		steps = append(steps, s)
	}
	return steps
}

// TestEvolution writes two versions of each format's schema, and tries an incompatible one.
func TestEvolution(t *testing.T) {
	for _, s := range clients.Serializers {
		t.Run(s.Name, func(t *testing.T) { eachRegistry(t, func(t *testing.T, c cluster) { evolve(t, c, s) }) })
	}
}

func evolve(t *testing.T, c cluster, s clients.Serializer) {
	var ca string
	if c.files != nil {
		ca = c.files.CA
	}
	convert := s.Start(t, ca, c.token)
	admin := must(kadm.NewOptClient(kgo.SeedBrokers(c.broker.Addr)))(t)
	defer admin.Close()
	rows := clients.All()
	client := rows[slices.IndexFunc(rows, func(c clients.Client) bool { return c.Name == s.Client })]
	for i, topic := range formats {
		configs := map[string]*string{"confluent.value.schema.validation": new(fmt.Sprint(c.checks))}
		must(admin.CreateTopic(t.Context(), 1, 1, configs, topic))(t)
		setup := func(noteType string) clients.Setup {
			setup := samples(noteType)[i].Setup
			setup.URL = c.url
			return setup
		}
		producer := must(client.Producer(t, clients.Target{Bootstrap: c.broker.Addr}))(t)
		versions := []struct{ noteType, value string }{{"", customer}, {"string", `{"note":"café",` + customer[1:]}}
		for offset, v := range versions {
			record := must(convert(setup(v.noteType), clients.Serialized{Value: []byte(v.value)}))(t)
			if err := producer.Send(compat.WaitContext(t), topic, clients.Record{Value: string(record.Data)}); err != nil {
				t.Fatalf("%s: %v", topic, err)
			}
			checkRead(t, convert, setup("string"), c.consume(t, topic, int64(offset)), v.value)
		}
		_, err := convert(setup("bool"), clients.Serialized{Value: []byte(customer)})
		if !regexp.MustCompile(`(?s)\b409\b.*incompatible|incompatible.*\b409\b`).MatchString(fmt.Sprint(err)) {
			t.Errorf("%s: an incompatible schema gets %v", topic, err)
		}
		if got, err := c.registryClient(t).SubjectVersions(t.Context(), topic+"-value"); !slices.Equal(got, []int{1, 2}) {
			t.Errorf("%s: got versions %v, error %v", topic, got, err)
		}
		err = producer.Send(compat.WaitContext(t), topic, clients.Record{Value: "no schema"})
		if c.checks != (err != nil) || c.checks && !regexp.MustCompile(`INVALID_RECORD|validat`).MatchString(err.Error()) {
			t.Errorf("%s: text without a schema gets %v", topic, err)
		}
	}
}
