package lint

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"sort"
	"strings"
	"testing"

	"weir/config"
)

const libraries = "docs/contributing/decisions/0001-libraries.md"

var (
	fence      = regexp.MustCompile("(?ms)^```.*?^```$")
	codeSpan   = regexp.MustCompile("`([^`\n]+)`")
	link       = regexp.MustCompile(`\]\(([^)#\s]+)(?:#[^)]*)?\)`)
	pathWord   = regexp.MustCompile(`^[A-Za-z0-9_.-]+(/[A-Za-z0-9_.-]+)*/?$`)
	makeTarget = regexp.MustCompile(`\bmake ([a-z][a-z0-9-]*)`)
	goPackage  = regexp.MustCompile(`\bgo (?:run|test|build|vet)\b[^\n]*?[ =]\./([a-z0-9/_-]+)`)
)

// quoteProblems checks that what the documents mention exists: files and folders in code spans,
// links, make targets and the packages in go commands.
func quoteProblems(t *tree) []string {
	var out []string
	files := map[string]bool{}
	bases := map[string]bool{}
	for _, f := range t.files {
		files[f.path], bases[f.base()] = true, true
	}
	for p := range t.texts {
		files[p], bases[path.Base(p)] = true, true
	}
	exists := func(p string) bool {
		p = strings.TrimSuffix(p, "/")
		return files[p] || t.other[p] || t.dirs[p] || skipped(p) && !strings.HasPrefix(p, ".")
	}
	targets := makeTargets(string(t.texts["Makefile"]))
	for doc, src := range t.texts {
		if path.Ext(doc) != ".md" || strings.Contains(doc, "testdata/") {
			continue
		}
		text := string(src)
		prose := fence.ReplaceAllString(text, "")
		for _, m := range link.FindAllStringSubmatch(prose, -1) {
			if !strings.Contains(m[1], "://") && !exists(path.Join(path.Dir(doc), m[1])) {
				out = append(out, fmt.Sprintf("%s: the link to %s is broken", doc, m[1]))
			}
		}
		code := fence.FindAllString(text, -1)
		for _, m := range codeSpan.FindAllStringSubmatch(prose, -1) {
			code = append(code, m[1])
			if p := fullPath(t, doc, m[1]); isPath(t, p) && !exists(p) && !(!strings.Contains(p, "/") && bases[p]) {
				out = append(out, fmt.Sprintf("%s: it mentions %s, which does not exist", doc, p))
			}
		}
		for _, c := range code {
			for _, m := range makeTarget.FindAllStringSubmatch(c, -1) {
				if !targets[m[1]] {
					out = append(out, fmt.Sprintf("%s: the Makefile has no target %s", doc, m[1]))
				}
			}
			for _, m := range goPackage.FindAllStringSubmatch(c, -1) {
				if p := strings.TrimSuffix(strings.TrimSuffix(m[1], "..."), "/"); !t.dirs[p] {
					out = append(out, fmt.Sprintf("%s: there is no package ./%s", doc, p))
				}
			}
		}
	}
	sort.Strings(out)
	return out
}

// fullPath restores the prefix that the architecture page omits before the groups of the broker.
func fullPath(t *tree, doc, p string) string {
	const groups = "broker/internal/"
	if first, _, nested := strings.Cut(p, "/"); doc == "docs/contributing/ARCHITECTURE.md" && nested && t.dirs[groups+first] {
		return groups + p
	}
	return p
}

// isPath reports whether a code span names a file or folder of the repository: a Go or Markdown
// file, or a path that begins with a top-level folder. NN_name.go is a pattern, not a file.
func isPath(t *tree, s string) bool {
	if !pathWord.MatchString(s) || strings.Contains(s, "NN") {
		return false
	}
	first, _, nested := strings.Cut(s, "/")
	return path.Ext(s) == ".go" && s != ".go" || path.Ext(s) == ".md" || nested && t.dirs[first] && first != "."
}

// makeTargets returns the targets of a Makefile.
func makeTargets(makefile string) map[string]bool {
	out := map[string]bool{}
	for line := range strings.Lines(makefile) {
		names, _, ok := strings.Cut(line, ":")
		if !ok || strings.HasPrefix(line, "\t") || strings.HasPrefix(line, "#") || strings.HasPrefix(line, ".") || strings.Contains(names, "=") {
			continue
		}
		for _, n := range strings.Fields(names) {
			out[n] = true
		}
	}
	return out
}

// decisionProblems checks that docs/contributing/decisions/0001-libraries.md has one line for each module that
// the root module imports, and no others.
func decisionProblems(t *tree) []string {
	var out []string
	text := string(t.texts[libraries])
	lines := map[string]int{}
	for _, m := range regexp.MustCompile("(?m)^\\| `([^`]+)` \\| .*[^ |\n].* \\|$").FindAllStringSubmatch(text, -1) {
		lines[m[1]]++
	}
	want := map[string]bool{}
	for _, p := range direct(t) {
		want[p] = true
		if lines[p] != 1 {
			out = append(out, fmt.Sprintf("%s: %d lines for module %s, want one that gives the reason", libraries, lines[p], p))
		}
	}
	for p := range lines {
		if !want[p] {
			out = append(out, fmt.Sprintf("%s: %s has a line but is not imported", libraries, p))
		}
	}
	return out
}

