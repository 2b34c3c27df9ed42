package lint

import (
	"fmt"
	"go/ast"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var serialList = regexp.MustCompile(`(?m)^SERIAL\s*:=((?:.*\\\n)*.*)$`)

// serialProblems checks the packages that make test-long runs without the race detector. Neither
// the packages nor their tests may start goroutines.
func serialProblems(t *tree) []string {
	m := serialList.FindStringSubmatch(string(t.texts["Makefile"]))
	if m == nil {
		return []string{"Makefile: there is no list SERIAL"}
	}
	packages := strings.Fields(strings.ReplaceAll(m[1], "\\\n", " "))
	var out []string
	for _, p := range packages {
		if !t.dirs[p] {
			out = append(out, fmt.Sprintf("Makefile: there is no package %s, which is in SERIAL", p))
		}
	}
	for _, f := range t.files {
		if !slices.Contains(packages, f.dir()) {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			what := ""
			switch n := n.(type) {
			case *ast.GoStmt:
				what = "a go statement"
			case *ast.SelectorExpr:
				if slices.Contains([]string{"Parallel", "RunParallel", "Go", "AfterFunc"}, n.Sel.Name) {
					what = n.Sel.Name
				}
			}
			if what != "" {
				out = append(out, fmt.Sprintf("%s: %s in %s: take the package out of SERIAL in the Makefile, so that make test-long looks for races", t.at(n.Pos()), what, f.dir()))
			}
			return true
		})
	}
	return out
}

func TestSerial(t *testing.T) { report(t, serialProblems(repository(t))) }

func TestSerialCanFail(t *testing.T) {
	wantProblem(t, serialProblems(tiny(t,
		"Makefile", "GO := go\nSERIAL := a \\\n  b gone\nMORE := c\n",
		"a/a.go", "package a\nfunc f() {\ngo f()\n}\n",
		"b/b_test.go", "package b\nfunc f(t T) { t.Parallel() }\n",
		"c/c.go", "package c\nfunc f() { go f() }\n",
	)),
		"there is no package gone",
		"a/a.go:3: a go statement in a",
		"b/b_test.go:2: Parallel in b")
	wantProblem(t, serialProblems(tiny(t, "Makefile", "GO := go\n")), "there is no list SERIAL")
}
