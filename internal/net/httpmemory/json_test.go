package httpmemory

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
)

// largestWrite notes the largest piece that a writer gets.
type largestWrite struct {
	bytes.Buffer
	largest int
}

func (w *largestWrite) Write(p []byte) (int, error) {
	w.largest = max(w.largest, len(p))
	return w.Buffer.Write(p)
}

func TestWriteJSON(t *testing.T) {
	for _, value := range []any{
		nil, 1, "<a>", []string{}, []string(nil), []string{"<a>", "b\n"}, []byte("bytes"), []any{nil, 1, []int{2}},
		json.RawMessage(`{"a":1}`), map[string]int{"a": 1}, []struct{ A, B int }{{1, 2}, {3, 4}},
	} {
		var want, got bytes.Buffer
		out := json.NewEncoder(&want)
		out.SetEscapeHTML(false)
		if err := out.Encode(value); err != nil {
			t.Fatal(err)
		}
		if err := WriteJSON(&got, value); err != nil || got.String() != want.String() {
			t.Errorf("got %s, %v, want %s", got.String(), err, want.String())
		}
	}
	long := strings.Repeat("x", 10_000)
	w := &largestWrite{}
	if err := WriteJSON(w, []string{long, long, long}); err != nil || w.largest > len(long)+10 {
		t.Errorf("a list of %d bytes is written in pieces of %d bytes: %v", w.Len(), w.largest, err)
	}
}

func TestCountElements(t *testing.T) {
	for body, want := range map[string]int{
		`{"records":[{}]}`:           1,
		`{"records":[null,{},null]}`: 3,
		`{"value_schema_id":1,"records":[{"value":{"a":[1,2,3],"b":2}},{"key":1,"value":2}]}`: 2,
		`{"records":[{"value":"},{\"},{"},{"value":"\\"}]}`:                                   2,
		`]],,,`: 1,
		`"`:     1,
		`"\`:    1,
	} {
		if got := CountElements([]byte(body), 2); got != want {
			t.Errorf("%s: %d elements, want %d", body, got, want)
		}
	}
	if got := CountElements([]byte(`{"a":[{"b":[1,2]},{"c":3,"d":4}],"e":5}`), 9); got != 4 {
		t.Errorf("%d elements at any depth", got)
	}
}
