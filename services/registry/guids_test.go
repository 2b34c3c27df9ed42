package registry

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"weir/schema"
	"weir/schema/avro"
	"weir/schema/state"
)

// TestGUIDs registers a schema and finds it by its GUID, as serializers do that write the GUID into
// a header of each record.
func TestGUIDs(t *testing.T) {
	formats := map[schema.Type]schema.Format{schema.Avro: avro.Format{}}
	server := httptest.NewServer(New(Config{
		Store: &memory{state: state.New(formats)}, Log: slog.New(slog.DiscardHandler),
	}))
	defer server.Close()
	const body = `{"schema":"\"int\""}`
	const guid = "ef524ea1-b91e-7317-3d93-8ade36c1db32"
	const found = `{"schema":"\"int\"","guid":"` + guid + `"}`
	for _, c := range []struct{ agent, accepts, request, body, want string }{
		{"Java/1.8.0", "", "POST /subjects/a/versions", body, `{"id":1}`},
		{"python", "true", "POST /subjects/a/versions", body, `{"id":1,"version":1,"guid":"` + guid + `"}`},
		{"python", "true", "POST /subjects/b/versions", body, `{"id":1,"version":1,"guid":"` + guid + `"}`},
		{"python", "", "GET /subjects/a/versions/1", "",
			`{"subject":"a","version":1,"id":1,"guid":"` + guid + `","schema":"\"int\""}`},
		{"Java/1.8.0", "", "GET /subjects/a/versions/1", "",
			`{"subject":"a","version":1,"id":1,"schema":"\"int\""}`},
		{"Java/17", "true", "GET /schemas/ids/1", "", found},
		{"Java/17", "true", "GET /schemas/guids/" + guid, "", found},
		{"", "", "GET /schemas/guids/" + strings.ToUpper(strings.ReplaceAll(guid, "-", "")), "", found},
		{"", "", "POST /subjects/:.c:a/versions", body, `{"id":1}`},
		{"", "", "GET /schemas/guids/" + guid + "/ids", "",
			`[{"context":".","id":1},{"context":".c","id":1}]`},
		{"", "", "GET /schemas/guids/" + guid[1:], "",
			`{"error_code":40403,"message":"Schema ` + guid[1:] + ` not found"}`},
		{"", "", "GET /schemas/guids/0" + guid[1:] + "/ids", "", "[]"},
	} {
		method, path, _ := strings.Cut(c.request, " ")
		q, err := http.NewRequest(method, server.URL+path, strings.NewReader(c.body))
		if err != nil {
			t.Fatal(err)
		}
		q.Header.Set("User-Agent", c.agent)
		q.Header.Set("Confluent-Accept-Unknown-Properties", c.accepts)
		resp, err := http.DefaultClient.Do(q)
		if err != nil {
			t.Fatal(err)
		}
		answer, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if got := strings.TrimSpace(string(answer)); err != nil || got != c.want {
			t.Errorf("%s by %q: got %s, %v, want %s", c.request, c.agent, got, err, c.want)
		}
	}
}
