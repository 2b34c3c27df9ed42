package lint

import (
	"go/ast"
	"regexp"
	"testing"
)

// errnoName matches ENOSPC, WSAECONNREFUSED and ERROR_DISK_FULL, but not Errno or ENABLE_ECHO_INPUT.
var errnoName = regexp.MustCompile(`^((WSA)?E[A-Z0-9]+|ERROR_\w+)$`)

// errnoProblems forbids errno constants outside of internal/sys/syserr and tests. They compile on every
// system, but on Windows they match no real error. It reads the files of all systems.
func errnoProblems(t *tree) []string {
	var out []string
	for _, f := range t.files {
		if f.test() || hasAnyPrefix(f.path, []string{"internal/sys/syserr/", "compat-tests/"}) {
			continue
		}
		var names []string
		ast.Inspect(f.ast, func(n ast.Node) bool {
			if sel, ok := n.(*ast.SelectorExpr); ok && errnoName.MatchString(sel.Sel.Name) {
				names = append(names, sel.Sel.Name)
			}
			return true
		})
		for _, pkg := range []string{"syscall", "golang.org/x/sys/unix", "golang.org/x/sys/windows"} {
			for _, sel := range f.calls(pkg, names...) {
				out = append(out, t.at(sel.Pos())+": "+sel.Sel.Name+" means something else on other systems: use internal/sys/syserr")
			}
		}
	}
	return out
}

func TestNoErrno(t *testing.T) { report(t, errnoProblems(repository(t))) }

func TestNoErrnoCanFail(t *testing.T) {
	const src = "package a\nimport (\n\"io\"\n\"syscall\"\n)\nvar _ = []error{syscall.ENOSPC, syscall.Errno(0), io.EOF}\n"
	wantProblem(t, errnoProblems(tiny(t, "a/a_windows.go", src, "a/a_test.go", src)), "a/a_windows.go:6")
}
