package tests_test

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/internal/testkit/testwait"
	"weir/protocol/record"
	"weir/schema"
	"weir/schema/avro"
	"weir/schema/lookup"
	"weir/schema/records"
	"weir/schema/remote"
	"weir/schema/validate"
	"weir/services/registry"
	"weir/services/registry/store"
	"weir/services/rest/schemas"
)

// hidesContexts is the transport of a user who sees only the default context.
type hidesContexts struct{}

func (hidesContexts) RoundTrip(q *http.Request) (*http.Response, error) {
	if q.URL.Path != "/contexts" {
		return http.DefaultTransport.RoundTrip(q)
	}
	return &http.Response{StatusCode: http.StatusForbidden, Body: http.NoBody}, nil
}

// Id 1 means one schema for the topic orders, and another for customers. All users of the client agree.
func TestUsersOfContexts(t *testing.T) {
	ctx := testwait.Context(t)
	stored, err := store.Open(ctx, store.Config{Client: []kgo.Opt{kgo.SeedBrokers(brokertest.Start(t).Addr())},
		Topic: "_schemas", Group: "registry", Address: "http://127.0.0.1:1",
		Formats: map[schema.Type]schema.Format{schema.Avro: avro.Format{}}, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer stored.Close()
	server := httptest.NewServer(registry.New(registry.Config{Store: stored}))
	defer server.Close()
	config, one := remote.Config{URLs: []string{server.URL}}, schema.ID{Number: 1}
	for subject, field := range map[string]string{"orders-value": "item", ":.team:customers-value": "name"} {
		text := `{"type":"record","name":"R","fields":[{"name":"` + field + `","type":"string"}]}`
		if id, err := remote.New(config).Register(ctx, subject, remote.Schema{Text: text}); err != nil || id != 1 {
			t.Fatalf("%s has id %d, error %v", subject, id, err)
		}
	}
	value := append(one.Encode(nil), "\x02a"...)

	shared := records.New(config)
	decode := func(r *records.Registry, topic string) string {
		d, err := records.Codec{Registry: r}.Decode(ctx, &kgo.Record{Topic: topic, Value: value}, records.Value)
		if err != nil {
			t.Fatal(err)
		}
		return string(d.JSON)
	}
	rest := schemas.New(config, nil)
	for topic, field := range map[string]string{"orders": "item", "customers": "name", "other": "item"} {
		want := `{"` + field + `":"a"}`
		if got := decode(shared, topic); got != want {
			t.Errorf("package records reads %s from %s", got, topic)
		}
		written := &kgo.Record{Topic: topic}
		if err := (records.Codec{Registry: shared}).Write(ctx, written, records.Value, records.Ref{ID: 1}, []byte(want)); err != nil {
			t.Errorf("package records cannot write to %s: %v", topic, err)
		}
		s, err := rest.GetByID(ctx, one, topic+"-value")
		if err != nil {
			t.Fatal(err)
		}
		if got, err := s.Decode(value); err != nil || !strings.Contains(string(got), field) {
			t.Errorf("the REST proxy reads %s from %s, error %v", got, topic, err)
		}
	}
	if s, err := rest.GetByID(ctx, one, "customers-value"); err != nil {
		t.Error(err)
	} else if s, err = rest.Find(ctx, "customers-value", s); err != nil {
		t.Error(err)
	} else if _, err := s.Encode([]byte(`{"name":"a"}`)); err != nil {
		t.Errorf("the REST proxy writes with another context's schema: %v", err)
	}
	restricted := shared.ForUser(hidesContexts{})
	for range 2 {
		if strings.Contains(decode(restricted, "customers"), "name") ||
			!strings.Contains(decode(shared.ForUser(http.DefaultTransport), "customers"), "name") {
			t.Error("a user gets the schema that another user has resolved")
		}
	}

	var version struct{ GUID string }
	resp, err := http.Get(server.URL + "/subjects/:.team:customers-value/versions/1")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(&version); err != nil {
		t.Fatal(err)
	}
	guid, err := schema.ParseGUID(version.GUID)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		path, topic string
		id          schema.ID
		isValid     bool
	}{
		{"", "orders", one, true}, {"", "customers", one, true}, {"", "other", one, false},
		{"", "customers", guid, true}, {"", "orders", guid, false},
		{"", "orders", schema.ID{Number: 2}, false}, {"", "orders", schema.ID{GUID: [16]byte{1}}, false},
		{"/contexts/.team", "customers", one, true}, {"/contexts/.team", "orders", one, false},
		{"/contexts/.team", "customers", guid, true}, {"/contexts/.other", "customers", guid, false},
		{"/contexts/:.:", "orders", one, true}, {"/contexts/:.:", "customers", one, false},
	} {
		var b record.Builder
		b.Add(1, nil, []byte("\x02a"), record.Header{Key: schema.ValueHeader, Value: c.id.Encode(nil)})
		result, err := lookup.New(remote.Config{URLs: []string{server.URL + c.path}}).
			CheckRecords(ctx, b.Bytes(), validate.Rule{Topic: c.topic, Value: validate.TopicName})
		if err != nil || (len(result.Refused) == 0) != c.isValid {
			t.Errorf("validation of %+v: %+v, error %v", c, result, err)
		}
	}
}