// settingProblems checks that the settings in the table of docs/reference/configuration.md exist.
func settingProblems(t *tree) []string {
	var out []string
	for _, row := range regexp.MustCompile("(?m)^\\| (`.*?`) \\|").FindAllStringSubmatch(string(t.texts["docs/reference/configuration.md"]), -1) {
		for _, m := range codeSpan.FindAllStringSubmatch(row[1], -1) {
			if config.Lookup(config.BrokerScope, m[1]) == nil && config.Lookup(config.TopicScope, m[1]) == nil {
				out = append(out, fmt.Sprintf("docs/reference/configuration.md: there is no setting %s", m[1]))
			}
		}
	}
	return out
}

var (
	findingName  = regexp.MustCompile(`(?m)^\t[A-Z]\w* +Name = "(.*)"$`)
	findingEntry = regexp.MustCompile("(?m)^### (.*)$|`([a-z]+(?:-[a-z]+)+)`")
)

// findingProblems checks that the reference has all findings and facts, and no others. It has each as a heading
// or a code span.
func findingProblems(t *tree) (out []string) {
	const page = "docs/reference/findings.md"
	var defined, listed []string
	for _, f := range t.files {
		if f.dir() == "internal/report/findings" {
			for _, m := range findingName.FindAllSubmatch(f.src, -1) {
				defined = append(defined, string(m[1]))
			}
		}
	}
	for _, m := range findingEntry.FindAllStringSubmatch(string(t.texts[page]), -1) {
		listed = append(listed, m[1]+m[2])
	}
	for _, name := range slices.Concat(defined, listed) {
		if !slices.Contains(listed, name) {
			out = append(out, fmt.Sprintf("%s: it lacks the finding %s", page, name))
		} else if !slices.Contains(defined, name) {
			out = append(out, fmt.Sprintf("%s: there is no finding %s", page, name))
		}
	}
	return out
}

// namedPlace matches a name and its file, such as "`Start` in `broker/broker.go`".
var namedPlace = regexp.MustCompile("`(?:\\w+\\.)?(\\w+)`\\s+in\\s+`([\\w/.-]+\\.go)`")

// placeProblems checks that the names in documents are in the files that the documents say. Names
// change, and a reader who follows an old one is lost.
func placeProblems(t *tree) []string {
	var out []string
	for p, text := range t.texts {
		for _, m := range namedPlace.FindAllStringSubmatch(string(text), -1) {
			name := regexp.MustCompile(`\b` + m[1] + `\b`)
			isThere := func(f *file) bool {
				return (f.path == m[2] || strings.HasSuffix(f.path, "/"+m[2])) && name.Match(f.src)
			}
			if !slices.ContainsFunc(t.files, isThere) {
				out = append(out, fmt.Sprintf("%s: there is no %s in %s", p, m[1], m[2]))
			}
		}
	}
	return out
}

var (
	heading    = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInID    = regexp.MustCompile(`[^\pL\pN _-]`)
	anchorLink = regexp.MustCompile(`\]\(([^)#\s]*)#([^)]+)\)`)
)

// anchorProblems checks that links to sections lead to a heading, by GitHub's rule for their ids.
func anchorProblems(t *tree) (out []string) {
	prose := func(doc string) string { return fence.ReplaceAllString(string(t.texts[doc]), "") }
	for doc := range t.texts {
		if path.Ext(doc) != ".md" {
			continue
		}
		for _, m := range anchorLink.FindAllStringSubmatch(prose(doc), -1) {
			target := doc
			if m[1] != "" {
				target = path.Join(path.Dir(doc), m[1])
			}
			hasID := func(h []string) bool {
				return strings.ReplaceAll(notInID.ReplaceAllString(strings.ToLower(h[1]), ""), " ", "-") == m[2]
			}
			if !strings.Contains(m[1], "://") && !slices.ContainsFunc(heading.FindAllStringSubmatch(prose(target), -1), hasID) {
				out = append(out, fmt.Sprintf("%s: %s has no section #%s", doc, target, m[2]))
			}
		}
	}
	sort.Strings(out)
	return out
}

func TestDocs(t *testing.T) {
	tr := repository(t)
	report(t, settingProblems(tr))
	report(t, findingProblems(tr))
	report(t, quoteProblems(tr))
	report(t, anchorProblems(tr))
	report(t, decisionProblems(tr))
	report(t, placeProblems(tr))
}

