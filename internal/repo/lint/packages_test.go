package lint

import (
	"fmt"
	"path"
	"strings"
	"testing"
)

// noPackage are names that say nothing about the contents. Code for such a package belongs in the
// lowest package that needs it.
var noPackage = map[string]bool{
	"util": true, "utils": true, "common": true, "helper": true, "helpers": true, "types": true, "models": true,
	"structs": true, "misc": true, "shared": true, "base": true,
}

// packageProblems checks that each package has one package comment, in doc.go or, for a command, in
// main.go.
func packageProblems(t *tree) []string {
	var out []string
	comments := map[string][]string{}
	packages := map[string]bool{}
	for _, f := range t.files {
		dir := f.dir()
		if !packages[dir] && noPackage[path.Base(dir)] {
			out = append(out, fmt.Sprintf("package %s: the name says nothing about the contents: name the package after what it provides", dir))
		}
		packages[dir] = true
		if f.ast.Doc == nil || f.generated() {
			continue
		}
		comments[dir] = append(comments[dir], f.base())
		if text, want := f.ast.Doc.Text(), wantComment(f); f.base() != "doc.go" && f.base() != "main.go" {
			out = append(out, fmt.Sprintf("%s: move the package comment to doc.go, or to main.go in a command", f.path))
		} else if !strings.HasPrefix(text, want) {
			out = append(out, fmt.Sprintf("%s: the package comment must begin with %q", f.path, want))
		}
	}
	for dir := range packages {
		if n := len(comments[dir]); n != 1 {
			out = append(out, fmt.Sprintf("package %s has %d package comments, want one that says what the package does and where to start reading", dir, n))
		}
	}
	return out
}

// wantComment returns the beginning of a package comment by Go's convention.
func wantComment(f *file) string {
	if f.ast.Name.Name == "main" {
		return "Command "
	}
	return "Package " + f.ast.Name.Name + " "
}

func TestPackageDocs(t *testing.T) {
	report(t, packageProblems(repository(t)))
}

func TestPackageDocsCanFail(t *testing.T) {
	wantProblem(t, packageProblems(tiny(t,
		"wal/doc.go", "// Package wal is a log.\npackage wal\n",
		"wal/a.go", "package wal\n",
		"cmd/x/main.go", "// Command x is one.\npackage main\n",
		"none/a.go", "package none\n",
		"two/doc.go", "// Package two is one.\npackage two\n",
		"two/a.go", "// Package two is another.\npackage two\n",
		"odd/doc.go", "// It has a comment.\npackage odd\n",
		"broker/util/doc.go", "// Package util is useful.\npackage util\n",
	)),
		"odd/doc.go: the package comment must begin with",
		"package broker/util: the name says nothing about the contents",
		"package none has 0 package comments",
		"package two has 2 package comments",
		"two/a.go: move the package comment to doc.go",
	)
}
