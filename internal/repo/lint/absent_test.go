package lint

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// anyError begins the comment that says why a check need not tell "absent" from "unreadable".
const anyError = "any error:"

// absenceProblems forbids checks of a file's existence that take every error for "absent": the error
// of Stat, Lstat or ReadDir is discarded, or an if statement only compares it with nil.
func absenceProblems(t *tree) []string {
	var out []string
	for _, f := range t.files {
		if f.test() || hasAnyPrefix(f.path, []string{"compat-tests/", "bench/", "testing/", "wal/vfs/", "internal/testkit/", "broker/internal/tests/"}) {
			continue
		}
		check := func(s ast.Stmt, scope ast.Node) {
			a, ok := s.(*ast.AssignStmt)
			if !ok || len(a.Lhs) != 2 || len(a.Rhs) != 1 || !isLookup(a.Rhs[0]) {
				return
			}
			err, ok := a.Lhs[1].(*ast.Ident)
			if ok && (err.Name == "_" || scope != nil && isOnlyCompared(scope, err)) && !f.isExcused(t, a) {
				out = append(out, t.at(a.Pos())+`: only fs.ErrNotExist means absent: handle other errors, or comment "`+anyError+` REASON"`)
			}
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			switch s := n.(type) {
			case *ast.IfStmt:
				check(s.Init, s)
			case *ast.AssignStmt:
				check(s, nil)
			}
			return true
		})
	}
	return slices.Compact(out)
}

func isLookup(e ast.Expr) bool {
	call, ok := e.(*ast.CallExpr)
	if !ok || len(call.Args) == 0 { // an open file exists
		return false
	}
	sel, ok := call.Fun.(*ast.SelectorExpr)
	return ok && slices.Contains([]string{"Stat", "Lstat", "ReadDir"}, sel.Sel.Name)
}

func isOnlyCompared(scope ast.Node, err *ast.Ident) bool {
	only := true
	ast.Inspect(scope, func(n ast.Node) bool {
		if b, ok := n.(*ast.BinaryExpr); ok {
			if y, ok := b.Y.(*ast.Ident); ok && y.Name == "nil" {
				_, isName := b.X.(*ast.Ident)
				return !isName
			}
		}
		if id, ok := n.(*ast.Ident); ok && id != err && id.Name == err.Name {
			only = false
		}
		return true
	})
	return only
}

// isExcused reports whether the line of a node, or the one before it, has the comment.
func (f *file) isExcused(t *tree, n ast.Node) bool {
	line := t.set.Position(n.Pos()).Line
	return slices.ContainsFunc(f.ast.Comments, func(c *ast.CommentGroup) bool {
		end := t.set.Position(c.End()).Line
		return (end == line || end == line-1) && strings.Contains(c.Text(), anyError)
	})
}

func TestOnlyNotExistMeansAbsent(t *testing.T) {
	report(t, absenceProblems(repository(t)))
}

func TestOnlyNotExistMeansAbsentCanFail(t *testing.T) {
	wantProblem(t, absenceProblems(tiny(t, "wal/a.go", `package wal
func f() error {
	entries, _ := os.ReadDir("a")
	if _, err := os.Stat("b"); err == nil {
		return nil
	}
	if _, err := os.Stat("c"); err != nil {
		return err
	}
	names, _ := os.ReadDir("d") // any error: the next start tries again
}
`)), "wal/a.go:3: only fs.ErrNotExist", "wal/a.go:4: only fs.ErrNotExist")
}
