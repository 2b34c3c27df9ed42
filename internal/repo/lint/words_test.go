package lint

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var homes = []string{"/work", "/farm", "/root", "/home", "/Users"}

// words are patterns that no file may contain. They are split here so that this file does not
// match.
var words = []struct {
	hints []string // a match contains one of these, which are much faster to find
	what  *regexp.Regexp
	why   string
}{
	{homes, regexp.MustCompile(`(^|[^A-Za-z0-9_.~})-])(` + strings.Join(homes, "|") + `)/[A-Za-z0-9_.]`), "this path exists only on one machine"},
	{[]string{"<<<<", ">>>>"}, regexp.MustCompile(`<<<<` + `<<< |>>>>` + `>>> `), "this is an unresolved merge conflict"},
}

// wordProblems checks all text files, including Go files.
func wordProblems(t *tree) []string {
	var out []string
	look := func(p string, src []byte) {
		src = bytes.ReplaceAll(src, []byte("/home/appuser"), nil) // exists wherever the container image runs
		for _, w := range words {
			if !slices.ContainsFunc(w.hints, func(hint string) bool { return bytes.Contains(src, []byte(hint)) }) {
				continue
			}
			for i, line := range bytes.Split(src, []byte("\n")) {
				if m := w.what.Find(line); m != nil {
					out = append(out, fmt.Sprintf("%s:%d: %q: %s", p, i+1, bytes.TrimSpace(m), w.why))
				}
			}
		}
	}
	for _, f := range t.files {
		look(f.path, f.src)
	}
	for p, src := range t.texts {
		look(p, src)
	}
	return out
}

func TestWords(t *testing.T) {
	report(t, wordProblems(repository(t)))
}

func TestWordsCanFail(t *testing.T) {
	wantProblem(t, wordProblems(tiny(t,
		"a.go", "package a\n\n// >>>>"+">>> main\nvar s = \"/ho"+"me/me/x\" // https://example.com/ho"+"me/x is fine, so is ./wo"+"rk/x\n",
		"docs/a.md", "see /wo"+"rk/shared\n",
		"data/a.md", "see /wo"+"rk/shared\n",
	)),
		"a.go:3: ",
		"a.go:4: ",
		"docs/a.md:1: ",
	)
}
