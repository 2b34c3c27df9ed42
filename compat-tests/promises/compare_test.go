package promises

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// volatile matches the ids and times in a text.
var volatile = regexp.MustCompile(strings.Join([]string{
	`^(127\.0\.0\.1:\d+,?)+: .*`, // the message above a table
	`127\.0\.0\.1:\d+`,
	`\d+\.\d+\.\d+-dev(\+[\w-]+)?`,                  // Weir's version
	`\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b`, // a UUID
	`\d{4}-\d\d-\d\d|\d\d:\d\d:\d\d(\.\d+)?`,
	`\b[12]\d{12}\b`, // milliseconds since 1970
	`/control/\w+|weir-ephemeral-\d+`,
}, "|"))

// kafkaID matches a word that can be a UUID in Base64.
var kafkaID = regexp.MustCompile(`[\w-]{22,}`)

func withoutIDs(text string) string {
	return kafkaID.ReplaceAllStringFunc(volatile.ReplaceAllString(text, "*"), func(word string) string {
		if len(word) == 22 && strings.ContainsAny(word[21:], "AQgw") && strings.ToLower(word) != word {
			return "*"
		}
		return word
	})
}

// unstableFields are the JSON fields with a message or a port. Only their type counts, and whether they are empty.
var unstableFields = strings.Fields(`error findingsError message messages error_message warnings reason reasons description
	evidence fix text port`)

// differences has what a program written against the release could notice, by its place in the result.
type differences map[string]string

func compare(marks string, was, is result) differences {
	c := comparison{isCatalog: strings.Contains(marks, "+"), found: differences{}}
	if was.status != is.status {
		c.add("status", was.status, is.status)
	}
	old, isJSON := decode(was.stdout)
	now, _ := decode(is.stdout)
	switch {
	case strings.Contains(marks, "~"):
	case isJSON:
		if c.sequences("output", old, now); isJSONLine(was.stdout) && !isJSONLine(is.stdout) {
			c.add("layout", "one value per line", is.stdout)
		}
	default:
		c.sequences("lines", splitLines(was.stdout), splitLines(is.stdout))
	}
	return c.found
}

func isJSONLine(text string) bool {
	line, _, _ := strings.Cut(text, "\n")
	return len(line) > len("{}") && json.Valid([]byte(line))
}

// decode returns the values of a text that has only JSON objects and arrays.
func decode(text string) (values []any, ok bool) {
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	for {
		var value any
		err := d.Decode(&value)
		switch value.(type) {
		case map[string]any, []any:
			values = append(values, value)
		default:
			if errors.Is(err, io.EOF) && values != nil {
				return values, true
			}
			return nil, false
		}
	}
}

// row is the cells of a line of a table, which is aligned with spaces.
type row []string

var padding = regexp.MustCompile(` {2,}`)

// splitLines returns a row for each line of a table. Other lines, such as records, stay whole.
func splitLines(text string) (lines []any) {
	for line := range strings.Lines(text) {
		if padding.MatchString(line) {
			lines = append(lines, row(padding.Split(withoutIDs(strings.TrimRight(line, " \n")), -1)))
		} else {
			lines = append(lines, line)
		}
	}
	return lines
}

type comparison struct {
	isCatalog bool
	found     differences
}

func (c comparison) add(path string, was, is any) {
	c.found[path] = fmt.Sprintf("was %s\nis  %s", show(was), show(is))
}

func (c comparison) values(path string, was, is any) {
	same := false
	switch was := was.(type) {
	case map[string]any:
		if is, ok := is.(map[string]any); ok {
			c.objects(path, was, is)
			return
		}
	case []any:
		if is, ok := is.([]any); ok {
			c.sequences(path, was, is)
			return
		}
	case row:
		is, _ := is.(row)
		same = len(is) >= len(was) && slices.Equal(was, is[:len(was)])
	case string:
		is, ok := is.(string)
		same = ok && withoutIDs(was) == withoutIDs(is)
	case json.Number:
		is, ok := is.(json.Number)
		same = ok && withoutIDs(string(was)) == withoutIDs(string(is))
	default:
		same = was == is
	}
	if !same {
		c.add(path, was, is)
	}
}

func (c comparison) objects(path string, was, is map[string]any) {
	for key, old := range was {
		now, ok := is[key]
		switch {
		case !ok:
			c.add(path+"."+key, old, "missing")
		case slices.Contains(unstableFields, key):
			c.values(path+"."+key, shape(old), shape(now))
		default:
			c.values(path+"."+key, old, now)
		}
	}
}

