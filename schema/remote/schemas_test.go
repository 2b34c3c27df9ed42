package remote

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"weir/schema"
)

// A schema comes after those that it needs, also if their versions were deleted. A name counts
// once, and schemas can refer to each other.
func TestGetImports(t *testing.T) {
	answers := map[string]string{
		"/subjects/a%2F1/versions/1?deleted=true": `{"schema": "A", "references": [{"name": "b", "subject": "b", "version": 2}]}`,
		"/subjects/b/versions/2?deleted=true":     `{"schema": "B", "references": [{"name": "a", "subject": "a/1", "version": 1}]}`,
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer, ok := answers[r.URL.RequestURI()]
		if !ok {
			w.WriteHeader(http.StatusNotFound)
			answer = `{"error_code": 40402, "message": "Version not found."}`
		}
		fmt.Fprint(w, answer)
	}))
	defer server.Close()
	c := New(Config{URLs: []string{server.URL}})
	needed := []Reference{{Name: "a", Subject: "a/1", Version: 1}, {Name: "b", Subject: "b", Version: 9}}
	got, err := c.GetImports(t.Context(), needed)
	want := []schema.Import{{Name: "b", Text: "B"}, {Name: "a", Text: "A"}}
	if err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
	if _, err := c.GetImports(t.Context(), needed[1:]); !IsNotFound(err) {
		t.Errorf("a missing version: got %v", err)
	}
}
