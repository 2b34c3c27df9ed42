package lint

import (
	"go/ast"
	"regexp"
	"slices"
	"testing"
)

var shorteningPattern = regexp.MustCompile(`(?m)^SHORTENING\s*:= (.*)$`)

// shortProblems finds the helpers that ask for -short or the race detector, but that the Makefile's
// pattern lacks. The merge gate would never run what they skip.
func shortProblems(t *tree) []string {
	m := shorteningPattern.FindSubmatch(t.texts["Makefile"])
	if m == nil {
		return []string{"Makefile: there is no pattern SHORTENING"}
	}
	shortening := regexp.MustCompile("^(" + string(m[1]) + ")$")
	var out []string
	for _, f := range t.files {
		// The gate runs compat-tests in steps of their own, testseed only prints the flag, and vfstest skips nothing.
		if f.test() || slices.Contains([]string{"compat-tests/internal/clients", "internal/testkit/testseed", "wal/vfs/vfstest"}, f.dir()) {
			continue
		}
		for _, d := range f.ast.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if !ok || shortening.MatchString(f.ast.Name.Name+"."+fn.Name.Name) {
				continue
			}
			ast.Inspect(fn, func(n ast.Node) bool {
				if s, ok := n.(*ast.SelectorExpr); ok {
					if p, ok := s.X.(*ast.Ident); ok && shortening.MatchString(p.Name+"."+s.Sel.Name) {
						out = append(out, t.at(n.Pos())+": func "+fn.Name.Name+" shortens tests: add it to SHORTENING in the Makefile")
					}
				}
				return true
			})
		}
	}
	return out
}

func TestShort(t *testing.T) { report(t, shortProblems(repository(t))) }

func TestShortCanFail(t *testing.T) {
	wantProblem(t, shortProblems(tiny(t,
		"Makefile", `SHORTENING := testing\.Short|a\.Long`,
		"a/a.go", "package a\nfunc Long() { testing.Short() }\n",
		"b/b.go", "package b\nfunc Main() { a.Long() }\n",
	)), "b/b.go:2: func Main shortens tests")
}
