package console

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/client"
	"weir/schema"
	"weir/schema/avro"
	"weir/schema/jsonschema"
	"weir/schema/protobuf"
	"weir/schema/records"
	"weir/schema/remote"
	api "weir/services/registry"
	"weir/services/registry/store"
)

// startWithSchemas starts a broker, a schema registry and a console that knows both.
func startWithSchemas(t *testing.T, opts ...brokertest.Option) *setup {
	t.Helper()
	b := brokertest.Start(t, opts...)
	state, err := store.Open(t.Context(), store.Config{
		Client:  []kgo.Opt{kgo.SeedBrokers(b.Addr())},
		Topic:   "_schemas",
		Group:   "schema-registry",
		Address: "http://127.0.0.1:1",
		Log:     slog.New(slog.DiscardHandler),
		Formats: map[schema.Type]schema.Format{
			schema.Avro: avro.Format{}, schema.JSONSchema: jsonschema.Format{}, schema.Protobuf: protobuf.Format{},
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(state.Close)
	server := httptest.NewServer(api.New(api.Config{Store: state, ClusterID: state.ClusterID, Log: slog.New(slog.DiscardHandler)}))
	t.Cleanup(server.Close)
	return show(t, Config{Client: client.Properties{registryURL: server.URL}}, b.Addr())
}

// register registers a schema, and returns its id.
func (s *setup) register(subject string, schema remote.Schema) int32 {
	s.Helper()
	id, err := s.pages.config.schemas.Register(s.Context(), subject, schema)
	if err != nil {
		s.Fatal(err)
	}
	return id
}

const (
	orderV1 = `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}`
	orderV2 = `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"note","type":"string"}]}`
	orderV3 = `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"note","type":"string","default":"<b>"}]}`
)

func TestSchemas(t *testing.T) {
	s := startWithSchemas(t)
	s.contains(s.get("/schemas", 200), "No subjects yet")
	s.contains(s.post("/subject/new", 422, "subject", " ", "schema", orderV1), "Enter a subject name")
	s.contains(s.post("/subject/new", 422, "subject", "orders-value", "schema", " "), "Enter a schema.")
	s.contains(s.post("/subject/new", 200, "subject", "orders-value", "schema", `"nothing"`), "will reject this schema:", "Undefined name")
	s.contains(s.post("/subject/new", 200, "subject", "orders-value", "schema", orderV1), "This schema is valid.", "Register")
	s.contains(s.get("/schemas", 200), "No subjects yet")
	s.contains(s.post("/subject/new", 200, "subject", "orders-value", "schema", orderV1, "action", "register"),
		"The schema was registered.", "orders-value", "Version 1", "Avro", "schema 1", `"name": "id"`, "level BACKWARD")

	form := s.source("/subject/new?name=orders-value", 200)
	s.contains(form, "New version", "&#34;name&#34;: &#34;id&#34;")
	refused := s.post("/subject/new?name=orders-value", 200, "schema", orderV2)
	s.contains(refused, "will reject this schema:",
		"The field 'note' at path '/fields/1' in the new schema has no default value and is missing in the old schema. (READER_FIELD_MISSING_DEFAULT_VALUE) Changes from version 1", `+ "name": "note"`)
	s.lacks(refused, "Register")
	s.contains(s.post("/subject/new?name=orders-value", 422, "schema", orderV2, "action", "register"),
		"Nothing was registered, because the schema is incompatible.", "has no default value")
	s.contains(s.post("/subject/new?name=orders-value", 200, "schema", orderV3), "is compatible with the previous versions", "Register")
	s.contains(s.post("/subject/new?name=orders-value", 200, "schema", orderV3, "action", "register"), "Version 2", `"default": "<b>"`)
	s.contains(s.get("/subject?name=orders-value&against=1", 200), "From version 1 to version 2", "unchanged lines", `+ "default": "<b>"`)
	s.contains(s.get("/subject?name=orders-value&version=1", 200), "Version 1", "2 2 Avro 0", "1 1 Avro 0")
	s.get("/subject?name=orders-value&version=7", 404)
	s.get("/subject?name=other", 404)

	s.contains(s.post("/subject?name=orders-value", 200, "level", "NONE"), "The compatibility level was changed.", "This subject has the level NONE")
	s.contains(s.post("/subject?name=orders-value", 422, "level", "SOME"), "Invalid compatibility level")
	s.contains(s.post("/subject?name=orders-value", 200, "level", ""), "All subjects have the level BACKWARD")
}

// The first deletion keeps schemas for consumers, and only the second removes them.
func TestUnregister(t *testing.T) {
	s := startWithSchemas(t)
	const name = "a/b ?&<i>"
	query := "?name=" + url.QueryEscape(name)
	s.register(name, remote.Schema{Text: orderV1})
	s.register(name, remote.Schema{Text: orderV3})
	s.contains(s.get("/schemas", 200), name, "Avro 2 2")
	s.contains(s.get("/subject/delete"+query+"&version=1", 200), "Delete version 1 of "+name+" ?", "Consumers can still read")
	s.contains(s.post("/subject/delete"+query+"&version=1", 200), "The versions were deleted.", "Version 2", "1 deleted 1 Avro")
	s.contains(s.post("/subject/delete"+query+"&version=1", 422), "The versions have changed.")
	s.contains(s.get("/subject/delete"+query+"&version=1", 200), "permanently?", "After this, consumers lose the schema")
	s.lacks(s.post("/subject/delete"+query+"&version=1", 200, "permanent", "1"), "1 deleted 1 Avro")
	s.contains(s.post("/subject/delete"+query+"&version=", 400), "The version is empty.")
	s.contains(s.get("/subject/delete"+query, 200), "its 1 version.")
	s.contains(s.post("/subject/delete"+query, 200), "The versions were deleted.", "2 deleted 2 Avro")
	s.contains(s.get("/schemas", 200), "No subjects yet")
	s.contains(s.get("/schemas?deleted=1", 200), name, "deleted")
	s.contains(s.post("/subject/delete"+query, 200, "permanent", "1"), "The versions were deleted.", "No subjects yet")
	s.contains(s.get("/schemas?deleted=1", 200), "No subjects yet")
}

func TestReferencedSchema(t *testing.T) {
	s := startWithSchemas(t)
	s.register("address", remote.Schema{Type: "PROTOBUF", Text: `syntax = "proto3"; message Address { string city = 1; }`})
	const order = `syntax = "proto3"; import "address.proto"; message Order { Address to = 1; }`
	s.contains(s.post("/subject/new", 422, "subject", "o", "type", "PROTOBUF", "schema", order, "references", "address.proto = address"),
		"Enter the subject and its version after")
	s.contains(s.post("/subject/new", 200, "subject", "o", "type", "PROTOBUF", "schema", order, "references", "address.proto = address 1", "action", "register"),
		"Protobuf", "message Order {", "It refers to address version 1 as address.proto")
	s.contains(s.source("/subject/new?name=o", 200), "selected>Protobuf", "address.proto = address 1</textarea>")
	s.contains(s.post("/subject/delete?name=address", 422), "Nothing was deleted, because version 1 of subject o references it")
}

func TestReadOnlySchemas(t *testing.T) {
	s := startWithSchemas(t)
	s.register("a", remote.Schema{Text: orderV1})
	s.pages.config.ReadOnly = true
	s.contains(s.get("/schemas", 200), "a")
	s.contains(s.get("/subject?name=a", 200), "Version 1")
	s.get("/subject/new", 403)
	s.get("/subject/delete?name=a", 403)
	for _, path := range []string{"/subject/new", "/subject/delete?name=a", "/subject?name=a"} {
		s.contains(s.post(path, 403, "subject", "b", "schema", orderV1, "action", "register", "level", "NONE"), "This console is read-only")
	}
}

func TestNoRegistry(t *testing.T) {
	s := start(t)
	s.contains(s.get("/schemas", 200), "No schema registry is configured", "schema.registry.listeners")
	s.lacks(s.get("/", 200), "Schemas")
	for _, path := range []string{"/subject?name=a", "/subject/new", "/subject/delete?name=a"} {
		s.get(path, 404)
		s.post(path, 404, "subject", "a", "schema", orderV1, "action", "register")
	}
}

// A registry returns at most 1,000 versions in a response.
func TestManySubjects(t *testing.T) {
	const subjects = 10_000
	type version struct {
		Subject string `json:"subject"`
		Number  int    `json:"version"`
		ID      int    `json:"id"`
		Text    string `json:"schema"`
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		first := 0
		_, _ = fmt.Sscan(r.URL.Query().Get("offset"), &first)
		page := []version{}
		for i := first; i < min(subjects, first+1000); i++ {
			page = append(page, version{fmt.Sprintf("topic-%04d-value", i), 1, i + 1, strings.Repeat(" ", 1000)})
		}
		_ = json.NewEncoder(w).Encode(page)
	}))
	t.Cleanup(server.Close)
	s := startWith(t, client.Properties{registryURL: server.URL})
	s.contains(s.get("/schemas?sort=-id", 200), "topic-9999-value", "topic-9998-value", "1 to 100 of 10 000")
	s.contains(s.get("/schemas?search=9999", 200), "topic-9999-value Avro 1 10000")
}

// A record with a schema is changed as JSON. The copy has the same schema and message type.
func TestChangeWithSchema(t *testing.T) {
	s := startWithSchemas(t)
	s.create("orders", 1)
	s.register("orders-value", remote.Schema{Text: orderV1})
	s.register("other", remote.Schema{Type: "PROTOBUF", Text: `syntax = "proto3"; message A {} message B { string name = 1; }`})
	s.produce(
		&kgo.Record{Topic: "orders", Key: []byte("\x00\x00\x00\x00\x02\x02\x02\x0a\x01x"), Value: []byte("\x00\x00\x00\x00\x01\x0a")},
		&kgo.Record{Topic: "orders", Value: []byte("\x00\x00\x00\x00\x09\x0a\xff")},
	)
	s.contains(s.source("/topics/orders/produce?from=0/0", 200), "&#34;name&#34;: &#34;x&#34;", "selected>JSON, encoded with schema 2",
		"{\n  &#34;id&#34;: 5\n}</textarea>", "selected>JSON, encoded with schema 1")
	s.contains(s.source("/topics/orders/produce?from=0/1", 200), "00000000090aff</textarea>", "selected>hexadecimal<")
	copied := []string{"key", `{"name": "yz"}`, "key-is", "schema", "value", "{\r\n\"id\": 7}", "value-is", "schema"}
	s.contains(s.post("/topics/orders/produce?from=0/0", 200, copied...), "The record was produced.", "B schema 2", `"name": "yz"`, "Order schema 1", `"id": 7`)
	for part, want := range map[string]string{"key": "\x00\x00\x00\x00\x02\x02\x02\x0a\x02yz", "value": "\x00\x00\x00\x00\x01\x0e"} {
		if got := s.source("/topics/orders/0/2/"+part, 200); got != want {
			t.Errorf("the copy has the %s %q, want %q", part, got, want)
		}
	}
	copied[5] = `{"id": "seven"}`
	s.contains(s.post("/topics/orders/produce?from=0/0", 422, copied...), `The value does not match schema 1: field "id": expected an integer, got "seven".`, `{"id": "seven"}`)

	s.contains(s.get("/topics/orders/produce", 200), "JSON, encoded with the latest schema of orders-value")
	s.contains(s.post("/topics/orders/produce", 200, "value", `{"id": 8}`, "value-is", "schema"), "Order schema 1", `"id": 8`)
	s.contains(s.post("/topics/orders/produce", 422, "key", `8`, "key-is", "schema"), "The schema registry has no subject orders-key.")
}

func TestProtobufWithoutIndex(t *testing.T) {
	s := startWithSchemas(t)
	s.create("users", 1)
	s.register("users-value", remote.Schema{Type: "PROTOBUF", Text: `syntax = "proto3"; message User { string name = 1; }`})
	s.produce(&kgo.Record{Topic: "users", Value: []byte("\x00\x00\x00\x00\x01\x0a\x03Ann")})
	const warning = "have no message index"
	s.contains(s.get("/topics/users/0/0", 200), warning, `"name": "Ann"`)
	s.contains(s.get("/topics/users?where=name+%3D+'Ann'", 200), "Found 1 record", warning)
	s.contains(s.get("/topics/users?where=name+%3D+'Bob'", 200), "Nothing found", warning)
	s.contains(s.source("/topics/users/produce?from=0/0", 200), "00000000010a03416e6e</textarea>", "selected>hexadecimal<")
}

// Each format has quotes of its own, as in Confluent's registry.
func TestReadableReasons(t *testing.T) {
	for text, want := range map[string]string{
		`{errorType:'MISSING_ENUM_SYMBOLS', description:'The 'x' is missing', additionalInfo:'[A]'}`:                 "The 'x' is missing. (MISSING_ENUM_SYMBOLS)",
		`{errorType:"FIELD_KIND_CHANGED", description:"The kind of a SCHEMA field at path '#/1' does not match"}`:    "The kind of a SCHEMA field at path '#/1' does not match. (FIELD_KIND_CHANGED)",
		`{errorType:"TYPE_NARROWED", description:"The type at path '#/properties/a' in the new schema is narrower'}`: "The type at path '#/properties/a' in the new schema is narrower. (TYPE_NARROWED)",
		"Invalid schema": "Invalid schema",
	} {
		if got := readableReasons([]string{text}); len(got) != 1 || got[0] != want {
			t.Errorf("%s: %q", text, got)
		}
	}
}

// Lines far from a difference are left out, and very long texts are not compared line by line.
func TestCompareLines(t *testing.T) {
	show := func(lines []line) string {
		text := ""
		for _, l := range lines {
			switch {
			case l.Skipped > 0:
				text += fmt.Sprintf("(%d)", l.Skipped)
			case l.Added:
				text += "+" + l.Text
			case l.Removed:
				text += "-" + l.Text
			default:
				text += l.Text
			}
		}
		return text
	}
	for _, c := range []struct{ before, after, want string }{
		{"abc", "abc", "(3)"},
		{"abc", "axc", "a-b+xc"},
		{"abcd", "acbd", "a-bc+bd"},
		{"", "a", "-+a"},
		{"abcdefghij", "abcdefghiJ", "(6)ghi-j+J"},
		{"Abcdefghijklm", "bcdefghijkl", "-Abcd(5)jkl-m"},
	} {
		lines := func(s string) string { return strings.Join(strings.Split(s, ""), "\n") }
		if got := show(compareLines(lines(c.before), lines(c.after))); got != c.want {
			t.Errorf("%s, %s: got %s, want %s", c.before, c.after, got, c.want)
		}
	}
	long := compareLines(strings.Repeat("a\n", 5000)+"x", strings.Repeat("b\n", 5000)+"y")
	if len(long) != 10002 || !long[0].Removed || !long[10001].Added {
		t.Errorf("long texts have %d different lines", len(long))
	}
}

// A registry that knows only the user of the console cannot check who changes a schema.
func TestWhoChangesSchemas(t *testing.T) {
	s := start(t, brokertest.Set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
		brokertest.Set("super.users", "User:admin"))
	k, _ := s.enter()
	k.schemas = records.New(remote.Config{URLs: []string{"http://127.0.0.1:1"}})
	for _, c := range []struct {
		user    string
		known   bool
		allowed bool
	}{{"", false, true}, {"ada", false, false}, {"ada", true, true}} {
		k.config = &Config{RegistryLogin: c.known}
		if c.user != "" {
			k.config.Client = client.Properties{"security.protocol": "SASL_PLAINTEXT"}
		}
		if err := k.mayChangeSchemas(t.Context(), "a"); (err == nil) != c.allowed {
			t.Errorf("user %q, known to the registry: %v: %v", c.user, c.known, err)
		}
	}
}
