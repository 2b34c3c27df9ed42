package lint

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"sort"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/fstest"
)

// tree is the source of the repository, read and parsed once. A rule is a function that returns the
// problems of a tree, so that tests can also break the rule in a small tree in memory.
type tree struct {
	fs    fs.FS
	set   *token.FileSet
	files []*file
	texts map[string][]byte // all other text files, by path
	other map[string]bool   // files that are no text, such as pictures
	dirs  map[string]bool   // all folders; "." is the root
}

// file is one Go file.
type file struct {
	path   string // relative to the root, with slashes
	src    []byte
	ast    *ast.File
	module bool // whether it belongs to the root module, not to a nested one
}

func (f *file) dir() string  { return path.Dir(f.path) }
func (f *file) base() string { return path.Base(f.path) }
func (f *file) test() bool   { return strings.HasSuffix(f.path, "_test.go") }

// generated reports whether a tool wrote the file, by Go's own convention.
func (f *file) generated() bool { return ast.IsGenerated(f.ast) }

// skipped reports whether a folder holds no source of this repository: build output, also that of
// other languages, libraries of Node.js, data of a local broker or testdata.
func skipped(p string) bool {
	base := path.Base(p)
	return base == "testdata" || base == "node_modules" || base == "target" || base == "dist" && p != "internal/repo/dist" || p == "bin" || p == "data" || (strings.HasPrefix(base, ".") && p != "." && p != ".ci")
}

// readTree reads all files below root.
func readTree(root fs.FS) (*tree, error) {
	t := &tree{fs: root, set: token.NewFileSet(), texts: map[string][]byte{}, other: map[string]bool{}, dirs: map[string]bool{}}
	var modules []string
	err := fs.WalkDir(root, ".", func(p string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			if skipped(p) {
				return fs.SkipDir
			}
			t.dirs[p] = true
			return nil
		}
		if !d.Type().IsRegular() || p == ".git" { // .git is a file in a linked worktree
			return nil
		}
		src, err := fs.ReadFile(root, p)
		if err != nil {
			return err
		}
		if path.Base(p) == "go.mod" && p != "go.mod" {
			modules = append(modules, path.Dir(p)+"/")
		}
		if path.Ext(p) != ".go" {
			if bytes.IndexByte(src, 0) < 0 {
				t.texts[p] = src
			} else {
				t.other[p] = true
			}
			return nil
		}
		parsed, err := parser.ParseFile(t.set, p, src, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		t.files = append(t.files, &file{path: p, src: src, ast: parsed, module: true})
		return nil
	})
	for _, f := range t.files {
		for _, m := range modules {
			if strings.HasPrefix(f.path, m) {
				f.module = false
			}
		}
	}
	return t, err
}

var readOnce = sync.OnceValues(func() (*tree, error) { return readTree(os.DirFS("../../..")) })

// repository returns the tree of this repository.
func repository(t *testing.T) *tree {
	t.Helper()
	tr, err := readOnce()
	if err != nil {
		t.Fatal(err)
	}
	return tr
}

// tiny returns a tree in memory. pairs holds a path and the content of its file in turn.
func tiny(t *testing.T, pairs ...string) *tree {
	t.Helper()
	m := fstest.MapFS{}
	for i := 0; i < len(pairs); i += 2 {
		m[pairs[i]] = &fstest.MapFile{Data: []byte(pairs[i+1])}
	}
	tr, err := readTree(m)
	if err != nil {
		t.Fatal(err)
	}
	return tr
}

// report fails t with each problem, sorted.
func report(t *testing.T, problems []string) {
	t.Helper()
	sort.Strings(problems)
	for _, p := range problems {
		t.Error(p)
	}
}

// wantProblem checks that a rule can fail. Each string in want must be part of one problem, in
// sorted order, and there must be no other problems.
func wantProblem(t *testing.T, problems []string, want ...string) {
	t.Helper()
	if len(problems) != len(want) {
		t.Fatalf("got %d problems, want %d:\n%s", len(problems), len(want), strings.Join(problems, "\n"))
	}
	sort.Strings(problems)
	for i, w := range want {
		if !strings.Contains(problems[i], w) {
			t.Errorf("problem %d is %q, want it to say %q", i, problems[i], w)
		}
	}
}

// at returns the file and line of a position.
func (t *tree) at(pos token.Pos) string {
	p := t.set.Position(pos)
	return fmt.Sprintf("%s:%d", p.Filename, p.Line)
}

// imports returns the import paths of f, each with its name in f.
func (f *file) imports() map[string]string {
	m := map[string]string{}
	for _, s := range f.ast.Imports {
		p, err := strconv.Unquote(s.Path.Value)
		if err != nil {
			continue
		}
		name := path.Base(p)
		if strings.HasPrefix(name, "v") && strings.Trim(name[1:], "0123456789") == "" {
			name = path.Base(path.Dir(p))
		}
		if s.Name != nil {
			name = s.Name.Name
		}
		m[p] = name
	}
	return m
}

// calls returns the uses of the given names of package pkg in f. It knows the name under which f
// imports pkg.
func (f *file) calls(pkg string, names ...string) []*ast.SelectorExpr {
	local, ok := f.imports()[pkg]
	if !ok {
		return nil
	}
	var found []*ast.SelectorExpr
	ast.Inspect(f.ast, func(n ast.Node) bool {
		sel, ok := n.(*ast.SelectorExpr)
		if !ok {
			return true
		}
		if x, ok := sel.X.(*ast.Ident); ok && x.Name == local {
			for _, name := range names {
				if sel.Sel.Name == name {
					found = append(found, sel)
					break
				}
			}
		}
		return true
	})
	return found
}
