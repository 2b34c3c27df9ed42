package mask

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/internal/testkit/testwait"
	"weir/protocol"
	"weir/protocol/record"
	"weir/schema"
	"weir/schema/protobuf"
	"weir/schema/remote"
	"weir/schema/serde"
	"weir/services/registry"
	"weir/services/registry/store"
)

const (
	onlyCustomer = `syntax = "proto3"; message Customer { string email = 1; }`
	addressFirst = `syntax = "proto3"; message Address { string street = 1; } message Customer { string email = 1; }`
	ann, hidden  = "\n\x03ann", "\n\x01x"
)

func TestProtobufHasSeveralTypes(t *testing.T) {
	replaced := Rule{Replace: []Replacement{{"**.email", "x"}}}
	named := func(message string) Rule { return Rule{Message: message, Replace: replaced.Replace} }
	hash := "\x20" + string(newMasker([]byte(testSecret)).hasher.appendText(nil, []byte("ann")))
	in := func(fields string) string { return `syntax = "proto3"; message Customer { ` + fields + " }" }
	before := func(message string) string {
		return `syntax = "proto3"; ` + message + ` message Customer { string email = 1; }`
	}
	for _, c := range []struct {
		name       string
		versions   []string // the first is the record's
		rule       Rule
		data, want string // after the id
	}{
		{"index of an old class", []string{addressFirst, onlyCustomer}, replaced, "\x00" + ann, "\x00" + hidden},
		{"index of a new class", []string{onlyCustomer, addressFirst}, replaced, "\x02\x02" + ann, "\x02\x02" + hidden},
		{"index of no class", []string{addressFirst, onlyCustomer}, replaced, "\x02\x04" + ann, "set message"},
		{"deleted field", []string{in("reserved 1;"), onlyCustomer}, replaced, "\x00" + ann, "\x00" + hidden},
		{"renamed field", []string{addressFirst, in("string mail = 1;")}, replaced, "\x00" + ann, "\x00" + hidden},
		{"one hash", []string{in("string email = 1; string a = 2;"), in("string email = 1; string b = 3;")}, Rule{Hash: []string{"*"}},
			"\x00" + ann + "\x12\x03ann\x1a\x03ann\x22\x03ann", "\x00\n" + hash + "\x12" + hash + "\x1a" + hash},
		{"a number is no email", []string{before("message A { int32 n = 1; }"), onlyCustomer}, replaced, "\x00\x08\x07", "\x00\x08\x07"},
		{"text is no message", []string{before("message A { Customer c = 1; }"), onlyCustomer}, replaced, "\x00" + ann, "\x00" + hidden},
		{"text or message", []string{before("message A { Customer c = 1; }"), onlyCustomer}, replaced, "\x00\n\x05" + ann, "\x00"},
		{"nested in one type", []string{addressFirst, before("message A { Customer c = 1; }")}, replaced, "\x00\n\x05" + ann, "\x00\n\x03" + hidden},
		{"another type is named", []string{addressFirst, onlyCustomer}, named("Address"), "\x00" + ann, "\x00" + ann},
		{"named despite the index", []string{addressFirst}, named(".Customer"), "\x00" + ann, "\x00" + hidden},
		{"named without an index", []string{addressFirst}, named("Customer"), ann, hidden},
		{"a field like an index", []string{before("message A {}")}, named("Customer"), "\n\x04dddd\x10\x02", hidden + "\x10\x02"},
		{"named type is missing", []string{onlyCustomer, addressFirst}, named("Address"), "\x00" + ann, "lacks the rule's message Address"},
	} {
		format := newTestFormat(t, schema.Protobuf, c.versions[0]).(*protobufFormat)
		for _, text := range c.versions[1:] {
			format.versions = append(format.versions, version{Codec: must(serde.NewCodec(schema.Protobuf, text, nil))})
		}
		paths := testFilter(t, unusedRegistry, c.rule).rules[0].paths
		got, _, err := format.mask(&newMasker([]byte(testSecret)).editor, paths, []byte(c.data))
		if err == nil && string(got) != c.want || err != nil && (c.want[0] < ' ' || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: got %q, %v, want %q", c.name, got, err, c.want)
		}
	}
}

// A rule's message does not change the types of another rule.
func TestMessageAppliesToItsRule(t *testing.T) {
	paths := append(testFilter(t, unusedRegistry, Rule{Message: "Address", Remove: []string{"other"}}).rules[0].paths,
		newTestRule(t, Rule{Remove: []string{"email"}})...)
	got, _, err := newTestFormat(t, schema.Protobuf, addressFirst).mask(&newMasker(nil).editor, paths, []byte("\x02\x02"+ann))
	if string(got) != "\x02\x02" {
		t.Errorf("got %q, %v", got, err)
	}
}

