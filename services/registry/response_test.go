package registry

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"weir/internal/net/httpmemory"
	"weir/schema"
	"weir/schema/avro"
	"weir/schema/state"
)

// TestTypesOfAnswers has the types that Confluent's registry chooses.
func TestTypesOfAnswers(t *testing.T) {
	const older, plain = "application/vnd.schemaregistry+json", "application/json"
	for accept, want := range map[string]string{
		"":                                   ownType,
		"*/*":                                ownType,
		older:                                older,
		plain:                                plain,
		plain + ";q=0.5," + ownType:          ownType,
		plain + ", " + ownType + ";q=0.9":    plain,
		ownType + "," + older + ", " + plain: ownType,
		"text/plain, " + plain + "; q=0.1":   plain,
		"text/plain":                         "",
	} {
		if got := chooseType([]string{accept}); got != want {
			t.Errorf("%s: got %q, want %q", accept, got, want)
		}
	}
}

// TestManySchemas checks that a list has a limit, and that clients can ask for the rest.
func TestManySchemas(t *testing.T) {
	formats := map[schema.Type]schema.Format{schema.Avro: avro.Format{}}
	m := &memory{state: state.New(formats)}
	s := New(Config{Store: m, Log: slog.New(slog.DiscardHandler)})
	for i := range maxSchemas + 10 {
		_, records, err := m.state.Register(state.Version{Subject: fmt.Sprint(i), Text: `"int"`}, false)
		if err != nil || m.state.Apply(records[0]) != nil {
			t.Fatal(err)
		}
	}
	for query, want := range map[string]int{"": maxSchemas, "?offset=1000": 10, "?limit=5": 5} {
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/schemas"+query, nil))
		if got := strings.Count(w.Body.String(), `"subject"`); got != want {
			t.Errorf("%s: got %d schemas, want %d", query, got, want)
		}
	}
}

// pieces notes the longest piece of an answer.
type pieces struct {
	*httptest.ResponseRecorder
	longest int
}

func (p *pieces) Write(data []byte) (int, error) {
	p.longest = max(p.longest, len(data))
	return p.ResponseRecorder.Write(data)
}

// TestLongSchemas checks that a list needs memory for its longest schema only, and reserves it.
func TestLongSchemas(t *testing.T) {
	const length, count = 1 << 20, 10
	m := &memory{state: state.New(map[schema.Type]schema.Format{schema.Avro: avro.Format{}})}
	text := `{"type":"enum","name":"e","symbols":["a"],"doc":"` + strings.Repeat("d", length) + `"}`
	for i := range count {
		_, records, err := m.state.Register(state.Version{Subject: fmt.Sprint(i), Text: text}, false)
		if err != nil || m.state.Apply(records[0]) != nil {
			t.Fatal(err)
		}
	}
	s := New(Config{Store: m, Log: slog.New(slog.DiscardHandler)})
	used := 0
	watch := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.ServeHTTP(w, r)
		lease := httpmemory.FromContext(r.Context())
		for lease.TryReserve(1 << 20) { // what is left of 112 MiB
			used++
		}
	})
	w := &pieces{ResponseRecorder: httptest.NewRecorder()}
	httpmemory.New(0).Serve(watch).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/schemas", nil))
	if w.Body.Len() < count*length || w.longest > 2*length {
		t.Errorf("%d bytes are written in pieces of %d bytes", w.Body.Len(), w.longest)
	}
	if reserved := 112 - used; reserved < textCost || reserved > textCost+2 {
		t.Errorf("the answer has reserved %d MiB", reserved)
	}
}

// TestShortBodies refuses bodies that are short as text, but not in memory.
func TestShortBodies(t *testing.T) {
	m := &memory{state: state.New(map[schema.Type]schema.Format{schema.Avro: avro.Format{}})}
	s := httpmemory.New(0).Serve(New(Config{Store: m, Log: slog.New(slog.DiscardHandler)}))
	for count, want := range map[int]int{
		10: http.StatusUnprocessableEntity, 1_000_000: http.StatusRequestEntityTooLarge,
	} {
		for _, body := range []string{
			`{"schema":"[\"int\"` + strings.Repeat(`,\"int\"`, count) + `]"}`,
			`{"schema":"\"int\"","references":[{}` + strings.Repeat(",{}", count) + `]}`,
		} {
			w := httptest.NewRecorder()
			s.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/subjects/a/versions", strings.NewReader(body)))
			if w.Code != want {
				t.Errorf("%.40s with %d parts: status %d, want %d: %.300s", body, count, w.Code, want, w.Body)
			}
		}
	}
}

// TestListsOfContexts lists what the default context has, and what all contexts have.
func TestListsOfContexts(t *testing.T) {
	formats := map[schema.Type]schema.Format{schema.Avro: avro.Format{}}
	s := New(Config{Store: &memory{state: state.New(formats)}, Log: slog.New(slog.DiscardHandler)})
	send := func(method, path, body string) string {
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest(method, path, strings.NewReader(body)))
		answer, _ := io.ReadAll(w.Body) // from memory
		return strings.TrimSpace(string(answer))
	}
	for _, subject := range []string{"a", ":.c:b"} {
		send(http.MethodPost, "/subjects/"+subject+"/versions", `{"schema":"\"int\""}`)
	}
	for path, want := range map[string]string{
		"/subjects":                    `[":.c:b","a"]`,
		"/subjects?subjectPrefix=":     `["a"]`,
		"/subjects?subjectPrefix=:*:":  `[":.c:b","a"]`,
		"/contexts/.c/subjects":        `[":.c:b"]`,
		"/contexts/:.c:/subjects":      `[":.c:b"]`,
		"/contexts":                    `[".",".c"]`,
		"/contexts?contextPrefix=.c":   `[".c"]`,
		"/schemas?subjectPrefix=:.c:b": `[{"subject":":.c:b","version":1,"id":1,"schema":"\"int\""}]`,
		"/schemas":                     `[{"subject":"a","version":1,"id":1,"schema":"\"int\""}]`,
	} {
		if got := guids.ReplaceAllString(send(http.MethodGet, path, ""), ""); got != want {
			t.Errorf("%s: got %s, want %s", path, got, want)
		}
	}
}
