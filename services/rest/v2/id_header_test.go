package v2

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/schema"
	"weir/schema/remote"
	"weir/services/rest/schemas"
)

func TestIDInHeader(t *testing.T) {
	id := schema.ID{GUID: [16]byte{7}}
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/schemas/guids/"+id.String() || r.URL.Path == "/schemas/ids/5" {
			fmt.Fprint(w, `{"schemaType":"PROTOBUF","schema":"syntax = \"proto3\"; message A {} message B { int32 n = 1; }"}`)
		}
	}))
	defer registry.Close()
	a := &API{}
	a.Schemas = schemas.New(remote.Config{URLs: []string{registry.URL}}, nil)
	header := id.Encode([]byte{2, 2})
	got, err := decodeRecord(&kgo.Record{Key: []byte("\x00\x00\x00\x00\x05\x02\x02\x08\x01"), Value: []byte("\x08\x02"),
		Headers: []kgo.RecordHeader{{Key: schema.KeyHeader, Value: header}, {Key: schema.ValueHeader, Value: header}},
	}, a.chooseDecoder(t.Context(), "protobuf"))
	if text := fmt.Sprintf("%s %s", got.Key, got.Value); err != nil || text != `{"n":1} {"n":2}` {
		t.Errorf("got %s, %v", text, err)
	}
}

// Ids repeat across contexts, so the record's topic selects the schema.
func TestSchemaInContext(t *testing.T) {
	responses := map[string]string{
		"/contexts":                  `[".",".team"]`,
		"/schemas/ids/5/subjects:.:": `["other-value"]`, "/schemas/ids/5": `{"schema":"\"int\""}`,
		"/schemas/ids/5/subjects:.team:": `[":.team:t-value"]`, "/schemas/ids/5:.team:": `{"schema":"\"string\""}`,
	}
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, responses[r.URL.Path+r.URL.Query().Get("subject")])
	}))
	defer registry.Close()
	var a API
	a.Schemas = schemas.New(remote.Config{URLs: []string{registry.URL}}, nil)
	got, err := decodeRecord(&kgo.Record{Topic: "t", Value: []byte("\x00\x00\x00\x00\x05\x02a")}, a.chooseDecoder(t.Context(), "avro"))
	if err != nil || fmt.Sprintf("%s", got.Value) != `"a"` {
		t.Errorf("got %s, error %v", got.Value, err)
	}
}

func TestProduceByIDInContext(t *testing.T) {
	responses := map[string]string{
		"/contexts":                  `[".",".team"]`,
		"/schemas/ids/5/subjects:.:": `["other-value"]`, "/schemas/ids/5": `{"schema":"\"int\""}`,
		"/schemas/ids/5/subjects:.team:": `[":.team:t-value"]`, "/schemas/ids/5:.team:": `{"schema":"\"string\""}`,
		"/schemas/ids/5:.team:t-value": `{"schema":"\"string\""}`, "/subjects/t-value": `{"subject":":.team:t-value","id":5,"version":1}`,
	}
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, responses[r.URL.Path+r.URL.Query().Get("subject")])
	}))
	defer registry.Close()
	var a API
	a.Schemas = schemas.New(remote.Config{URLs: []string{registry.URL}}, nil)
	q := &request{sends: avroType}
	q.Request = httptest.NewRequest(http.MethodPost, "/topics/t", nil)
	q.SetPathValue("topic", "t")
	s, err := a.findSchema(t.Context(), q, "-value", new(number(5)), nil)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := s.Encode([]byte(`"a"`)); string(got) != "\x00\x00\x00\x00\x05\x02a" {
		t.Errorf("got %q, error %v", got, err)
	}
}