// startRegistry returns the URL of a registry, and the end of the paths that it lacks.
func startRegistry(t *testing.T) (url string, broken *atomic.Value) {
	schemas := must(store.Open(testwait.Context(t), store.Config{Client: []kgo.Opt{kgo.SeedBrokers(brokertest.Start(t).Addr())},
		Topic: "_schemas", Group: "registry", Address: "http://127.0.0.1:1", Log: slog.New(slog.DiscardHandler),
		Formats: map[schema.Type]schema.Format{schema.Protobuf: protobuf.Format{}}}))
	t.Cleanup(func() { schemas.Close() })
	broken = new(atomic.Value)
	broken.Store("none")
	handler := registry.New(registry.Config{Store: schemas})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if strings.HasSuffix(q.URL.Path, broken.Load().(string)) {
			http.NotFound(w, q)
			return
		}
		if broken.Load() == "reset" { // the ids stay readable, without their subjects
			q.URL.Path = strings.Replace(q.URL.Path, "/subjects/t-value", "/subjects/gone", 1)
		}
		handler.ServeHTTP(w, q)
	}))
	t.Cleanup(server.Close)
	return server.URL, broken
}

func TestVersionsComeFromTheRegistry(t *testing.T) {
	ctx := testwait.Context(t)
	url, broken := startRegistry(t)
	client := remote.New(remote.Config{URLs: []string{url}})
	register := func(subject, text string) schema.ID {
		must(0, client.SetLevel(ctx, subject, "NONE"))
		return schema.ID{Number: must(client.Register(ctx, subject, remote.Schema{Type: "PROTOBUF", Text: text}))}
	}
	newFilter := func() *Filter { return testFilter(t, url, Rule{Replace: []Replacement{{"email", "x"}}}) }
	check := func(what string, f *Filter, topic string, id schema.ID, want string, wantCode protocol.Code) {
		t.Helper()
		var b record.Builder
		b.Add(1, nil, []byte(ann))
		batch := must(record.AppendRewritten(nil, b.Bytes(), maxBatch, func(r *record.Record) (bool, error) {
			r.AddHeader(schema.ValueHeader, id.Encode([]byte{0}))
			return true, nil
		}))
		out, code := f.maskBatches(ctx, nil, batch, &masks{value: f.rules[0].paths, topic: topicNames{topic, topic}}, new(maxUnpacked))
		if code != wantCode || !strings.Contains(string(out), want) {
			t.Errorf("%s: got %q, %v, want %q, %v", what, out, code, want, wantCode)
		}
	}

	id, cached := register("t-value", addressFirst), newFilter()
	key := schemaKey{id, subject{topic: topicNames{"t", "t"}}}
	recheck := func() { must(cached.schemas.lookUp(key)) }
	check("one version", cached, "t", id, ann, protocol.None)
	register("t-value", onlyCustomer)
	recheck()
	check("a later version", cached, "t", id, hidden, protocol.None)

	must(0, client.Delete(ctx, "t-value", 2, false))
	check("a deleted version", newFilter(), "t", id, hidden, protocol.None)
	check("a subject of another name", newFilter(), "other", id, hidden, protocol.None)
	response := must(http.Get(url + "/subjects/t-value/versions/1"))
	defer response.Body.Close()
	var version struct{ GUID string }
	must(0, json.NewDecoder(response.Body).Decode(&version))
	check("a GUID", newFilter(), "other", must(schema.ParseGUID(version.GUID)), hidden, protocol.None)

	broken.Store("reset")
	check("after a reset", newFilter(), "t", id, ann, protocol.None)
	broken.Store("/schemas")
	check("without GET /schemas", newFilter(), "t", id, hidden, protocol.None)
	for _, path := range []string{"/subjects", "/versions"} {
		broken.Store(path)
		check("without "+path, newFilter(), "t", id, "", protocol.ReplicaNotAvailable)
	}
	if _, err := cached.schemas.lookUp(key); err == nil {
		t.Error("a recheck succeeds without the versions")
	}
	if cached.schemas.keepLast(key) {
		t.Error("the old versions are used after the registry has rejected a request for the current ones")
	}
	broken.Store("none")

	must(0, client.Delete(ctx, "t-value", 2, true))
	recheck()
	check("a version that was known", cached, "t", id, hidden, protocol.None)

	register("u-value", onlyCustomer)
	check("the topic's subject", newFilter(), "u", id, hidden, protocol.None)
	register(":.team:v-value", onlyCustomer)
	check("another context", newFilter(), "v", register(":.team:v-value", addressFirst), hidden, protocol.None)
}
