package lint

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// differsMark begins the part of a comment that says how Weir differs from Kafka.
// docs/reference/compatibility.md collects these parts.
const differsMark = "Differs from Kafka:"

// label matches the labels in the comment of a handler. Each begins a line, so that readers find
// it.
var label = regexp.MustCompile(`\b(Versions|Needs|Differs from Kafka):(\s|$)`)

// labelProblems finds labels in the middle of a line.
func labelProblems(t *tree) []string {
	var out []string
	for _, f := range t.files {
		if f.dir() != "broker/internal/request/api" {
			continue
		}
		for _, group := range f.ast.Comments {
			for _, c := range group.List {
				text := strings.TrimPrefix(c.Text, "// ")
				for _, at := range label.FindAllStringIndex(text, -1) {
					if at[0] > 0 {
						out = append(out, fmt.Sprintf("%s: begin a new line with %q", t.at(c.Pos()), strings.TrimSpace(text[at[0]:at[1]])))
					}
				}
			}
		}
	}
	return out
}

func TestLabels(t *testing.T) { report(t, labelProblems(repository(t))) }

func TestLabelsCanFail(t *testing.T) {
	wantProblem(t, labelProblems(tiny(t,
		"broker/internal/request/api/a.go", "package api\n\n// A (1), v0.\n//\n// Versions: 1 more. Needs:\n// nothing.\n// Differs from Kafka: no.\n",
		"broker/b.go", "package broker\n\n// It differs. Differs from Kafka: no.\n")),
		`broker/internal/request/api/a.go:5: begin a new line with "Needs:"`)
}

var bullet = regexp.MustCompile(`^\s*[-*•] +`)

// differs returns the differences from Kafka that a comment states: the rest of the paragraph after
// the mark, or each item if a list follows.
func differs(text string) []string {
	var out []string
	for {
		_, rest, ok := strings.Cut(text, differsMark)
		if !ok {
			return out
		}
		var item []string
		flush := func() {
			if len(item) > 0 {
				out = append(out, strings.Join(item, " "))
			}
			item = nil
		}
		listed, gap := false, false
		for line := range strings.Lines(rest) {
			line = strings.TrimRight(line, "\n")
			if strings.TrimSpace(line) == "" {
				gap = true // gofmt puts an empty line before a list
				continue
			}
			starts := bullet.MatchString(line)
			indented := strings.HasPrefix(line, " ") || strings.HasPrefix(line, "\t")
			if gap && !starts && !(listed && indented) || strings.Contains(line, differsMark) {
				break
			}
			if starts {
				flush()
				listed = true
				line = bullet.ReplaceAllString(line, "")
			} else if listed && !indented {
				break
			}
			gap = false
			item = append(item, strings.TrimSpace(line))
		}
		flush()
		text = rest
	}
}

func TestDiffers(t *testing.T) {
	for _, c := range []struct {
		text string
		want []string
	}{
		{"Produce (0).\n\nDiffers from Kafka: nothing known.\n", []string{"nothing known."}},
		{"Differs from Kafka: one thing that\ngoes on.\n\nAnother paragraph.\n", []string{"one thing that goes on."}},
		{"Differs from Kafka:\n  - one that\n    goes on\n  - two\n\nMore.\n", []string{"one that goes on", "two"}},
		{"Differs from Kafka:\n\n  - one\n  - two\n", []string{"one", "two"}},
		{"Differs from Kafka: a.\nDiffers from Kafka: b.\n", []string{"a.", "b."}},
		{"No difference.\n", nil},
		{"Differs from Kafka:\n", nil},
		{"Differs from Kafka:\n\nAnother paragraph.\n", nil},
	} {
		if got := differs(c.text); strings.Join(got, "|") != strings.Join(c.want, "|") {
			t.Errorf("%q gives %q, want %q", c.text, got, c.want)
		}
	}
}
