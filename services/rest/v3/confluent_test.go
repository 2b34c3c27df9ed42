package v3

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
)

var judge = flag.String("judge", "",
	"record the answers of the Confluent REST proxy at this `URL` in testdata, instead of "+
		"checking them")

// TestConfluent sends the requests of each script, and compares the answers with those of
// Confluent's REST proxy 7.9.9. In a script, a line with a request begins with "> ", and the next
// line has the answer. Between them, a line "differs: REASON" says why Weir answers something else,
// which the line after the answer has.
//
// Names of topics and groups begin with "v3-". A recording replaces this by something unique,
// because the cluster may have been used before.
func TestConfluent(t *testing.T) {
	scripts, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(scripts) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	for _, script := range scripts {
		name := strings.TrimSuffix(filepath.Base(script), ".txt")
		t.Run(name, func(t *testing.T) {
			s := &session{t: t, url: *judge, prefix: "v3-" + strings.ToLower(rand.Text()[:8]) + "-"}
			if *judge == "" {
				s.url = startForScript(t, name)
			}
			s.findCluster()
			if prepare := preparations[name]; prepare != nil {
				prepare(s)
			}
			if *judge != "" {
				s.record(script)
				return
			}
			s.check(script)
		})
	}
}

// startForScript starts the API for a new cluster, which has what the script needs.
func startForScript(t *testing.T, name string) (url string) {
	t.Helper()
	b := brokertest.Start(t, brokertest.Set("super.users", "User:ANONYMOUS"),
		brokertest.Set("authorizer.class.name",
			"org.apache.kafka.metadata.authorizer.StandardAuthorizer"))
	c := Config{Client: []kgo.Opt{kgo.SeedBrokers(b.Addr())}}
	if name == "schemas" {
		c.Schemas = newRegistry(t, b.Addr())
	}
	return serve(t, c)
}

// preparations are what a script needs that the API cannot do.
var preparations = map[string]func(*session){}

// session is a REST proxy for a script.
type session struct {
	t       *testing.T
	url     string
	prefix  string // of names
	cluster string // its id
	broker  string // its address
	member  string // the id of a consumer that an answer has shown
	schema  string // the id of a schema that an answer has shown
}

