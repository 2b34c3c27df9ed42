package mask

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"weir/protocol"
	"weir/protocol/record"
	"weir/schema"
	"weir/schema/remote"
	"weir/schema/serde"
)

const avroSchema = `{"type":"record","name":"Customer","fields":[
	{"name":"id","type":"long"},
	{"name":"email","type":["null","string"]},
	{"name":"name","type":"string","default":"nobody"},
	{"name":"level","type":{"type":"enum","name":"Level","symbols":["A","B"]}},
	{"name":"tags","type":{"type":"array","items":"string"}},
	{"name":"phones","type":{"type":"map","values":{"type":"record","name":"Phone","fields":[
		{"name":"number","type":"string"},{"name":"code","type":"int"}]}}}]}`

const avroCustomer = `{"id":7,"email":{"string":"ann@example.com"},"name":"Ann","level":"B","tags":["x","y"],` +
	`"phones":{"home":{"number":"555","code":41},"work":{"number":"556","code":42}}}`

func TestAvro(t *testing.T) {
	codec, err := serde.NewCodec(schema.Avro, avroSchema, nil)
	if err != nil {
		t.Fatal(err)
	}
	data, err := codec.Encode(1, []byte(avroCustomer))
	if err != nil {
		t.Fatal(err)
	}
	hashed := newMasker([]byte(testSecret)).hasher
	hash := string(hashed.appendText(nil, []byte("ann@example.com")))
	for _, c := range []struct {
		rule    Rule
		changes []string // old texts, each with the new one
	}{
		{Rule{Remove: []string{"email"}}, []string{`{"string":"ann@example.com"}`, `null`}},
		{Rule{Remove: []string{"name"}}, []string{`"Ann"`, `"nobody"`}},
		{Rule{Remove: []string{"id", "level"}}, []string{`"id":7,`, `"id":0,`, `"B"`, `"A"`}},
		{Rule{Remove: []string{"tags.*"}}, []string{`["x","y"]`, `[]`}},
		{Rule{Remove: []string{"phones.home"}}, []string{`"home":{"number":"555","code":41},`, ``}},
		{Rule{Remove: []string{"**.number"}}, []string{`"555"`, `""`, `"556"`, `""`}},
		{Rule{Hash: []string{"email"}}, []string{`ann@example.com`, hash}},
		{Rule{Replace: []Replacement{{"phones.*.code", "5"}}}, []string{`41`, `5`, `42`, `5`}},
		{Rule{Replace: []Replacement{{"tags", `["z"]`}}}, []string{`["x","y"]`, `["z"]`}},
		{Rule{Remove: []string{"other"}}, nil},
	} {
		f := testFilter(t, unusedRegistry, c.rule)
		f.schemas.known.Store(schemaKey{id: schema.ID{Number: 1}}, newTestFormat(t, schema.Avro, avroSchema), 1)
		got, _, err := f.maskData(newMasker([]byte(testSecret)), f.rules[0].paths, data)
		if err != nil {
			t.Errorf("%+v: %v", c.rule, err)
			continue
		}
		text, err := codec.Decode(got)
		want := strings.NewReplacer(c.changes...).Replace(avroCustomer)
		if err != nil || string(text) != want {
			t.Errorf("%+v: %s, %v, want\n%s", c.rule, text, err, want)
		}
	}
	// Whatever is hashed still fits the schema.
	f := testFilter(t, unusedRegistry, Rule{Hash: []string{"*"}})
	f.schemas.known.Store(schemaKey{id: schema.ID{Number: 1}}, newTestFormat(t, schema.Avro, avroSchema), 1)
	got, _, err := f.maskData(newMasker([]byte(testSecret)), f.rules[0].paths, data)
	if err != nil {
		t.Fatal(err)
	}
	text, err := codec.Decode(got)
	for _, secret := range []string{"ann", "Ann", "555", "home", `"x"`, `"B"`} {
		if err != nil || strings.Contains(string(text), secret) {
			t.Errorf("%s is in %s, %v", secret, text, err)
		}
	}
	for i := schemaIDSize; i < len(data); i++ {
		if _, _, err := f.maskData(newMasker(nil), f.rules[0].paths, data[:i]); err == nil {
			t.Errorf("%d of %d bytes are accepted", i, len(data))
		}
	}
}

const unusedRegistry = "http://127.0.0.1:1"

func testFilter(t testing.TB, registry string, r Rule) *Filter {
	t.Helper()
	r.Topics = []string{"*"}
	f, err := New(Config{Secret: testSecret, Unreadable: "null", Registry: remote.Config{URLs: []string{registry}}, Rules: []Rule{r}})
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func newTestFormat(t testing.TB, kind schema.Type, text string) format {
	t.Helper()
	f := newFormat(schema.ID{Number: 1}, kind, text, nil)
	if bad, ok := f.(unreadable); ok {
		t.Fatal(bad.why)
	}
	return f
}

// Schemas come from the registry, with those that they need. Known ones are used while it is down.
func TestRegistry(t *testing.T) {
	isDown := true
	mux := http.NewServeMux()
	mux.HandleFunc("/schemas/ids/1", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"schema":"{\"type\":\"record\",\"name\":\"R\",\"fields\":[{\"name\":\"a\",\"type\":\"S\"}]}",`+
			`"references":[{"name":"S","subject":"s/1","version":2}]}`)
	})
	mux.HandleFunc("/subjects/", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"schema":"{\"type\":\"record\",\"name\":\"S\",\"fields\":[{\"name\":\"b\",\"type\":\"string\"}]}"}`)
	})
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprint(w, `{"error_code":40403}`)
	})
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if isDown {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		mux.ServeHTTP(w, q)
	}))
	defer s.Close()
	f := testFilter(t, s.URL, Rule{Remove: []string{"a.b"}})
	all := masks{value: f.rules[0].paths}
	read := func(value string) (string, protocol.Code) {
		var b record.Builder
		b.Add(1, nil, []byte(value))
		out, code := f.maskBatches(t.Context(), nil, b.Bytes(), &all, new(maxUnpacked))
		got := ""
		if code == 0 {
			_ = record.Records(out, func(r *record.Record) bool {
				got = string(r.Value)
				r.EachHeader(func(_, why []byte) bool { got = string(why); return true })
				return true
			})
		}
		return got, code
	}
	const good, unknown = "\x00\x00\x00\x00\x01\x06abc", "\x00\x00\x00\x00\x02\x06abc"
	if got, code := read(good); code != protocol.ReplicaNotAvailable {
		t.Errorf("%q, %v", got, code)
	}
	isDown = false
	f.schemas.known.SetOutage(nil, 0)
	if got, code := read(good); got != "\x00\x00\x00\x00\x01\x00" || code != 0 {
		t.Errorf("%q, %v", got, code)
	}
	if got, code := read(unknown); got != "the value is encoded with schema 2, which is not in the registry" || code != 0 {
		t.Errorf("%q, %v", got, code)
	}
	isDown = true
	if got, code := read(good); got != "\x00\x00\x00\x00\x01\x00" || code != 0 {
		t.Errorf("%q, %v", got, code)
	}
}
