package v2

import (
	"crypto/rand"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/services/rest/consumer"
)

var (
	judge = flag.String("judge", "",
		"record the answers of the Confluent REST proxy at this `URL` in testdata, instead of "+
			"checking them")
	judgeBroker = flag.String("judge-broker", "", "a broker of its cluster, at `host:port`")
)

// unique is a part of the names of topics and groups in scripts. A recording uses another word each
// time, because the cluster may have been used before.
const unique = "RUN"

// TestConfluent sends the requests of each script, and compares the answers with those of
// Confluent's REST proxy 7.9.9.
//
// In a script, a line "topic NAME PARTITIONS" creates a topic. A line with a request begins with
// "> ", and the next line has the answer. Between them, a line "differs: REASON" says why Weir
// answers something else, which the line after the answer has.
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
	topic   string // NAME PARTITIONS, if the line creates a topic
	request string // METHOD PATH [type=TYPE] [accept=TYPE] [BODY]
	want    string // STATUS TYPE BODY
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
		topic, isTopic := strings.CutPrefix(line, "topic ")
		request, isRequest := strings.CutPrefix(line, "> ")
		reason, isReason := strings.CutPrefix(line, "differs: ")
		own, isOwn := strings.CutPrefix(line, "weir: ")
		switch {
		case isTopic, isRequest:
			all = append(all, exchange{line: i + 1, topic: topic, request: request, notes: notes})
			if isRequest {
				all[len(all)-1].topic = ""
			}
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

// startAPI returns the address of an API, and the address of its broker.
func startAPI(
	t *testing.T, change func(*Config), options ...brokertest.Option,
) (url, broker string) {
	t.Helper()
	broker = brokertest.Start(t, options...).Addr()
	c := Config{
		Client:     []kgo.Opt{kgo.SeedBrokers(broker), kgo.MetadataMinAge(10 * time.Millisecond)},
		Instances:  consumer.Settings{Wait: time.Minute, MinBytes: -1},
		Idle:       time.Hour,
		FetchBytes: 64 << 20,
		Log:        slog.New(slog.DiscardHandler),
	}
	if change != nil {
		change(&c)
	}
	api, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(api)
	t.Cleanup(func() {
		server.Close()
		api.Close()
	})
	return server.URL, broker
}

func checkScript(t *testing.T, file string) {
	url, broker := startAPI(t, func(c *Config) { c.Schemas = startRegistry(t, c.Client) })
	for _, e := range readScript(t, file) {
		if e.topic != "" {
			createTopic(t, broker, e.topic)
			continue
		}
		want := e.want
		if e.reason != "" {
			want = e.own
		}
		got := send(t, url, e.request, unique)
		// The cluster creates a topic some time after a consumer has asked for its records.
		for began := time.Now(); strings.HasPrefix(e.request, "GET /topics/late-") &&
			!isSameAnswer(t, got, want) && time.Since(began) < time.Minute; {
			<-time.After(20 * time.Millisecond)
			got = send(t, url, e.request, unique)
		}
		if !isSameAnswer(t, got, want) {
			t.Errorf("%s:%d: %s\ngot  %s\nwant %s", file, e.line, e.request, got, want)
		}
	}
}

// javaWords matches the messages that quote Java's parsers and names. Their codes count, not their
// words.
var javaWords = regexp.MustCompile(
	`("error_code":(?:400|422|40801|42205|42207),"message":).*`)

// schemaID matches the ids of schemas, which depend on what else a registry has.
var schemaID = regexp.MustCompile(`(_schema_id":)[0-9]+`)

// isSameAnswer compares answers without the order of JSON fields. Some errors of Confluent's API
// have no type.
func isSameAnswer(t *testing.T, got, want string) bool {
	t.Helper()
	var parts [2][]string
	var bodies [2]any
	for i, answer := range []string{got, want} {
		answer = strings.Replace(answer, " - {", " application/json {", 1)
		answer = schemaID.ReplaceAllString(answer, "${1}1")
		parts[i] = strings.SplitN(javaWords.ReplaceAllString(answer, `$1""}`), " ", 3)
		if len(parts[i]) < 3 {
			return got == want
		}
		if err := json.Unmarshal([]byte(parts[i][2]), &bodies[i]); err != nil {
			t.Fatalf("%s: %v", answer, err)
		}
	}
	return parts[0][0] == parts[1][0] && parts[0][1] == parts[1][1] &&
		reflect.DeepEqual(bodies[0], bodies[1])
}

func createTopic(t *testing.T, broker, topic string) {
	t.Helper()
	name, count, _ := strings.Cut(topic, " ")
	partitions, err := strconv.Atoi(count)
	if err != nil {
		t.Fatal(err)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(broker))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	_, err = kadm.NewClient(client).CreateTopic(t.Context(), int32(partitions), 1, nil, name)
	if err != nil {
		t.Fatal(err)
	}
}

// send sends a request in which a word replaces the unique part of names, and returns the status,
// the type and the body.
func send(t *testing.T, url, request, word string) string {
	t.Helper()
	request = strings.ReplaceAll(request, unique, word)
	method, rest, _ := strings.Cut(request, " ")
	path, rest, _ := strings.Cut(rest, " ")
	header := http.Header{}
	for {
		field, more, _ := strings.Cut(rest, " ")
		if kind, ok := strings.CutPrefix(field, "type="); ok {
			header.Set("Content-Type", fullType(kind))
		} else if kind, ok := strings.CutPrefix(field, "accept="); ok {
			header.Set("Accept", fullType(kind))
		} else {
			break
		}
		rest = more
	}
	q, err := http.NewRequestWithContext(t.Context(), method, url+path, strings.NewReader(rest))
	if err != nil {
		t.Fatal(err)
	}
	q.Header = header
	resp, err := http.DefaultClient.Do(q)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	text := strings.ReplaceAll(string(answer), url, "http://HERE")
	text = strings.ReplaceAll(strings.TrimSuffix(text, "\n"), word, unique)
	kind := strings.TrimSuffix(strings.TrimPrefix(resp.Header.Get("Content-Type"),
		"application/vnd.kafka."), "+json")
	if kind == "" {
		kind = "-"
	}
	return strings.TrimSpace(fmt.Sprint(resp.StatusCode, " ", kind, " ", text))
}

// fullType returns the type for which scripts have a short form: json.v2 stands for
// application/vnd.kafka.json.v2+json.
func fullType(short string) string {
	if strings.Contains(short, "/") {
		return short
	}
	return "application/vnd.kafka." + short + "+json"
}

func recordScript(t *testing.T, file string) {
	word := "t" + strings.ToLower(rand.Text())
	var out strings.Builder
	for _, e := range readScript(t, file) {
		for _, note := range e.notes {
			fmt.Fprintln(&out, note)
		}
		if e.topic != "" {
			createTopic(t, *judgeBroker, strings.ReplaceAll(e.topic, unique, word))
			fmt.Fprintf(&out, "topic %s\n", e.topic)
			continue
		}
		fmt.Fprintf(&out, "> %s\n%s\n", e.request, send(t, *judge, e.request, word))
		if e.reason != "" {
			fmt.Fprintf(&out, "differs: %s\nweir: %s\n", e.reason, e.own)
		}
	}
	if err := os.WriteFile(file, []byte(out.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}
