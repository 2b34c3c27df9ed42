package lint

import (
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// namedPage matches a page of the manual, and the section before it, as in `see "Restore" in docs/a.md`.
var namedPage = regexp.MustCompile(`(?:\\?"([^"\\\n]+)\\?" in )?\b(docs/[\w/.-]+\.md)`)

// namedPageProblems checks that the pages and sections exist that messages, help texts, comments and scripts name.
func namedPageProblems(t *tree) (out []string) {
	sources := maps.Clone(t.texts)
	for _, f := range t.files {
		if hasMadeUpPages := f.test() && strings.HasPrefix(f.path, "internal/repo/"); !hasMadeUpPages {
			sources[f.path] = f.src
		}
	}
	for source, text := range sources {
		for _, m := range namedPage.FindAllStringSubmatch(string(text), -1) {
			section, name := m[1], m[2]
			isSection := func(h []string) bool { return h[1] == section }
			if page, ok := t.texts[name]; !ok {
				out = append(out, fmt.Sprintf("%s: it names %s, which does not exist", source, name))
			} else if section != "" && !slices.ContainsFunc(heading.FindAllStringSubmatch(string(page), -1), isSection) {
				out = append(out, fmt.Sprintf("%s: %s has no section %q", source, name, section))
			}
		}
	}
	slices.Sort(out)
	return out
}

func TestNamedPages(t *testing.T) { report(t, namedPageProblems(repository(t))) }

func TestNamedPagesCanFail(t *testing.T) {
	tr := tiny(t, "docs/a.md", "# A\n## Restore\n", "deploy/script", "# see docs/gone.md.\n",
		"wal/a.go", "package wal\n// See \"Restore\" in docs/a.md.\nconst advice = \"see \\\"Repair\\\" in docs/a.md\"\n")
	wantProblem(t, namedPageProblems(tr), "it names docs/gone.md", `has no section "Repair"`)
}

// A release's archive has only the pages that a reader reaches by links from the README.
func TestEveryPageIsLinked(t *testing.T) {
	tr := repository(t)
	reached := []string{"README.md"}
	for i := 0; i < len(reached); i++ {
		for _, m := range link.FindAllStringSubmatch(string(tr.texts[reached[i]]), -1) {
			if target := path.Join(path.Dir(reached[i]), m[1]); !slices.Contains(reached, target) {
				reached = append(reached, target)
			}
		}
	}
	for page := range tr.texts {
		if strings.HasPrefix(page, "docs/") && !slices.Contains(reached, page) && !slices.Contains(reached, path.Dir(page)) {
			t.Errorf("no link leads from the README to %s", page)
		}
	}
}

// The tutorial's commands run in a test, which compares their output.
func TestReadmeQuotesTheTutorial(t *testing.T) {
	tr := repository(t)
	quote := fence.FindString(string(tr.texts["README.md"]))
	if quote == "" {
		t.Fatal("the README shows no report")
	}
	for line := range strings.Lines(quote) {
		if !strings.Contains(string(tr.texts["docs/start/tutorial.md"]), line) {
			t.Errorf("the tutorial's output lacks the README's line %q", line)
		}
	}
}
