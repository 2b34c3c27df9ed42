package lint

import (
	"fmt"
	"go/ast"
	"regexp"
	"strings"
	"testing"
)

// The limits. A test function may be of any length, because of its tables, but a test file may not.
const (
	maxFile    = 600 // lines
	maxHandler = 200 // lines of a file broker/api/NN_name.go
	maxFunc    = 70  // lines, from func to the closing brace
	// maxMethods counts the methods of a type, and the functions of its package that have the type
	// as their first parameter.
	maxMethods = 45
	// maxCommand counts the lines below cmd, without tests. The work is done in other folders.
	maxCommand = 12_000
)

// exempt maps what is over its limit to its exact size. Nothing is, and that should stay so: an
// exemption is only for the time of a larger change. The keys are those of type size.
var exempt = map[string]int{}

var handlerFile = regexp.MustCompile(`^broker/api/([0-9]{2})_([a-z0-9_]+)\.go$`)

// size is the size of a file, function or type, with its limit.
type size struct {
	key       string // "file path", "func path name", "type dir name" or "folder cmd"
	n, limit  int
	unit, how string
}

// sizes measures everything that has a limit.
func sizes(t *tree) []size {
	var out []size
	methods := map[string]int{}
	command := size{key: "folder cmd", limit: maxCommand, unit: "lines", how: "move what is no command to the top level"}
	promised := string(t.texts["docs/api/library.txt"])
	for _, f := range t.files {
		if f.generated() {
			continue
		}
		limit, how := maxFile, "split it, and keep together what changes together"
		if handlerFile.MatchString(f.path) && !f.test() {
			limit, how = maxHandler, "a handler authorizes, validates, calls one package and responds: move the rest to that package"
		}
		out = append(out, size{"file " + f.path, f.lines(), limit, "lines", how})
		if f.test() {
			continue
		}
		if strings.HasPrefix(f.path, "cmd/") {
			command.n += f.lines()
		}
		for _, d := range f.ast.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if !ok {
				continue
			}
			name := fn.Name.Name
			if r := receiver(fn); r != "" {
				name = r + "." + name
				if isCall := len(fn.Body.List) == 1; !isCall || !isPromised(promised, f.dir(), fn) {
					methods["type "+f.dir()+" "+r]++
				}
			} else if r := firstParameter(fn); r != "" && !handlerFile.MatchString(f.path) {
				methods["type "+f.dir()+" "+r]++ // a method by another name
			}
			n := t.set.Position(fn.End()).Line - t.set.Position(fn.Pos()).Line + 1
			out = append(out, size{"func " + f.path + " " + name, n, maxFunc, "lines", "split it into named functions"})
		}
	}
	for key, n := range methods {
		out = append(out, size{key, n, maxMethods, "methods", "split it by subject into several types"})
	}
	return append(out, command)
}

// receiver returns the name of the type that fn is a method of, or "" if fn is a function.
func receiver(fn *ast.FuncDecl) string {
	if fn.Recv == nil || len(fn.Recv.List) != 1 {
		return ""
	}
	return typeName(fn.Recv.List[0].Type)
}

// firstParameter returns the name of the type to which the first parameter of fn points, or "" if
// that type is of another package, or no pointer.
func firstParameter(fn *ast.FuncDecl) string {
	if len(fn.Type.Params.List) == 0 {
		return ""
	}
	pointer, ok := fn.Type.Params.List[0].Type.(*ast.StarExpr)
	if !ok {
		return ""
	}
	return typeName(pointer)
}

// typeName returns the name of a type of the same package, or "".
func typeName(e ast.Expr) string {
	for {
		switch x := e.(type) {
		case *ast.StarExpr:
			e = x.X
		case *ast.IndexExpr:
			e = x.X
		case *ast.IndexListExpr:
			e = x.X
		case *ast.Ident:
			return x.Name
		default:
			return ""
		}
	}
}

