package console

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/schema/remote"
)

func TestPlainJSONNeedsAChoice(t *testing.T) {
	s := startWithSchemas(t)
	s.create("orders", 1)
	s.create("plain", 1)
	s.register("orders-value", remote.Schema{Text: `{"type":"record","name":"order","fields":[{"name":"id","type":"int"}]}`})
	const line, problem = `{"value":{"id":5}}`, "has no schema id, although subject orders-value has a schema"
	encoded := []byte("\x00\x00\x00\x00\x01\x0a")
	for _, action := range []string{"check", "write"} {
		s.contains(s.send(action, 1, line).Mistake, "line 1", problem, "“Encode with the topic's schema” or “Write without a schema”")
	}
	s.send("write&readable=1", 1, line)
	s.stored("orders", "0/0", nil, encoded)
	s.send("write&verbatim=1", 1, line)
	s.stored("orders", "0/1", nil, []byte(`{"id":5}`))

	s.produce(&kgo.Record{Topic: "plain", Value: []byte(`{"id":5}`)})
	const path = "/topics/plain/produce?from=0/0"
	s.contains(s.submit(path, 422, "plain", "orders"), problem, "JSON, encoded with the latest schema of orders-value")
	s.post(path, 200, "topic", "orders", "value", `{"id":5}`, "value-is", "schema")
	s.stored("orders", "0/2", nil, encoded)
	s.submit(path, 200, "plain", "orders", "verbatim", "1")
	s.stored("orders", "0/3", nil, []byte(`{"id":5}`))
	s.contains(s.post("/topics/orders/produce", 422, "value", `{"id":5,"x":1}`, "value-is", "schema"), `schema 1: order has no field "x"`)
}

func TestUnknownSchemaNeedsAChoice(t *testing.T) {
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer registry.Close()
	s := startWith(t, client.Properties{registryURL: registry.URL})
	s.create("orders", 1)
	s.contains(s.send("write", 1, `{"value":1}`).Mistake, "unknown whether topic orders has a schema", "status 503")
	s.contains(s.post("/topics/orders/produce", 422, "value", "1"), "unknown whether", "Choose “Write without a schema”.")
	s.importText("orders", `{"valueBase64":"AAAAAAEK"}`) // it has a schema id
	s.post("/topics/orders/produce", 200, "value", "1", "verbatim", "1")
}

func TestImportChecksTheTopicsLimits(t *testing.T) {
	s := start(t)
	s.post("/create", 200, "name", "orders", "settings", "max.message.bytes=2000\ncleanup.policy=compact")
	random := ""
	for len(random) < 5000 {
		random += rand.Text()
	}
	for second, want := range map[string]string{
		`{"key":"k","value":"` + random + `"}`:                                                "too large for the topic",
		fmt.Sprintf(`{"key":"k","value":1,"ts":%d}`, time.Now().AddDate(0, 0, 1).UnixMilli()): "after.max.ms allows. Choose “Use the current time”",
		`{"value":1}`: "has no key",
	} {
		for _, action := range []string{"check", "write&keep-time=1"} {
			s.contains(s.send(action, 1, `{"key":"k","value":1}`+"\n"+second).Mistake, "line 2: ", want)
		}
	}
	s.contains(s.get("/topics/orders", 200), "No records yet")
	s.importText("orders", `{"key":"k","value":"`+strings.Repeat("a", 5000)+`"}`) // it fits with gzip
}

func TestTypedValueIsNoTombstone(t *testing.T) {
	s := start(t)
	s.create("a", 1)
	s.contains(s.post("/topics/a/produce", 422, "key", "k", "value", "tea", "null", "1"), "both a value and “Null value”", "tea")
	s.contains(s.get("/topics/a", 200), "No records yet")
}

func TestCopyShowsEscapedCharacters(t *testing.T) {
	s := start(t)
	s.create("a", 1)
	value := []byte("\n" + `{"city": "K\u00f6ln"}`)
	s.produce(&kgo.Record{Topic: "a", Value: value})
	const path = "/topics/a/produce?from=0/0"
	s.contains(s.source(path, 200), "Köln")
	s.submit(path, 200, "", "")
	s.stored("a", "0/1", nil, value)
	s.submit(path, 200, "ln", "lle")
	s.stored("a", "0/2", nil, []byte("\n"+`{"city": "Kölle"}`))
}
