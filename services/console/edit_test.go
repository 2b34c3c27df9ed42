package console

import (
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/client"
	"weir/schema/records"
	"weir/schema/remote"
)

const (
	paymentSchema = `{"type":"record","name":"Payment","fields":[{"name":"amount","type":{"type":"bytes",` +
		`"logicalType":"decimal","precision":18,"scale":2}},{"name":"note","type":["null","string"],"default":null}]}`
	eventsSchema = `syntax = "proto3"; message Placed { int64 order_id = 1; } ` +
		`message Cancelled { int64 order_id = 1; string reason = 2; }`
)

// submit sends a form as a browser would, after replacing a text in its fields and setting others.
func (s *setup) submit(path string, want int, old, edited string, set ...string) string {
	s.Helper()
	var fields []string
	page := s.source(path, 200)
	for _, pattern := range []string{`<input name="([^"]+)"[^>]*? value="([^"]*)"`, `<textarea name="([^"]+)"[^>]*>\n?([^<]*)`,
		`<select name="([^"]+)">.*?<option value="([^"]*)" selected`} {
		for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(page, -1) {
			fields = append(fields, m[1], strings.ReplaceAll(strings.ReplaceAll(html.UnescapeString(m[2]), old, edited), "\n", "\r\n"))
		}
	}
	return s.post(path, want, append(fields, set...)...)
}

// stored checks the bytes of the record at partition/offset.
func (s *setup) stored(topic, at string, key, value []byte, headers ...kgo.RecordHeader) {
	s.Helper()
	k, release := s.enter()
	defer release()
	r := httptest.NewRequest(http.MethodGet, "/?from="+at, nil)
	r.SetPathValue("topic", topic)
	got, err := k.records.findOriginal(r)
	if err != nil || !reflect.DeepEqual([]any{got.Key, got.Value, append([]kgo.RecordHeader(nil), got.Headers...)}, []any{key, value, headers}) {
		s.Errorf("%s/%s is %q %q %q (%v), want %q %q %q", topic, at, got.Key, got.Value, got.Headers, err, key, value, headers)
	}
}

func (s *setup) importText(topic, lines string) {
	s.Helper()
	w := httptest.NewRecorder()
	s.pages.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/topics/"+topic+"/import?action=write&line=1", strings.NewReader(lines)))
	s.contains(w.Body.String(), `"Mistake":""`)
}

func TestCopyKeepsWhatIsNotEdited(t *testing.T) {
	s := start(t)
	s.create("a", 6)
	s.create("b", 1)
	headers := []kgo.RecordHeader{{Key: "trace", Value: []byte("third: C:\\new\r\n\tat A.b(A.java:42)\n")},
		{Key: "offset", Value: []byte{0, 0, 4, 0xff}}, {Key: "null"}, {Key: " a:b", Value: []byte{}}}
	s.produce(&kgo.Record{Topic: "a", Partition: 4, Key: []byte{}, Value: []byte("x\r\n"), Headers: headers},
		&kgo.Record{Topic: "a", Partition: 5, Key: []byte("c-5"), Value: []byte("x")})
	s.submit("/topics/a/produce?from=4/0", 200, "third", "first")
	copy(headers[0].Value, "first")
	s.stored("a", "4/1", []byte{}, []byte("x\r\n"), headers...)
	s.contains(s.submit("/topics/a/produce?from=4/0", 422, "third", `\q`), "Header “trace” has an invalid escape.")

	const path = "/topics/a/produce?from=5/0"
	s.submit(path, 200, "", "", "null", "1", "headers", `path: C:\new`)
	s.stored("a", "5/1", []byte("c-5"), nil, kgo.RecordHeader{Key: "path", Value: []byte(`C:\new`)})
	s.contains(s.submit(path, 200, "", "", "partition", "1"), "Partition 1,")
	s.contains(s.submit(path, 200, "", "", "topic", "b"), "Partition 0,")
	s.lacks(s.submit(path, 200, "c-5", "a"), "Partition 5,")
}