// shape returns a value's type, and whether it is empty.
func shape(value any) string {
	return fmt.Sprintf("%T, empty: %v", value, slices.Contains([]string{`""`, "[]"}, show(value)))
}

// sequences compares arrays or lines. A new element is a difference, because it changes a program's count
// or sum, except in a catalog.
func (c comparison) sequences(path string, was, is []any) {
	if !c.isCatalog && len(was) != len(is) {
		c.add(fmt.Sprintf("%s has the length %d", path, len(is)), was, is)
		return
	}
	for i, old := range was {
		at := fmt.Sprintf("%s[%d]", path, i)
		if !c.isCatalog {
			c.values(at, old, is[i])
			continue
		}
		if !slices.ContainsFunc(is, func(now any) bool {
			trial := comparison{isCatalog: true, found: differences{}}
			trial.values(at, old, now)
			return len(trial.found) == 0
		}) {
			c.add(at, old, "changed or missing")
		}
	}
}

func show(value any) string {
	text, _ := json.Marshal(value) // decoded values and rows can always be encoded
	return fmt.Sprintf("%.1000s", text)
}

func TestCompare(t *testing.T) {
	for _, c := range []struct {
		marks, was, is string
		differs        bool
	}{
		{"", `{"lag": 2}`, `{"lag": 2, "new": 1}`, false},
		{"", `{"lag": 2}`, `{"lag": 3}`, true},
		{"", `{"lag": 2}`, `{"lag": "2"}`, true},
		{"", `{"lag": null}`, `{}`, true},
		{"", `{"rows": []}`, `{"rows": null}`, true},
		{"", `{"ok": true}`, `{"ok": false}`, true},
		{"", `{"rows": [{"lag": 2}]}`, `{"rows": [{"lag": 2}, {"lag": -1}]}`, true},
		{"", `{"a": 1}`, "warning\n" + `{"a": 1}`, true},
		{"", `{"a": 1}`, `{"a": 1}` + "\ndone\n", true},
		{"", `{"error": "no such topic"}`, `{"error": "unknown topic"}`, false},
		{"", `{"error": ""}`, `{"error": "unknown topic"}`, true},
		{"", `{"time": "2027-01-02T03:04:05.6Z"}`, `{"time": "2027-02-03T04:05:06.789Z"}`, false},
		{"", `{"time": "2027-01-02T03:04:05.6Z"}`, `{"time": 1800000000000}`, true},
		{"", "TopicId: MkU3OEVBNTcwNTJENDM2Qg\n", "TopicId: 4L6g3nShT-eMCtK--X86sw\n", false},
		{"", "billing  Empty  2\n", "billing    Empty  2  new\n", false},
		{"", "billing  Empty  2\n", "billing  new  Empty  2\n", true},
		{"", "billing  Empty  2\n", "billing  Empty  unknown\n", true},
		{"", "anna\ttea\n", "anna\ttea\t0\n", true},
		{"", "anna\ttea\n", "anna  tea\n", true},
		{"", "tea\n", "tea", true},
		{"", `{"a": 1}`, "{\n\"a\": 1\n}", true},
		{"", `{"time": "2027-01-02T03:04:05Z"}`, `{"time": "2027-01-02 03:04:05Z"}`, true},
		{"", `{"reasons": ["a"]}`, `{"reasons": ["b", "c"]}`, false},
		{"", `{"reasons": ["a"]}`, `{"reasons": []}`, true},
		{"", "tea\n", "tea\ntea\n", true},
		{"", "a\nb\n", "b\na\n", true},
		{"", "", "done\n", true},
		{"+", "a=1\nc=3\n", "c=3\nb=2\na=1\n", false},
		{"+", "a=1\nc=3\n", "a=1\nb=2\nc=4\n", true},
		{"+", `[{"a": 1}]`, `[{"a": 0}, {"a": 1}]`, false},
		{"~", "created\n", "has been created\n", false},
	} {
		if got := compare(c.marks, result{stdout: c.was}, result{stdout: c.is}); (len(got) > 0) != c.differs {
			t.Errorf("%s %q and %q: got %v, want a difference: %v", c.marks, c.was, c.is, got, c.differs)
		}
	}
	if len(compare("~", result{status: "exit 0"}, result{status: "exit 1"})) == 0 {
		t.Error("a changed exit code is no difference")
	}
}