// sizeProblems checks the sizes against the limits and exemptions.
func sizeProblems(t *tree, exempt map[string]int) []string {
	var out []string
	used := map[string]bool{}
	for _, s := range sizes(t) {
		allowed, listed := exempt[s.key]
		used[s.key] = true
		switch {
		case listed && s.n <= s.limit:
			out = append(out, fmt.Sprintf("%s: %d %s are within the limit of %d: remove the exemption", s.key, s.n, s.unit, s.limit))
		case listed && s.n < allowed:
			out = append(out, fmt.Sprintf("%s: it has shrunk to %d %s: lower its exemption of %d", s.key, s.n, s.unit, allowed))
		case listed && s.n > allowed:
			out = append(out, fmt.Sprintf("%s: %d %s, but its exemption is %d: %s", s.key, s.n, s.unit, allowed, s.how))
		case !listed && s.n > s.limit:
			out = append(out, fmt.Sprintf("%s: %d %s, the limit is %d: %s", s.key, s.n, s.unit, s.limit, s.how))
		}
	}
	for key := range exempt {
		if !used[key] {
			out = append(out, key+": it is exempt but does not exist: remove the exemption")
		}
	}
	return out
}

func TestSizes(t *testing.T) {
	report(t, sizeProblems(repository(t), exempt))
}

func TestSizesCanFail(t *testing.T) {
	lines := func(n int, s string) string {
		var b []byte
		for range n {
			b = append(b, s...)
		}
		return string(b)
	}
	method := "func (b *big[T]) m() {}\n"
	tr := tiny(t,
		"wal/long.go", "package wal\n"+lines(600, "\n"),
		"wal/fits.go", "package wal\n"+lines(599, "\n"),
		"wal/made.go", "// Code generated by hand. DO NOT EDIT.\n\npackage wal\n"+lines(700, "\n"),
		"wal/func.go", "package wal\nfunc fits() {\n"+lines(68, "\n")+"}\nfunc (t *x) long() {\n"+lines(69, "\n")+"}\nfunc old() {\n"+lines(78, "\n")+"}\n",
		"wal/type.go", "package wal\ntype big[T any] struct{}\n"+lines(46, method),
		"wal/func_test.go", "package wal\nfunc long() {\n"+lines(100, "\n")+"}\n",
		"broker/api/00_produce.go", "package api\n"+lines(200, "\n"),
		"broker/api/00_produce_test.go", "package api\n"+lines(300, "\n"),
	)
	wantProblem(t, sizeProblems(tr, map[string]int{"func wal/func.go old": 80}),
		"file broker/api/00_produce.go: 201 lines, the limit is 200",
		"file wal/long.go: 601 lines, the limit is 600",
		"func wal/func.go x.long: 71 lines, the limit is 70",
		"type wal big: 46 methods, the limit is 45",
	)
	rest := map[string]int{"file broker/api/00_produce.go": 201, "file wal/long.go": 601, "func wal/func.go x.long": 71, "type wal big": 46}
	with := func(key string, n int) map[string]int {
		m := map[string]int{key: n}
		for k, v := range rest {
			m[k] = v
		}
		return m
	}
	wantProblem(t, sizeProblems(tr, with("func wal/func.go old", 79)), "its exemption is 79")
	wantProblem(t, sizeProblems(tr, with("func wal/func.go old", 81)), "it has shrunk to 80 lines")
	m := with("func wal/func.go old", 80)
	m["func wal/func.go fits"] = 90
	m["func wal/gone.go f"] = 90
	wantProblem(t, sizeProblems(tr, m), "within the limit of 70", "it is exempt but does not exist")
}

func TestSizeOfCommandCanFail(t *testing.T) {
	var files []string
	for i := range 21 {
		files = append(files, fmt.Sprintf("cmd/weir/f%d.go", i), "package main\n"+strings.Repeat("\n", 599))
	}
	wantProblem(t, sizeProblems(tiny(t, files...), nil), "folder cmd: 12600 lines, the limit is 12000")
}
