package registry

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"weir/internal/testkit/testheap"
	"weir/schema"
	"weir/schema/avro"
	"weir/schema/state"
)

const versionsOfSubject = 10

// fillRegistry returns a registry whose subjects s0, s1 and so on have the same ten schemas.
func fillRegistry(tb testing.TB, subjects int, deleted bool) http.Handler {
	tb.Helper()
	all := state.New(map[schema.Type]schema.Format{schema.Avro: avro.Format{}})
	for i := range subjects * versionsOfSubject {
		number := i%versionsOfSubject + 1
		place := fmt.Sprintf(`"subject":"s%d","version":%d`, i/versionsOfSubject, number)
		text := fmt.Sprintf(`{"type":"int","n":%d}`, number)
		if err := all.Apply(state.Record{
			Key: fmt.Appendf(nil, `{"keytype":"SCHEMA",%s,"magic":1}`, place),
			Value: fmt.Appendf(nil, `{%s,"id":%d,"schema":%q,"deleted":%t}`,
				place, number, text, deleted),
		}); err != nil {
			tb.Fatal(err)
		}
	}
	return New(Config{Store: &memory{state: all}, Log: slog.New(slog.DiscardHandler)})
}

// answerRequest sends METHOD PATH [BODY], and returns the body of an answer with the status 200.
func answerRequest(tb testing.TB, registry http.Handler, request string) string {
	tb.Helper()
	method, rest, _ := strings.Cut(request, " ")
	path, body, _ := strings.Cut(rest, " ")
	answer := httptest.NewRecorder()
	registry.ServeHTTP(answer, httptest.NewRequest(method, path, strings.NewReader(body)))
	if answer.Code != http.StatusOK {
		tb.Fatalf("%s: status %d, %s", request, answer.Code, answer.Body)
	}
	return answer.Body.String()
}

// TestManySubjects limits the memory of the requests that look at all subjects.
func TestManySubjects(t *testing.T) {
	const subjects = 10_000
	const limit = 12 << 20
	testheap.Pin(t)
	registry := fillRegistry(t, subjects, false)
	for _, c := range []struct {
		request string
		names   int // how often the answer names a subject
	}{
		{"GET /subjects", subjects},
		{"GET /schemas", maxSchemas},
		{"GET /schemas?offset=99500&deleted=true&aliases=true&subjectPrefix=:*:", 500},
		{"GET /schemas?offset=5&limit=2000&latestOnly=true", maxSchemas},
		{"GET /schemas?ruleType=ENCRYPT&deleted=true&latestOnly=false", 0},
		{"GET /schemas/ids/1/subjects", subjects},
		{"GET /schemas/ids/1/versions", subjects},
		{"GET /subjects/s1/versions/1/referencedby", 0},
		{`POST /subjects/s1/versions {"schema":"\"long\""}`, 0},
		{"DELETE /subjects/s1", 0},
		{"DELETE /subjects/s1?permanent=true", 0},
		{`PUT /mode/s1 {"mode":"IMPORT"}`, 0},
	} {
		var answer string
		used := testheap.Allocated(func() { answer = answerRequest(t, registry, c.request) }).Bytes
		if used > limit {
			t.Errorf("%s allocates %d bytes, want at most %d", c.request, used, limit)
		}
		if names := len(subjectNames.FindAllString(answer, -1)); names != c.names {
			t.Errorf("%s names %d subjects, want %d", c.request, names, c.names)
		}
	}
}

var subjectNames = regexp.MustCompile(`"s\d+"`)

// BenchmarkBeginImport removes 100,000 deleted versions that share ten schemas.
func BenchmarkBeginImport(b *testing.B) {
	for b.Loop() {
		b.StopTimer()
		registry := fillRegistry(b, 10_000, true)
		b.StartTimer()
		answerRequest(b, registry, `PUT /mode {"mode":"IMPORT"}`)
	}
}