func TestDocsCanFail(t *testing.T) {
	tr := tiny(t,
		"docs/contributing/ARCHITECTURE.md", "# Architecture\n`request/api`, `request/gone`\n",
		"broker/internal/request/api/a.go", "package api\n",
		libraries, "| `example.com/a` | why |\n| `example.com/c` | nobody asks |\n| `example.com/b` |  |\n",
		"go.mod", "module weir\nrequire (\nexample.com/a v1.0.0\nexample.com/b v1.0.0\nexample.com/c v1.0.0 // indirect\n)\n",
		"wal/a.go", "package wal\nimport _ \"example.com/a\"\n",
		"wal/vfs/b.go", "package vfs\n",
		"deploy/a.png", "\x00",
		"Makefile", ".PHONY: run\nGO := go\nrun test: bin\n\tgo run nothing: here\n",
		"README.md", "`wal/a.go`, `a.go`, `wal/vfs/`, `wal/gone.go`, `gone.go`, `broker/internal/request/api/NN_name.go`, `server.properties`, `./data`,\n"+
			"`make run`, `make it`, [a](docs/contributing/ARCHITECTURE.md#x), [b](docs/gone.md), [c](https://example.com/x), ![d](deploy/a.png)\n\n```\nmake test\nmake haste\ngo test -race ./wal/... && go run ./cmd/gone\n```\n",
	)
	wantProblem(t, quoteProblems(tr),
		"it mentions gone.go,",
		"it mentions wal/gone.go,",
		"the Makefile has no target haste",
		"the Makefile has no target it",
		"the link to docs/gone.md is broken",
		"there is no package ./cmd/gone",
		"it mentions broker/internal/request/gone,")
	wantProblem(t, settingProblems(tiny(t, "docs/reference/configuration.md", "| `listeners`, `log.retention.hours` | x |\n| `flush.messages`, `no.such` | `y` |\n")),
		"there is no setting no.such")
	wantProblem(t, findingProblems(tiny(t, "docs/reference/findings.md", "### old-one\n| `a-fact` | see `weir doctor` |\n",
		"internal/report/findings/a.go", "package findings\nconst (\n\tA Name = \"a-fact\"\n\tB Name = \"new-one\"\n)\n")),
		"it lacks the finding new-one",
		"there is no finding old-one")
	wantProblem(t, placeProblems(tiny(t, "wal/a.go", "package wal\nfunc Open() {}\n", "docs/a.md",
		"`Open` in `wal/a.go`, `wal.Open` in\n`a.go`, `Close` in `wal/a.go`, `Open` in `b.go`\n")),
		"there is no Close in wal/a.go",
		"there is no Open in b.go")
	wantProblem(t, anchorProblems(tiny(t, "docs/a.md", "# Kafka's `tools`\n[a](#kafkas-tools), [b](#gone)\n",
		"README.md", "[a](docs/a.md#kafkas-tools), [b](docs/a.md#tools), [c](https://example.com#c)\n")),
		"README.md: docs/a.md has no section #tools",
		"docs/a.md: docs/a.md has no section #gone")
	wantProblem(t, decisionProblems(tr),
		"0 lines for module example.com/b",
		"example.com/c has a line but is not imported")
}

// excerptProblems checks that each code block of a guide is part of a file that the guide links to.
// These files are tests, so the examples run. Indentation and empty lines may differ.
func excerptProblems(t *tree, guide string) (out []string) {
	squeeze := func(s string) string { return strings.Join(strings.Fields(s), " ") }
	text := string(t.texts[guide])
	var sources []string
	for _, m := range link.FindAllStringSubmatch(text, -1) {
		if src, err := fs.ReadFile(t.fs, path.Join(path.Dir(guide), m[1])); err == nil && path.Ext(m[1]) != ".md" {
			sources = append(sources, squeeze(string(src)))
		}
	}
	blocks := fence.FindAllString(text, -1)
	if len(blocks) == 0 {
		return []string{guide + ": it has no examples"}
	}
	for _, block := range blocks {
		_, code, _ := strings.Cut(strings.TrimSuffix(block, "```"), "\n")
		if !slices.ContainsFunc(sources, func(src string) bool { return strings.Contains(src, squeeze(code)) }) {
			first, _, _ := strings.Cut(code, "\n")
			out = append(out, fmt.Sprintf("%s: no linked test has the example that begins with %q", guide, first))
		}
	}
	return out
}

func TestGuideShowsTests(t *testing.T) {
	for _, guide := range []string{"docs/start/first-test.md", "docs/test/waits.md", "docs/test/faults.md"} {
		report(t, excerptProblems(repository(t), guide))
	}
}

func TestGuideShowsTestsCanFail(t *testing.T) {
	tr := tiny(t, "testing/test_a.py", "def test_a():\n    run()\n    check()\n",
		"docs/a.md", "[a](../testing/test_a.py)\n```python\nrun()\ncheck()\n```\n```python\ncheck()\nrun()\n```\n")
	wantProblem(t, excerptProblems(tr, "docs/a.md"), `begins with "check()"`)
}
