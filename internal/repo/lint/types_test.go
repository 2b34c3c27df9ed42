package lint

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// compiledArchives returns the compiler's output files for packages and their dependencies, by import path.
func compiledArchives(dir string, paths ...string) (map[string]string, error) {
	cmd := exec.Command("go", append([]string{"list", "-trimpath", "-export", "-deps", "-f", "{{if .Export}}{{.ImportPath}}={{.Export}}{{end}}"}, paths...)...)
	cmd.Dir = dir
	// These packages are compiled already if the flags are those of make build.
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%v: %w\n%s", cmd, err, &stderr)
	}
	exports := map[string]string{}
	for line := range strings.Lines(string(out)) {
		if p, file, ok := strings.Cut(strings.TrimSpace(line), "="); ok {
			exports[p] = file
		}
	}
	return exports, nil
}

// loadPackages returns the types of packages from the export data that the compiler writes.
func loadPackages(dir string, paths ...string) ([]*types.Package, error) {
	exports, err := compiledArchives(dir, paths...)
	if err != nil {
		return nil, err
	}
	from := importer.ForCompiler(token.NewFileSet(), "gc", func(p string) (io.ReadCloser, error) { return os.Open(exports[p]) })
	var packages []*types.Package
	for _, p := range paths {
		loaded, err := from.Import(p)
		if err != nil {
			return nil, err
		}
		packages = append(packages, loaded)
	}
	return packages, nil
}

// checked type-checks one file for each import path, in order. A file may import the ones before
// it.
func checked(t *testing.T, files ...[2]string) []*types.Package {
	t.Helper()
	done := imported{}
	var out []*types.Package
	for _, f := range files {
		set := token.NewFileSet()
		parsed, err := parser.ParseFile(set, "a.go", f[1], 0)
		if err != nil {
			t.Fatal(err)
		}
		p, err := (&types.Config{Importer: done}).Check(f[0], set, []*ast.File{parsed}, nil)
		if err != nil {
			t.Fatal(err)
		}
		done[f[0]] = p
		out = append(out, p)
	}
	return out
}

type imported map[string]*types.Package

func (m imported) Import(p string) (*types.Package, error) { return m[p], nil }
