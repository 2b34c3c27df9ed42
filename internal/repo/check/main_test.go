//go:build unix

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// enterRepository changes to a new repository, whose main branch has files with these names and
// texts.
func enterRepository(t *testing.T, files map[string]string) {
	t.Helper()
	for _, program := range []string{"git", "make", "bash"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip("the test needs " + program) // go test ./... must need only Go
		}
	}
	t.Chdir(t.TempDir())
	for _, variable := range os.Environ() {
		// A git hook or make could have set these for the real repository.
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "GIT_") || name == "MAKEFLAGS" {
			t.Setenv(name, "")
			must(t, os.Unsetenv(name))
		}
	}
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	git(t, "init", "-q", "-b", "main")
	for name, text := range files {
		write(t, name, text)
	}
	commit(t)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func write(t *testing.T, name, text string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(name), 0o755))
	must(t, os.WriteFile(name, []byte(text), 0o755))
}

func git(t *testing.T, args ...string) {
	t.Helper()
	_, err := output(".", "git", args...)
	must(t, err)
}

func commit(t *testing.T) {
	t.Helper()
	git(t, "add", "-A")
	git(t, "-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "-q", "-m", "test")
}

func wantText(t *testing.T, got string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Errorf("the output lacks %q:\n%s", part, got)
		}
	}
}

func project() map[string]string {
	return map[string]string{
		".gitignore":                       "ignored.go\n",
		"Makefile":                         "gofmt:\ngolangci:\n\t@echo linted $(MODULE): $(LINTED); test ! -e lint-error\n",
		"go.mod":                           "module m\n",
		"internal/repo/lint/doc.go":        "package lint\n",
		"a/a.go":                           "package a\n",
		"a/testdata/in.txt":                "",
		"a/sub/sub.go":                     "package sub\n",
		"b/b.go":                           "package b\nimport _ \"m/a\"\n",
		"c/c_test.go":                      "package c\nimport (\"testing\"; _ \"m/b\")\nfunc TestOld(t *testing.T) {}\n",
		"compat-tests/go.mod":              "module compat\n",
		"compat-tests/doc.go":              "package compat\n",
		"compat-tests/tools/tools_test.go": "package tools\n",
	}
}

func TestChangedPackages(t *testing.T) {
	for name, c := range map[string]struct {
		edit func(t *testing.T)
		want string // the packages, the languages, and the number of importers
	}{
		"source":          {func(t *testing.T) { write(t, "a/a.go", "package a // x\n") }, "[a] [] 1"},
		"syntax error":    {func(t *testing.T) { write(t, "a/sub/sub.go", "packag") }, "[a/sub] [] 0"},
		"test data":       {func(t *testing.T) { write(t, "a/testdata/ü x.txt", "") }, "[a] [] 1"},
		"new package":     {func(t *testing.T) { write(t, "d/d.go", "package d\n") }, "[d] [] 0"},
		"ignored file":    {func(t *testing.T) { write(t, "a/ignored.go", "package a\n") }, "[] [] 0"},
		"deleted file":    {func(t *testing.T) { must(t, os.Remove("a/testdata/in.txt")) }, "[a] [] 1"},
		"deleted package": {func(t *testing.T) { must(t, os.RemoveAll("b")) }, "[c] [] 0"},
		"moved file":      {func(t *testing.T) { git(t, "mv", "a/testdata", "b") }, "[a b] [] 1"},
		"document":        {func(t *testing.T) { write(t, "docs/x.md", "") }, "[] [] 0"},
		"python":          {func(t *testing.T) { write(t, "testing/python/x.py", "") }, "[] [python] 0"},
		"go.mod": {func(t *testing.T) { write(t, "compat-tests/go.mod", "module compat // x\n") },
			"[compat-tests compat-tests/tools] [] 0"},
		"tests in their own directory": {func(t *testing.T) {
			write(t, "a/internal/tests/a_test.go", "package tests\n")
			commit(t)
			write(t, "a/a.go", "package a // x\n")
		}, "[a a/internal/tests] [] 1"},
		"a branch behind main": {func(t *testing.T) {
			git(t, "branch", "topic")
			write(t, "a/a.go", "package a // x\n")
			commit(t)
			git(t, "checkout", "-q", "topic")
			write(t, "a/sub/sub.go", "package sub // x\n")
			commit(t)
		}, "[a/sub] [] 0"},
		"main ahead of origin": {func(t *testing.T) {
			git(t, "update-ref", "refs/remotes/origin/main", "HEAD")
			write(t, "a/sub/sub.go", "package sub // x\n")
			commit(t)
		}, "[a/sub] [] 0"},
	} {
		t.Run(name, func(t *testing.T) {
			enterRepository(t, project())
			c.edit(t)
			diff, err := findChanges("")
			must(t, err)
			var dirs []string
			for _, p := range diff.packages {
				dirs = append(dirs, p.dir)
			}
			slices.Sort(dirs)
			if got := fmt.Sprint(dirs, diff.languages, len(diff.importers)); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}

func runCheck(c checker) string {
	var out strings.Builder
	c.out = &out
	if err := c.run(); err != nil {
		return out.String() + "error: " + err.Error()
	}
	return out.String()
}

func TestVerdict(t *testing.T) {
	enterRepository(t, project())
	wantText(t, runCheck(checker{}), "nothing was checked")
	wantText(t, runCheck(checker{base: "typo"}), "error: BASE=typo is not a commit")

	write(t, "c/new_test.go", `package c
import ("os"; "testing")
func TestSkips(t *testing.T) { t.Run("row", func(t *testing.T) { t.Skip() }) }
func TestThirdRoundFails(t *testing.T) {
	if testing.Short() { return }
	runs, _ := os.ReadFile("runs")
	os.WriteFile("runs", append(runs, 0), 0o644)
	if len(runs) == 2 { t.Fatal("flaky") }
}`)
	write(t, "c/c_plan9.go", "package c\n")
	write(t, "README.md", "")
	write(t, "compat-tests/tools/tools_test.go", "package tools // x\n")
	wantText(t, runCheck(checker{rounds: 20}),
		"linted .: ./c\n", "linted compat-tests: ./tools\n", "c: TestSkips TestThirdRoundFails\n",
		"not run: TestSkips/row of c", "not run: c/c_plan9.go", "outside the packages (1)",
		"not run: rounds 2 to 20", "use make soak SUITES='install platforms tools'", "\npassed\n")

	must(t, os.Remove("c/runs"))
	write(t, "lint-error", "")
	wantText(t, runCheck(checker{rounds: 20, budget: time.Hour}),
		"flaky", "error: failed: lint in ", "; c in round 3 on busy CPUs")
}

func TestFailingPackage(t *testing.T) {
	enterRepository(t, project())
	write(t, "c/c.go", "package c\nfunc init() { panic(\"broken\") }\n")
	wantText(t, runCheck(checker{rounds: 1}), "broken", "error: failed: tests in .")
}
