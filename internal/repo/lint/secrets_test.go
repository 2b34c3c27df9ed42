package lint

import (
	"go/ast"
	"go/token"
	"regexp"
	"testing"
)

// secretName matches names that hold what only one side of a login may know.
var secretName = regexp.MustCompile(`(?i)(password|secret|hmac|proof|stored_?key|server_?key|salted)$`)

// comparing matches the functions of bytes, slices and strings that compare.
var comparing = regexp.MustCompile(`^(Equal|EqualFold|Compare|HasPrefix|HasSuffix)$`)

// secretProblems forbids comparisons that end at the first different byte of a secret, because
// their duration tells how much of a guess is right (CVE-2021-38153). crypto/subtle and hmac.Equal
// take the same time for all guesses.
func secretProblems(t *tree) []string {
	var out []string
	for _, f := range t.files {
		if f.test() || !f.module {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.BinaryExpr:
				if (n.Op == token.EQL || n.Op == token.NEQ) && !constant(n.X) && !constant(n.Y) && (secret(n.X) || secret(n.Y)) {
					out = append(out, t.at(n.Pos())+": a secret is compared with "+n.Op.String()+": use crypto/subtle")
				}
			case *ast.CallExpr:
				sel, ok := n.Fun.(*ast.SelectorExpr)
				if !ok || !comparing.MatchString(sel.Sel.Name) || len(n.Args) != 2 || !secret(n.Args[0]) && !secret(n.Args[1]) {
					break
				}
				if from, ok := sel.X.(*ast.Ident); ok && (from.Name == "bytes" || from.Name == "slices" || from.Name == "strings") {
					out = append(out, t.at(n.Pos())+": a secret is compared with "+from.Name+"."+sel.Sel.Name+": use crypto/subtle")
				}
			}
			return true
		})
	}
	return out
}

// constant reports whether an operand is a literal, nil or a type of a setting. Such a comparison
// does not ask for the bytes of a secret.
func constant(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.BasicLit:
		return true
	case *ast.Ident:
		return e.Name == "nil"
	case *ast.SelectorExpr:
		return e.Sel.Name == "Type"
	}
	return false
}

func secret(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.Ident:
		return secretName.MatchString(e.Name)
	case *ast.SelectorExpr:
		return secretName.MatchString(e.Sel.Name)
	case *ast.CallExpr:
		return secret(e.Fun)
	case *ast.SliceExpr:
		return secret(e.X)
	}
	return false
}

func TestSecretsAreComparedInConstantTime(t *testing.T) { report(t, secretProblems(repository(t))) }

func TestSecretProblems(t *testing.T) {
	tr := tiny(t, "go.mod", "module weir\n", "a.go", `package a

import "bytes"

func f(password, guess string, hmac, x []byte) bool {
	return password == "" || password == guess || bytes.Equal(x, hmac) || hmac == nil || guess == "a"
}
`)
	wantProblem(t, secretProblems(tr), "a.go:6: a secret is compared with ==", "a.go:6: a secret is compared with bytes.Equal")
}
