package registry

import (
	"crypto/rand"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"weir/schema"
	"weir/schema/avro"
	"weir/schema/jsonschema"
	"weir/schema/protobuf"
	"weir/schema/state"
)

var judge = flag.String("judge", "",
	"record the answers of the Confluent registry at this `URL` in testdata, instead of "+
		"checking them")

// here is the context that all requests of a script use. Ids begin at 1 there. A recording uses a
// new context each time, because the registry may have been used before.
const here = ".here"

// TestConfluent sends the requests of each script, and compares the answers with those of
// Confluent's registry 7.9.9. In a script, a line with a request begins with "> ", and the next
// line has the answer. Between them, a line "differs: REASON" says why Weir answers something else,
// which the line after the answer has.
func TestConfluent(t *testing.T) {
	scripts, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(scripts) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	for _, script := range scripts {
		t.Run(strings.TrimSuffix(filepath.Base(script), ".txt"), func(t *testing.T) {
			if *judge != "" {
				recordScript(t, script)
				return
			}
			checkScript(t, script)
		})
	}
}

// exchange is a request of a script with its answers.
type exchange struct {
	line    int
	request string // METHOD PATH [BODY]
	want    string // STATUS BODY
	reason  string // why the answer of Weir differs
	own     string // the answer of Weir, if it differs
	notes   []string
}

func readScript(t *testing.T, file string) []exchange {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var all []exchange
	var notes []string
	for i, line := range strings.Split(strings.TrimRight(string(text), "\n"), "\n") {
		request, isRequest := strings.CutPrefix(line, "> ")
		reason, isReason := strings.CutPrefix(line, "differs: ")
		own, isOwn := strings.CutPrefix(line, "weir: ")
		switch {
		case isRequest:
			all = append(all, exchange{line: i + 1, request: request, notes: notes})
			notes = nil
		case isReason:
			all[len(all)-1].reason = reason
		case isOwn:
			all[len(all)-1].own = own
		case line == "" || strings.HasPrefix(line, "#"):
			notes = append(notes, line)
		default:
			all[len(all)-1].want = line
		}
	}
	return all
}

func checkScript(t *testing.T, file string) {
	formats := map[schema.Type]schema.Format{
		schema.Avro:       avro.Format{},
		schema.JSONSchema: jsonschema.Format{},
		schema.Protobuf:   protobuf.Format{},
	}
	server := httptest.NewServer(New(Config{
		Store:     &memory{state: state.New(formats)},
		ClusterID: func() string { return "cluster" },
		Log:       slog.New(slog.DiscardHandler),
	}))
	defer server.Close()
	for _, e := range readScript(t, file) {
		want := e.want
		if e.reason != "" {
			want = e.own
		}
		if got := send(t, server.URL, e.request, here); cutWords(got) != cutWords(want) {
			t.Errorf("%s:%d: %s\ngot  %s\nwant %s", file, e.line, e.request, got, want)
		}
	}
}

// javaWords matches the messages that quote errors of Java's parsers. Their codes count, not their
// words.
var javaWords = regexp.MustCompile(`("error_code":(?:400|422|42201),"message":|"messages":\["Invalid schema).*`)

// guids matches the GUIDs of schemas, which Confluent's registry has since version 8.
var guids = regexp.MustCompile(`,"guid":"[^"]*"`)

func cutWords(answer string) string {
	return javaWords.ReplaceAllString(guids.ReplaceAllString(answer, ""), "$1")
}

// send sends a request in a context, and returns the status and the body. The name of the context
// is always the same in the script.
func send(t *testing.T, url, request, context string) string {
	t.Helper()
	request = strings.ReplaceAll(request, here, context)
	fields := strings.SplitN(request, " ", 3)
	body := ""
	if len(fields) == 3 {
		body = fields[2]
	}
	q, err := http.NewRequest(fields[0], url+"/contexts/"+context+fields[1],
		strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	if body != "" {
		q.Header.Set("Content-Type", ownType)
	}
	resp, err := http.DefaultClient.Do(q)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	text := strings.TrimSuffix(string(answer), "\n")
	return fmt.Sprint(resp.StatusCode, " ", strings.ReplaceAll(text, context, here))
}

func recordScript(t *testing.T, file string) {
	context := ".t" + strings.ToLower(rand.Text())
	var out strings.Builder
	for _, e := range readScript(t, file) {
		for _, note := range e.notes {
			fmt.Fprintln(&out, note)
		}
		fmt.Fprintf(&out, "> %s\n%s\n", e.request, send(t, *judge, e.request, context))
		if e.reason != "" {
			fmt.Fprintf(&out, "differs: %s\nweir: %s\n", e.reason, e.own)
		}
	}
	if err := os.WriteFile(file, []byte(out.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}
