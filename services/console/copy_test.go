package console

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
)

// The form for a copy has the contents of the record. Bytes that are not text stay the same.
func TestWriteAgain(t *testing.T) {
	s := start(t)
	s.create("a", 1)
	s.create("b", 1)
	s.produce(&kgo.Record{Topic: "a", Key: []byte("k"), Value: []byte("one\ntwo"),
		Headers: []kgo.RecordHeader{{Key: "raw", Value: []byte{0xff, 0}}}},
		&kgo.Record{Topic: "a", Value: []byte{0, 0xff}})
	s.contains(s.source("/topics/a/0/0", 200), `href="/topics/a/produce?from=0/0"`)
	s.contains(s.source("/topics/a/produce?from=0/0", 200), `value="k"`, "one\ntwo</textarea>", `raw: \xff\x00</textarea>`)
	s.contains(s.source("/topics/a/produce?from=0/1", 200), "00ff</textarea>", `value="hex" selected`)
	s.get("/topics/a/produce?from=0/7", 404)
	s.get("/topics/a/produce?from=x", 404)
	s.contains(s.post("/topics/a/produce?from=0/0", 200, "topic", "b", "key", "k", "value", "one\r\nthree", "headers",
		`raw: \xff\x00`), "The record was produced.", "one three", "raw")
	s.contains(s.post("/topics/a/produce", 200, "value", "00 fe", "value-is", "hex"), "The record was produced.")
	s.contains(s.post("/topics/a/produce", 422, "value", "text", "value-is", "hex"), "must be hexadecimal bytes")
	if got := s.source("/topics/a/0/2/value", 200); got != "\x00\xfe" {
		t.Errorf("wrote %q", got)
	}
	if line := s.source("/topics/b/file", 200); !strings.Contains(line, `"valueBase64":"/wA="`) {
		t.Errorf("the copy has other headers: %s", line)
	}
}

// A changed copy of a JSON record is JSON too, unless the user chooses otherwise.
func TestWriteBrokenJSONAgain(t *testing.T) {
	s := start(t)
	s.create("a", 1)
	s.produce(&kgo.Record{Topic: "a", Value: []byte(`{"n":1}`)})
	const path = "/topics/a/produce?from=0/0"
	s.contains(s.source(path, 200), `<option value="json" selected>`)
	s.contains(s.post(path, 422, "value", `{"n":2`, "value-is", "json"), "The value is not valid JSON: unexpected end of JSON input.", `{"n":2`)
	s.contains(s.post(path, 200, "value", `{"n":2}`, "value-is", "json"), "The record was produced.", "offset 1", "JSON")
	s.contains(s.post(path, 200, "value", `{"n":2`), "The record was produced.", "offset 2", "text")
}

// A file has all records that a search finds, in the format of weir consume --json.
func TestSaveRecords(t *testing.T) {
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte(`{"schema":"\"string\""}`))
	}))
	defer registry.Close()
	s := startWith(t, client.Properties{registryURL: registry.URL})
	s.create("a", 3)
	var all []*kgo.Record
	for i := range 400 {
		value := `{"n":1}`
		if i%4 == 0 {
			value = `{"n":2}`
		}
		all = append(all, &kgo.Record{Topic: "a", Partition: int32(i % 3), Value: []byte(value), Timestamp: timeAt(i)})
	}
	s.produce(all...)
	s.contains(s.source("/topics/a?where=n+%3D+2", 200), "Found at least 50 records", `href="/topics/a/file?now=`, `&amp;order=newest&amp;where=n&#43;%3D&#43;2"`)
	file := s.source("/topics/a/file?where=n+%3D+2", 200)
	if n := strings.Count(file, "\n"); n != 100 || strings.Contains(file, `{\"n\":1}`) {
		t.Errorf("the file has %d lines: %.300s", n, file)
	}
	s.contains(file, `{"topic":"a","partition":0,"offset":132,"time":"2023-11-14T22:19:56Z","value":"{\"n\":2}"}`+"\n")
	// The records can be written again in this order.
	var before time.Time
	for line := range strings.Lines(file) {
		var r struct{ Time time.Time }
		if err := json.Unmarshal([]byte(line), &r); err != nil || !r.Time.After(before) {
			t.Fatalf("after a record of %s: %s, %v", before, line, err)
		}
		before = r.Time
	}
	if next := s.source("/topics/a/file?order=newest&next=100.100.100", 200); strings.Count(next, "\n") != 400 {
		t.Errorf("the file of a later page has %d lines", strings.Count(next, "\n"))
	}
	resp, err := http.Get(s.url + "/topics/a/file")
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if name := resp.Header.Get("Content-Disposition"); name != `attachment; filename="a.jsonl"` {
		t.Errorf("the browser saves the file as %s", name)
	}
	s.get("/topics/a/file?where=n", 400)
	s.get("/topics/b/file", 404)
	s.contains(s.get("/topics/a?where=n", 400), "“n” is not a condition.")

	s.produce(&kgo.Record{Topic: "a", Value: []byte("\x00\x00\x00\x00\x01\x06tea")})
	s.contains(s.source("/topics/a/file?text=tea", 200), `"decoded":"tea"}`+"\n")
}
