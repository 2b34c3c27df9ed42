package mask

import (
	"fmt"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/internal/testkit/testwait"
	"weir/protocol/record"
	"weir/schema"
	"weir/schema/avro"
	"weir/schema/remote"
	"weir/services/registry"
	"weir/services/registry/store"
)

// Ids repeat across contexts. The filter takes the schema of the topic's subject, and delivers nothing
// if the id can mean different schemas.
func TestContexts(t *testing.T) {
	ctx := testwait.Context(t)
	schemas, err := store.Open(ctx, store.Config{Client: []kgo.Opt{kgo.SeedBrokers(brokertest.Start(t).Addr())},
		Topic: "_schemas", Group: "registry", Address: "http://127.0.0.1:1", Formats: map[schema.Type]schema.Format{schema.Avro: avro.Format{}}, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer schemas.Close()
	server := httptest.NewServer(registry.New(registry.Config{Store: schemas}))
	defer server.Close()
	client := remote.New(remote.Config{URLs: []string{server.URL}})
	register := func(subject string, id int32, s remote.Schema) {
		t.Helper()
		if got, err := client.Register(ctx, subject, s); err != nil || got != id {
			t.Fatalf("%s has id %d, want %d: %v", subject, got, id, err)
		}
	}
	fields := func(first, second string) remote.Schema {
		return remote.Schema{Text: fmt.Sprintf(`{"type":"record","name":"R","fields":[{"name":%q,"type":"string"},`+
			`{"name":%q,"type":"string"}]}`, first, second)}
	}
	read := func(f *Filter, topic string, id byte) (got string) {
		t.Helper()
		var b record.Builder
		b.Add(1, nil, append([]byte{0, 0, 0, 0, id}, "\x06Ann\x06555"...))
		out, code := f.maskBatches(ctx, nil, b.Bytes(), &masks{value: f.rules[0].paths, topic: topicNames{topic, "tenant." + topic}}, new(maxUnpacked))
		if code != 0 {
			t.Fatalf("topic %s: %v", topic, code)
		}
		if err := record.Records(out, func(r *record.Record) bool {
			if got = string(schema.LastHeader(r, header)); r.Value != nil {
				got = string(r.Value[schemaIDSize:])
			}
			return true
		}); err != nil {
			t.Fatal(err)
		}
		return got
	}
	const masked, whole, ambiguous = "\x06Ann\x00", "\x06Ann\x06555", "the contexts :.: and :.team: both have this id"
	rule := Rule{Remove: []string{"**.phone"}}
	f := testFilter(t, server.URL, rule)
	recheck := func() { // as after recheckAfter, but without recheckTimeout
		_, _ = f.schemas.lookUp(schemaKey{schema.ID{Number: 1}, subject{topicNames{"customers", "tenant.customers"}, false}})
		f.schemas.known = remote.NewCache[schemaKey, format](maxKnown)
	}
	register("orders-value", 1, fields("item", "state"))
	if got := read(f, "customers", 1); got != whole {
		t.Errorf("with one context: %q", got)
	}
	register(":.team:customers-value", 1, fields("name", "phone"))
	recheck()

	register(":.team:both-value", 1, fields("name", "phone"))
	register(":.team:tenant.direct-value", 1, fields("name", "phone"))
	register("both-value", 1, fields("item", "state"))

	outer := remote.Schema{Text: `{"type":"record","name":"Outer","fields":[{"name":"r","type":"R"}]}`,
		References: []remote.Reference{{Name: "R", Subject: "both-value", Version: 1}}}
	register(":.team:nested-value", 2, outer)
	register("nested-value", 2, outer)
	register(":.team:own-value", 2, outer)

	register("same-value", 3, fields("other", "phone"))
	register(":.team:same-value", 3, fields("other", "phone"))

	for _, c := range []struct {
		topic string
		id    byte
		path  string // of the registry's URL
		want  string
	}{
		{"customers", 1, "", masked},
		{"orders", 1, "", whole},
		{"both", 1, "", ambiguous},
		{"no-subject", 1, "", ambiguous},
		{"both", 1, "/contexts/.team", masked},
		{"no-subject", 1, "/contexts/.team", masked},
		{"no-subject", 1, "/contexts/:.:", whole},
		{"orders", 1, "/contexts/.team", whole}, // the URL only decides between matches
		{"customers", 1, "/contexts/:.:", masked},
		{"direct", 1, "", masked},
		{"own", 2, "", masked}, // the reference is in the context too
		{"nested", 2, "", ambiguous},
		{"same", 3, "", masked},
	} {
		f := f
		if c.path != "" {
			f = testFilter(t, server.URL+c.path, rule)
		}
		if got := read(f, c.topic, c.id); got != c.want && (c.want != ambiguous || !strings.Contains(got, ambiguous)) {
			t.Errorf("%+v: %q", c, got)
		}
	}

	for _, isPermanent := range []bool{false, true} {
		for _, name := range []string{"customers", "nested", "own", "both", "tenant.direct"} {
			if err := client.Delete(ctx, ":.team:"+name+"-value", 0, isPermanent); err != nil {
				t.Fatal(err)
			}
		}
		recheck()
		if got := read(f, "customers", 1); got != masked {
			t.Errorf("after the schema was deleted: %q", got)
		}
	}

	server.Close()
	recheck()
	if got := read(f, "customers", 1); got != masked {
		t.Errorf("while the registry is down: %q", got)
	}
}
