package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

const (
	lintDir = "internal/repo/lint"
	// The tests of virtualDir need virtualTag. Other packages do not get it, because it would
	// compile franz-go and its importers a second time.
	virtualDir, virtualTag = "broker/internal/tests/virtual", "synctests"
)

// languages are the directories of testing that testing/check lints and tests.
var languages = []string{"go", "java", "node", "python", "rust"}

// changes is the difference between a commit and the working tree, including untracked files. All
// paths have slashes, and are relative to the repository's root.
type changes struct {
	base      string
	files     map[string]bool // whether the base has the file; deleted files are included
	packages  []goPackage
	languages []string
	importers []goPackage // unchanged packages whose tests depend on a changed one
	outside   int         // changed files that belong to no package
}

type goPackage struct {
	module, dir            string
	modulePath, importPath string
	ignoredFiles           []string // for other platforms or tags
	testFiles              []string // for this platform
	imports                []string // direct, without the test imports
	testImports            []string
}

// pattern names the package for a go command that runs in its module.
func (p goPackage) pattern() string {
	if p.dir == p.module {
		return "."
	}
	return "./" + strings.TrimPrefix(p.dir, p.module+"/")
}

func (p goPackage) tags() string {
	if p.dir == virtualDir {
		return virtualTag
	}
	return ""
}

// suite returns the name of the package in make soak, if its tests need more than Go.
func (p goPackage) suite() string {
	if path.Dir(p.dir) != "compat-tests" || p.dir == "compat-tests/smoke" {
		return ""
	}
	return path.Base(p.dir)
}

func findChanges(revision string) (*changes, error) {
	base, err := resolveBase(revision)
	if err != nil {
		return nil, err
	}
	c := &changes{base: base, files: map[string]bool{}}
	untracked, err := gitList("ls-files", "-z", "--others", "--exclude-standard")
	if err != nil {
		return nil, err
	}
	for _, file := range untracked {
		c.files[file] = false
	}
	// Without rename detection, a moved file counts in both of its packages.
	tracked, err := gitList("diff", "-z", "--name-status", "--no-renames", base, "--")
	if err != nil {
		return nil, err
	}
	for entry := range slices.Chunk(tracked, 2) {
		c.files[entry[1]] = entry[0] != "A"
	}
	if len(c.files) == 0 {
		return c, nil
	}
	all, err := listPackages()
	if err != nil {
		return nil, err
	}
	c.selectPackages(all)
	return c, nil
}

func resolveBase(revision string) (string, error) {
	if revision != "" {
		commit, err := output(".", "git", "rev-parse", "--verify", "--end-of-options", revision+"^{commit}")
		if err != nil {
			return "", fmt.Errorf("BASE=%s is not a commit: %w", revision, err)
		}
		return strings.TrimSpace(commit), nil
	}
	for _, branch := range []string{"origin/main", "main"} {
		if commit, err := output(".", "git", "merge-base", "HEAD", branch); err == nil {
			return strings.TrimSpace(commit), nil
		}
	}
	return "", errors.New("cannot find a commit that HEAD shares with origin/main or main: use make check BASE=COMMIT")
}

func gitList(args ...string) ([]string, error) {
	out, err := output(".", "git", args...)
	return strings.FieldsFunc(out, func(r rune) bool { return r == 0 }), err
}

// listPackages returns the packages of all modules.
func listPackages() ([]goPackage, error) {
	files, err := gitList("ls-files", "-z", "--cached", "--others", "--exclude-standard", "go.mod", "*/go.mod")
	if err != nil {
		return nil, err
	}
	var all []goPackage
	for _, file := range files {
		if _, err := os.Stat(file); errors.Is(err, os.ErrNotExist) || strings.Contains(file, "/testdata/") {
			continue
		}
		module := path.Dir(file)
		out, err := output(module, goProgram(), "list", "-e", "-tags="+virtualTag,
			"-json=ImportPath,Module,Dir,IgnoredGoFiles,TestGoFiles,XTestGoFiles,Imports,TestImports,XTestImports", "./...")
		if err != nil {
			return nil, err
		}
		for decoder := json.NewDecoder(strings.NewReader(out)); decoder.More(); {
			var p struct {
				ImportPath, Dir                    string
				Module                             struct{ Dir, Path string }
				IgnoredGoFiles                     []string
				TestGoFiles, XTestGoFiles          []string
				Imports, TestImports, XTestImports []string
			}
			if err := decoder.Decode(&p); err != nil {
				return nil, fmt.Errorf("read the output of go list in %s: %w", module, err)
			}
			all = append(all, goPackage{
				module:       module,
				dir:          path.Join(module, filepath.ToSlash(strings.TrimPrefix(p.Dir, p.Module.Dir))),
				modulePath:   p.Module.Path,
				importPath:   p.ImportPath,
				ignoredFiles: p.IgnoredGoFiles,
				testFiles:    slices.Concat(p.TestGoFiles, p.XTestGoFiles),
				imports:      p.Imports,
				testImports:  slices.Concat(p.TestImports, p.XTestImports),
			})
		}
	}
	return all, nil
}

// selectPackages assigns each changed file to the closest package above it, so that test data and
// embedded files count. A change of go.mod or go.sum concerns every package of its module, and
// a deleted package concerns those that still import it.
func (c *changes) selectPackages(all []goPackage) {
	byDir, exists, isOwnModule := map[string]goPackage{}, map[string]bool{}, map[string]bool{}
	for _, p := range all {
		byDir[p.dir], exists[p.importPath], isOwnModule[p.modulePath] = p, true, true
	}
	isDeleted := func(importPath string) bool {
		first, _, _ := strings.Cut(importPath, "/")
		return isOwnModule[first] && !exists[importPath]
	}
	changedDirs, changedModules := map[string]bool{}, map[string]bool{}
	for file := range c.files {
		dir := path.Dir(file)
		if name := path.Base(file); name == "go.mod" || name == "go.sum" {
			changedModules[dir] = true
		}
		for _, language := range languages {
			if strings.HasPrefix(file, "testing/"+language+"/") && !slices.Contains(c.languages, language) {
				c.languages = append(c.languages, language)
			}
		}
		for dir != "." && byDir[dir].dir == "" {
			dir = path.Dir(dir)
		}
		if changedDirs[dir] = true; dir == "." {
			c.outside++
		}
		changedDirs[dir+"/internal/tests"] = true // has the package's tests that start a broker
	}
	slices.Sort(c.languages)

	affected := map[string]bool{} // by import path
	isAffected := func(importPath string) bool { return affected[importPath] }
	var others []goPackage
	for _, p := range all {
		if changedDirs[p.dir] || changedModules[p.module] || slices.ContainsFunc(slices.Concat(p.imports, p.testImports), isDeleted) {
			c.packages = append(c.packages, p)
			affected[p.importPath] = true
		} else {
			others = append(others, p)
		}
	}
	for before := 0; before != len(affected); {
		before = len(affected)
		for _, p := range others {
			if slices.ContainsFunc(p.imports, isAffected) {
				affected[p.importPath] = true
			}
		}
	}
	for _, p := range others {
		if len(p.testFiles) > 0 && (affected[p.importPath] || slices.ContainsFunc(p.testImports, isAffected)) {
			c.importers = append(c.importers, p)
		}
	}
}
