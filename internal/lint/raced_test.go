package lint

import (
	"go/ast"
	"strings"
	"testing"
)

// racedProblems finds uses of RaceEnabled outside of test functions. The Makefile finds the tests
// that skip under the race detector by the text of such an if, and runs them a second time. It
// would not find the tests that call a helper function with that if.
func racedProblems(t *tree) []string {
	var out []string
	for _, f := range t.files {
		if !f.test() {
			continue
		}
		for _, d := range f.ast.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if !ok || strings.HasPrefix(fn.Name.Name, "Test") {
				continue
			}
			ast.Inspect(fn, func(n ast.Node) bool {
				if id, ok := n.(*ast.Ident); ok && id.Name == "RaceEnabled" {
					out = append(out, t.at(id.Pos())+": RaceEnabled in func "+fn.Name.Name+": test it in the test itself")
				}
				return true
			})
		}
	}
	return out
}

func TestRaced(t *testing.T) { report(t, racedProblems(repository(t))) }

func TestRacedCanFail(t *testing.T) {
	wantProblem(t, racedProblems(tiny(t, "wal/a_test.go", `package wal

func TestMemory(t *T) {
	if testenv.RaceEnabled {
		t.Skip()
	}
}

func skipRaced(t *T) {
	if testenv.RaceEnabled {
		t.Skip()
	}
}
`)), "wal/a_test.go:10: RaceEnabled in func skipRaced")
}
