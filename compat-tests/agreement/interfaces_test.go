package agreement

import (
	"bytes"
	"encoding/json"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/url"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"

	compat "weir/compat-tests"
)

// broker has the addresses that weir broker --ephemeral prints.
type broker struct {
	Address string `json:"bootstrap_servers"`
	Console string `json:"console_url"`
	Control string `json:"control_url"`
}

// frontEnd is a way to use a broker. Keys are longs, and values are JSON in the readable form.
type frontEnd interface {
	// keys returns the keys of the records that match a filter, or of all for "".
	keys(t *testing.T, topic, where string) []string
	// produce writes a record, or a tombstone if value is "".
	produce(t *testing.T, topic, key, value string)
	lag(t *testing.T, group string) string
}

func weir(t *testing.T, args ...string) *exec.Cmd {
	binary, err := compat.Binary()
	if err != nil {
		t.Fatal(err)
	}
	return exec.Command(binary, args...)
}

func run(t *testing.T, cmd *exec.Cmd, input string) []byte {
	t.Helper()
	var errs bytes.Buffer
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &errs
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %v\n%s", cmd.Args, err, &errs)
	}
	return out
}

func decode[T any](t *testing.T, text []byte) (v T) {
	t.Helper()
	if err := json.Unmarshal(text, &v); err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	return v
}

// request sends a POST, or a GET if body is "".
func request(t *testing.T, address, contentType, body string) []byte {
	t.Helper()
	method := http.MethodPost
	if body == "" {
		method = http.MethodGet
	}
	r, err := http.NewRequestWithContext(t.Context(), method, address, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", contentType)
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s, %v\n%s", address, response.Status, err, text)
	}
	return text
}

// commands get only the broker's address, so they must find the registry.
type commands struct{ broker }

func (c commands) run(t *testing.T, input string, args ...string) []byte {
	t.Helper()
	return run(t, weir(t, append(args, "-b", c.Address)...), input)
}

func (c commands) keys(t *testing.T, topic, where string) (keys []string) {
	args := []string{"consume", topic, "--readable", "--keys"}
	if where != "" {
		args = append(args, "--where", where)
	}
	for line := range strings.Lines(string(c.run(t, "", args...))) {
		key, _, _ := strings.Cut(line, "\t")
		keys = append(keys, key)
	}
	return keys
}

func (c commands) produce(t *testing.T, topic, key, value string) {
	flag := "--readable"
	if value == "" {
		flag = "--tombstone"
	}
	c.run(t, value, "produce", topic, "--key-format", "long", "--key", key, flag)
}

func (c commands) lag(t *testing.T, group string) string {
	for _, g := range decode[[]struct {
		Name string
		Lag  int
	}](t, c.run(t, "", "groups", "--json")) {
		if g.Name == group {
			return strconv.Itoa(g.Lag)
		}
	}
	return "missing"
}

type console struct{ broker }

var markup = regexp.MustCompile(`<[^>]*>`)

// cells returns the text of a page's cells with these attributes, without badges.
func (c console) cells(t *testing.T, path, attributes string) (texts []string) {
	page := request(t, c.Console+path, "", "")
	for _, m := range regexp.MustCompile(`<td `+attributes+`[^>]*>(.*?)(<span class="badge|</td>)`).FindAllSubmatch(page, -1) {
		texts = append(texts, strings.TrimSpace(html.UnescapeString(string(markup.ReplaceAll(m[1], nil)))))
	}
	return texts
}

func (c console) keys(t *testing.T, topic, where string) []string {
	return c.cells(t, "/topics/"+topic+"?order=oldest&where="+url.QueryEscape(where), `class="key"`)
}

func (c console) produce(t *testing.T, topic, key, value string) {
	form := url.Values{"key": {key}, "key-is": {"long"}, "value": {value}, "value-is": {"schema"}}
	if value == "" {
		form.Set("null", "1")
	}
	request(t, c.Console+"/topics/"+topic+"/produce", "application/x-www-form-urlencoded", form.Encode())
}

func (c console) lag(t *testing.T, group string) string {
	return strings.Join(c.cells(t, "/groups?search="+group, `class="n" data-label="lag"`), ",")
}

// control does not detect the partitioner, because a test must not depend on the records of a topic.
type control struct {
	broker
	partitioner string
}

func (c control) call(t *testing.T, operation, format string, args ...any) []byte {
	t.Helper()
	return request(t, c.Control+operation, "application/json", fmt.Sprintf(format, args...))
}

func (c control) keys(t *testing.T, topic, where string) (keys []string) {
	if where != "" {
		t.Fatal("the control API has no filters")
	}
	body := c.call(t, "/records/read", `{"topic":%q,"form":"readable"}`, topic)
	for _, r := range decode[struct {
		Records []struct{ Key json.RawMessage }
	}](t, body).Records {
		keys = append(keys, string(r.Key))
	}
	return keys
}

func (c control) produce(t *testing.T, topic, key, value string) {
	if value == "" {
		value = "null"
	}
	c.call(t, "/records/write", `{"topic":%q,"form":"readable","partitioner":%q,"records":[{"key":%s,"keyFormat":"long","value":%s}]}`,
		topic, c.partitioner, key, value)
}

func (c control) lag(t *testing.T, group string) string {
	sum := 0
	for _, p := range decode[struct{ Partitions []struct{ Lag int } }](t, c.call(t, "/groups/describe", `{"group":%q}`, group)).Partitions {
		sum += p.Lag
	}
	return strconv.Itoa(sum)
}