func (s *session) findCluster() {
	var clusters list[clusterResource]
	readJSON(s.t, "GET", s.url+"/v3/clusters", "", http.StatusOK, &clusters)
	s.cluster = clusters.Data[0].ID
	var brokers list[brokerResource]
	readJSON(s.t, "GET", clusters.Data[0].Brokers.Related, "", http.StatusOK, &brokers)
	s.broker = fmt.Sprintf("%s:%d", brokers.Data[0].Host, brokers.Data[0].Port)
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

func (s *session) check(file string) {
	for _, e := range readScript(s.t, file) {
		want := e.want
		if e.reason != "" {
			want = e.own
		}
		if got := s.send(e.request); !isSame(got, want) {
			s.t.Errorf("%s:%d: %s\ngot  %s\nwant %s", file, e.line, e.request, got, want)
		}
	}
}

// javaWords matches the messages that quote errors of Java's parsers. Their codes count, not their
// words.
var javaWords = regexp.MustCompile(
	`("error_code":(?:400|422),"message":)"(?:Cannot|Unexpected|Unrecognized)(?:[^"\\]|\\.)*"`)

// isSame reports whether an answer is the expected one, apart from the words of Java's parsers.
func isSame(got, want string) bool {
	const message = "MESSAGE"
	pattern := regexp.QuoteMeta(javaWords.ReplaceAllString(want, "${1}"+message))
	pattern = strings.ReplaceAll(pattern, message, `"(?:[^"\\]|\\.)*"`)
	return regexp.MustCompile("^" + pattern + "$").MatchString(got)
}

func (s *session) record(file string) {
	var out strings.Builder
	for _, e := range readScript(s.t, file) {
		for _, note := range e.notes {
			fmt.Fprintln(&out, note)
		}
		fmt.Fprintf(&out, "> %s\n%s\n", e.request, s.send(e.request))
		if e.reason != "" {
			fmt.Fprintf(&out, "differs: %s\nweir: %s\n", e.reason, e.own)
		}
	}
	if err := os.WriteFile(file, []byte(out.String()), 0o644); err != nil {
		s.t.Fatal(err)
	}
}

// send sends a request of a script, and returns the status and the body as the script has them.
func (s *session) send(request string) string {
	s.t.Helper()
	resp, err := http.DefaultClient.Do(s.newRequest(s.concrete(request)))
	if err != nil {
		s.t.Fatal(err)
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err != nil {
		s.t.Fatal(err)
	}
	if location := resp.Header.Get("Location"); location != "" {
		answer = append([]byte("Location: "+location+" "), answer...)
	}
	return strings.TrimSpace(fmt.Sprint(resp.StatusCode, " ", s.general(s.ownEntries(answer))))
}

// newRequest returns the request METHOD PATH [BODY], or that of a command line of curl.
func (s *session) newRequest(request string) *http.Request {
	s.t.Helper()
	if strings.HasPrefix(request, "curl ") {
		return newCurlRequest(s.t, strings.ReplaceAll(request, "http://localhost:8082", s.url))
	}
	fields := strings.SplitN(request, " ", 3)
	body := ""
	if len(fields) == 3 {
		body = fields[2]
	}
	q, err := http.NewRequest(fields[0], s.url+fields[1], strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	q.Header.Set("Content-Type", jsonType)
	return q
}

// concrete replaces the general names of a script by those of this session.
func (s *session) concrete(text string) string {
	return strings.NewReplacer("${KAFKA_CLUSTER_ID}", s.cluster, "$KAFKA_CLUSTER_ID", s.cluster,
		"CLUSTER", s.cluster, "v3-", s.prefix,
		"MEMBER", s.member, "LAST", s.schema).Replace(text)
}

var (
	brokerPort = regexp.MustCompile(`"port":\d+`)
	now        = regexp.MustCompile(`"timestamp":"202[6-9]-[^"]*Z"`)
	schemaID   = regexp.MustCompile(`"schema_id":(\d+)`)
	memberID   = regexp.MustCompile(`[a-z]+(-[0-9a-f]{4,12}){5}|[\w-]{22}==`)
)

// general replaces what is different each time by what the script has.
func (s *session) general(text string) string {
	if id := memberID.FindString(text); id != "" {
		s.member = id
	}
	if id := schemaID.FindStringSubmatch(text); id != nil {
		s.schema = id[1]
	}
	text = schemaID.ReplaceAllString(text, `"schema_id":LAST`)
	text = strings.NewReplacer(s.url, "http://proxy", s.cluster, "CLUSTER", s.prefix, "v3-",
		"\r\n", " ").Replace(text)
	text = brokerPort.ReplaceAllString(text, `"port":9092`)
	text = now.ReplaceAllString(text, `"timestamp":"NOW"`)
	return memberID.ReplaceAllString(text, "MEMBER")
}

// ownEntries leaves out the entries of a list that do not belong to this session.
func (s *session) ownEntries(answer []byte) string {
	var all list[json.RawMessage]
	err := json.Unmarshal(answer, &all)
	if err != nil || !sharedLists[all.Kind] {
		return string(answer)
	}
	own := []string{}
	for _, entry := range all.Data {
		if bytes.Contains(entry, []byte(s.prefix)) {
			own = append(own, string(entry))
		}
	}
	if all.Kind == "KafkaConsumerGroupList" {
		slices.Sort(own) // Confluent's proxy does not sort them
	}
	head, _, _ := strings.Cut(string(answer), `"data":[`)
	return head + `"data":[` + strings.Join(own, ",") + "]}"
}

// sharedLists are the kinds of lists that have entries of all users of a cluster.
var sharedLists = map[string]bool{
	"KafkaTopicList":         true,
	"KafkaConsumerGroupList": true,
	"KafkaAclList":           true,
	"KafkaReplicaList":       true,
}
