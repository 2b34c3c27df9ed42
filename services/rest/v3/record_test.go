package v3

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"math/rand/v2"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/net/httpmemory"
	"weir/internal/testkit/testseed"
	"weir/schema/remote"
	"weir/services/rest/schemas"
)

func TestEncodeWithoutSchema(t *testing.T) {
	for _, c := range []struct{ kind, data, want string }{
		{"JSON", ` { "a b" : [ 1.50 ,` + "\t\r\n" + `"\" ,\\" , {} ] } `, `{"a b":[1.50,"\" ,\\",{}]}`},
		{"JSON", `""`, `""`},
		{"STRING", `""`, ""},
		{"STRING", `"a b"`, "a b"},
		{"STRING", `"é\u00e9\n\""`, "éé\n\""},
		{"STRING", "\"\xff\"", "\uFFFD"},
		{"BINARY", `"aGk="`, "hi"},
		{"BINARY", `"aG\u006b"`, "hi"},
	} {
		got, err := encoders[c.kind](json.RawMessage(c.data))
		if err != nil || got == nil || string(got) != c.want {
			t.Errorf("%s %s: got %q, %v, want %q", c.kind, c.data, got, err, c.want)
		}
	}
}

// TestEncodeJSON compares the bytes of random values with those of package json.
func TestEncodeJSON(t *testing.T) {
	random := rand.New(rand.NewPCG(testseed.Get(t), 2))
	const letters = `a "\{,:`
	text := func() string {
		var out strings.Builder
		for range random.IntN(6) {
			out.WriteByte(letters[random.IntN(len(letters))])
		}
		return out.String()
	}
	for range 2000 {
		spaced, err := json.MarshalIndent(map[string]any{text(): []any{text(), 1.5, nil},
			text(): map[string]string{text(): text()}}, " ", "\t ")
		if err != nil {
			t.Fatal(err)
		}
		var want bytes.Buffer
		if err := json.Compact(&want, spaced); err != nil {
			t.Fatal(err)
		}
		if got, err := encodeJSON(spaced); err != nil || !bytes.Equal(got, want.Bytes()) {
			t.Fatalf("got %q, %v, want %q", got, err, want.Bytes())
		}
	}
}

// TestShortBodies sends bodies that are short as text, but not in memory.
func TestShortBodies(t *testing.T) {
	a, err := New(Config{
		Client:  []kgo.Opt{kgo.SeedBrokers("127.0.0.1:1")},
		Schemas: schemas.New(remote.Config{URLs: []string{"http://127.0.0.1:1"}}, nil),
		Log:     slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	for path, body := range map[string]string{
		"records":       `{"value":{"type":"AVRO","schema":"[\"int\"` + strings.Repeat(`,\"int\"`, 500_000) + `]","data":1}}`,
		"records:batch": `{"entries":[{}` + strings.Repeat(",{}", 1_000_000) + `]}`,
	} {
		q := httptest.NewRequest("POST", "/v3/clusters/c/topics/t/"+path, strings.NewReader(body))
		q.Header.Set("Content-Type", jsonType)
		answer := httptest.NewRecorder()
		httpmemory.New(0).Serve(a).ServeHTTP(answer, q)
		if !strings.Contains(answer.Body.String(), `"error_code":413`) {
			t.Errorf("%s: the answer is %.300s", path, answer.Body)
		}
	}
}