func FuzzHeaders(f *testing.F) {
	for _, text := range []string{"", " ", `\N`, `a\`, "a: b\n", "\u00a0\xff\u202e\U000e0001\u3000", `"'`, "\ufffd"} {
		f.Add(text, text, false)
		f.Add("a", text, true)
	}
	f.Fuzz(func(t *testing.T, name, value string, withNull bool) {
		want := []kgo.RecordHeader{{Key: name, Value: []byte(value)}}
		if withNull {
			want = append(want, kgo.RecordHeader{Key: name})
		}
		text, escaped := typedHeaders(want)
		if got, err := parseHeaders(text, escaped); err != nil || !reflect.DeepEqual(got, want) || !fitsField([]byte(text), true) {
			t.Errorf("%q became %q and then %q: %v", want, text, got, err)
		}
	})
}

func TestDecimalsAreWrittenAsShown(t *testing.T) {
	s := startWithSchemas(t)
	s.create("a", 1)
	s.register("a-value", remote.Schema{Text: paymentSchema})
	s.submit("/topics/a/produce", 200, "", "", "value", `{"amount": 12.50}`) // the schema is preselected
	s.stored("a", "0/0", nil, []byte("\x00\x00\x00\x00\x01\x04\x04\xe2\x00"))
	s.contains(s.get("/topics/a", 200), `{"amount":12.50,"note":null} Avro`)
	s.importText("a", strings.Replace(s.source("/topics/a/file", 200), `"amount":12.50`, `"amount":12.51`, 1))
	s.stored("a", "0/1", nil, []byte("\x00\x00\x00\x00\x01\x04\x04\xe3\x00"))
	s.submit("/topics/a/produce?from=0/0", 200, "12.50", "12.52")
	s.stored("a", "0/2", nil, []byte("\x00\x00\x00\x00\x01\x04\x04\xe4\x00"))
}

func TestChooseSubjectAndMessageType(t *testing.T) {
	s := startWithSchemas(t)
	s.create("a", 1)
	s.register("events", remote.Schema{Type: "PROTOBUF", Text: eventsSchema})
	s.register("a-key", remote.Schema{Text: `"string"`})
	const path = "/topics/a/produce?value-subject=events&value-message=Cancelled"
	s.contains(s.source(path, 200), `<option value="Placed">`, `data-sample="{`, "reason", `<option value="events">`)
	s.submit(path, 200, "", "", "key", "ada", "value", `{"order_id": 7}`)
	key := []byte("\x00\x00\x00\x00\x02\x06ada")
	s.stored("a", "0/0", key, []byte("\x00\x00\x00\x00\x01\x02\x02\x08\x07"))
	s.importText("a", strings.Replace(s.source("/topics/a/file", 200), `"order_id":7`, `"order_id":8`, 1))
	s.stored("a", "0/1", key, []byte("\x00\x00\x00\x00\x01\x02\x02\x08\x08"))
	s.submit("/topics/a/produce?from=0/0", 200, "Cancelled", "Placed", "key", "", "value", `{"order_id": 7}`)
	s.stored("a", "0/2", nil, []byte("\x00\x00\x00\x00\x01\x00\x08\x07"))
	s.contains(s.submit(path, 422, "events", "other", "value", "{}"), "The schema registry has no subject other.")
}

func TestSchemaIDInHeader(t *testing.T) {
	s := startWithSchemas(t)
	s.create("a", 1)
	s.register("a-value", remote.Schema{Text: `{"type":"record","name":"R","fields":[{"name":"drink","type":"string"}]}`})
	r := &kgo.Record{Topic: "a"}
	err := records.Codec{Registry: s.pages.config.schemas}.Write(t.Context(), r, records.Value,
		records.Ref{ID: 1, In: records.InHeader}, []byte(`{"drink":"a cup of green tea"}`))
	if err != nil {
		t.Fatal(err)
	}
	s.produce(r)
	for _, query := range []string{"text=drink", "where=drink~tea"} {
		s.contains(s.get("/topics/a?"+query, 200), "Found 1 record", `{"drink":"a cup of green tea"}`)
	}
	const path = "/topics/a/produce?from=0/0"
	s.submit(path, 200, "a cup of green ", "")
	s.stored("a", "0/1", nil, []byte("\x06tea"), r.Headers...)
	s.submit(path, 200, "", "", "value-is", "", "value", "plain", "verbatim", "1")
	s.stored("a", "0/2", nil, []byte("plain"))
	s.contains(s.submit(path, 422, "", "", "headers", ""), "Header __value_schema_id specifies the schema")
}

func TestSchemaFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "events.proto")
	if err := os.WriteFile(path, []byte(eventsSchema), 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := records.LoadFile(path, "Cancelled", nil)
	if err != nil {
		t.Fatal(err)
	}
	s := show(t, Config{SchemaFiles: map[string]*records.File{"a-value": file}}, brokertest.Start(t).Addr())
	s.create("a", 1)
	s.produce(&kgo.Record{Topic: "a", Value: []byte("\x12\x04late\x78\x01")}) // with an unknown field
	s.contains(s.get("/topics/a?where=reason=late", 200), "Found 1 record", `"reason":"late"`, "Protobuf")
	s.submit("/topics/a/produce?from=0/0", 200, "late", "lost")
	s.stored("a", "0/1", nil, []byte("\x12\x04lost\x78\x01"))
	s.submit("/topics/a/produce", 200, "", "", "value", `{"reason":"x"}`)
	s.stored("a", "0/2", nil, []byte("\x12\x01x"))
	s.lacks(s.source("/topics/a/produce", 200), "Placed", "schema is unknown")
	s.contains(s.post("/topics/a/produce", 422, "value", `{"reason":"x"}`), "is not encoded with the schema file of topic a")
	s.importText("a", s.source("/topics/a/file", 200))

	s.create("b", 1)
	s.contains(s.source("/topics/b/produce?topic=a", 200), "reason")
	if _, err := s.admin.DeleteTopic(t.Context(), "a"); err != nil {
		t.Fatal(err)
	}
	s.awaitText("/topics/b/produce?topic=a", "Topic a does not exist")
	s.lacks(s.source("/topics/b/produce?topic=a", 200), "reason")
}

// The form indents JSON, which must not move the key to another partition.
func TestCopyKeepsJSONSchemaKey(t *testing.T) {
	s := startWithSchemas(t)
	s.create("a", 1)
	s.register("a-key", remote.Schema{Type: "JSON", Text: `{"type":"object","required":["missing"]}`})
	key := []byte("\x00\x00\x00\x00\x01{\"a\": 1.0, \"b\":\"\\u00f6\u202e\"}")
	s.produce(&kgo.Record{Topic: "a", Key: key, Value: []byte("x")})
	s.submit("/topics/a/produce?from=0/0", 200, "", "", "null", "1")
	s.stored("a", "0/1", key, nil)
}

func TestImportEncodesKeysAsFixturesDo(t *testing.T) {
	s := startWithSchemas(t)
	s.create("a", 1)
	s.register("a-key", remote.Schema{Text: paymentSchema})
	s.importText("a", `{"key":{"amount":12.50},"value":null,"form":"readable"}`)
	s.stored("a", "0/0", []byte("\x00\x00\x00\x00\x01\x04\x04\xe2\x00"), nil)
}

func TestFormsRejectFieldsToEncrypt(t *testing.T) {
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/schemas/ids/1" && r.URL.Path != "/subjects/orders-value/versions/latest" {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		fmt.Fprintf(w, `{"id":1,"schema":%q,"metadata":{"tags":{"Payment.note":["PII"]}},"ruleSet":{"domainRules":[`+
			`{"name":"protect","type":"ENCRYPT","tags":["PII"]},{"name":"positive","type":"CEL"}]}}`, paymentSchema)
	}))
	defer registry.Close()
	s := startWith(t, client.Properties{"schema.registry.url": registry.URL})
	s.create("orders", 1)
	s.produce(&kgo.Record{Topic: "orders", Value: []byte("\x00\x00\x00\x00\x01\x04\x04\xe2\x02\x0ccipher")})
	const rejected, ignore = "would store it in plaintext", "value-ignore-rules"
	s.contains(s.submit("/topics/orders/produce?from=0/0", 422, "12.50", "12.51"), "violate them: positive. Choose “Ignore the schema's rules”.")
	s.lacks(s.submit("/topics/orders/produce?from=0/0", 200, "", ""), "Its schema has conditions")
	s.contains(s.submit("/topics/orders/produce", 422, "", "", "value", `{"amount": 1, "note": "4111"}`, ignore, "1"), rejected, "violate them: positive")
	s.contains(s.submit("/topics/orders/produce?from=0/0", 422, "cipher", "4111", ignore, "1"), rejected)
	s.contains(s.submit("/topics/orders/produce?from=0/0", 200, "12.50", "12.51", ignore, "1"), "was produced. Its schema has conditions")
	s.contains(s.send("write", 1, `{"value":{"amount":1,"note":"4111"},"valueSchema":1}`).Mistake, "violate them: positive", "--ignore-rules")
}
