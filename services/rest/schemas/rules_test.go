package schemas

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"weir/schema"
	"weir/schema/remote"
	"weir/schema/serde"
)

// Schema 2 is schema 1 with rules, and a lookup by their text finds the older one.
func TestEncodeChecksRules(t *testing.T) {
	const text = `"schema":"{\"type\":\"record\",\"name\":\"P\",\"fields\":[{\"name\":\"card\",\"type\":\"string\"}]}"`
	responses := map[string]string{"/schemas/ids/1": text, "/subjects/t-value": `"id":1,"version":1`,
		"/schemas/ids/2": text + `,"ruleSet":{"domainRules":[{"name":"protect","type":"ENCRYPT"},{"name":"valid","type":"CEL"}]}`}
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "{%s}", responses[r.URL.Path])
	}))
	defer registry.Close()
	for _, c := range []struct {
		id       int32
		ignores  bool
		want     error
		warnings int
	}{{1, false, nil, 0}, {2, false, serde.ErrPlaintext, 0}, {2, true, nil, 1}} {
		var log strings.Builder
		shared := New(remote.Config{URLs: []string{registry.URL}, Log: slog.New(slog.NewTextHandler(&log, nil))}, nil)
		shared.IgnoreEncryptRules = c.ignores
		client := shared.As(http.DefaultTransport)
		byID, err := client.Get(t.Context(), c.id, "")
		if err != nil {
			t.Fatal(err)
		}
		located, err := client.Find(t.Context(), "t-value", byID)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range []*Schema{byID, located} {
			if _, err := s.Encode([]byte(`{"card":"4111"}`)); !errors.Is(err, c.want) {
				t.Errorf("%+v: got the error %v", c, err)
			}
		}
		if strings.Count(log.String(), "stored in plaintext") != c.warnings || strings.Count(log.String(), "them: valid") != c.warnings {
			t.Errorf("%+v: got the log %s", c, &log)
		}
	}
}

// A lookup by text always finds version 1. Version 2 adds a rule, and version 3 removes it.
func TestTextInheritsRules(t *testing.T) {
	const text = `{"type":"record","name":"P","fields":[{"name":"card","type":"string","confluent:tags":["PII"]}]}`
	var latest atomic.Int32 // 0 while the registry fails
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch n := latest.Load(); {
		case n == 0:
			w.WriteHeader(http.StatusInternalServerError)
		case r.URL.Path == "/subjects/t-value/versions/latest":
			fmt.Fprintf(w, `{"id":%d,"version":%[1]d}`, n)
		case r.URL.Path == "/schemas/ids/2":
			fmt.Fprintf(w, `{"schema":%q,"ruleSet":{"domainRules":[{"name":"r","type":"ENCRYPT","tags":["PII"]}]}}`, text)
		default:
			fmt.Fprintf(w, `{"id":1,"version":1,"schema":%q}`, text)
		}
	}))
	defer registry.Close()
	client := New(remote.Config{URLs: []string{registry.URL}}, nil)
	parsed, err := client.Parse(schema.Avro, text)
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		latest int32
		want   error
	}{{1, nil}, {0, nil}, {2, serde.ErrPlaintext}, {0, serde.ErrPlaintext}, {3, nil}} {
		latest.Store(step.latest)
		for _, expired := range []string{"/rules/1", "/versions/latest"} {
			client.cache.StoreFor(-1, client.cacheKey(subjectKey("t-value")+expired), nil, 1)
		}
		s, err := client.Register(t.Context(), "t-value", parsed)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.Encode([]byte(`{"card":"4111"}`)); !errors.Is(err, step.want) || s.ID != 1 {
			t.Errorf("%+v: got schema %d and the error %v", step, s.ID, err)
		}
	}
}
