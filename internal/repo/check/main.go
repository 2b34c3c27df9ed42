// Command check gives a quick verdict on a change. It lints and tests the packages that differ from
// a base commit, and repeats their new and changed tests on busy CPUs. make check runs it in the
// repository's root, after building bin/weir.
//
// It does not test the packages that merely import a changed one: that would be most of make test
// after most changes. Its last lines say what it has left out.
//
// changes.go finds the packages, tests.go finds the tests, repeat.go repeats them, and suites.go
// names the soak's suites. With -using, it only selects tests for make test-skipped: see using.go.
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// checker checks the repository in the working directory.
type checker struct {
	base   string // a revision, or "" for the point where HEAD left the main branch
	rounds int
	budget time.Duration // no round starts after this time, except the first
	out    io.Writer

	failed, notRun []string
}

func main() {
	c := checker{out: os.Stdout}
	flag.StringVar(&c.base, "base", "", "the commit to compare with (default: where HEAD left origin/main, or else main)")
	flag.IntVar(&c.rounds, "rounds", 20, "how often to repeat new and changed tests")
	flag.DurationVar(&c.budget, "time", 2*time.Minute, "the time after which no further round starts")
	using := flag.String("using", "", "only print the arguments of go test for the tests whose code matches this pattern")
	flag.Parse()
	run := c.run
	if *using != "" {
		run = func() error {
			args, err := selectUsing(*using)
			c.printf("%s\n", strings.Join(args, " "))
			return err
		}
	}
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "check:", err)
		os.Exit(1)
	}
}

func (c *checker) run() error {
	diff, err := findChanges(c.base)
	if err != nil {
		return err
	}
	if len(diff.files) == 0 {
		c.printf("nothing was checked: no file differs from %.12s. To check commits, use make check BASE=COMMIT\n", diff.base)
		return nil
	}
	c.printf("since %.12s, changed files: %d, changed Go packages: %d\n", diff.base, len(diff.files), len(diff.packages))

	c.lint(diff.packages)
	passed := c.test(diff.packages)
	for _, language := range diff.languages {
		c.step("testing/check "+language, command(".", "testing/check", language))
	}
	if err := c.repeat(diff, passed); err != nil {
		return err
	}
	c.noteOmissions(diff)

	c.printf("\n")
	for _, what := range c.notRun {
		c.printf("not run: %s\n", what)
	}
	if len(c.failed) > 0 {
		return errors.New("failed: " + strings.Join(c.failed, "; "))
	}
	c.printf("passed\n")
	return nil
}

// noteOmissions records what the change may affect, but no step has covered.
func (c *checker) noteOmissions(diff *changes) {
	for _, p := range diff.packages {
		for _, name := range p.ignoredFiles {
			if _, differs := diff.files[p.dir+"/"+name]; differs {
				c.notRun = append(c.notRun, fmt.Sprintf("%s/%s, which needs another platform or tag: use .ci/run", p.dir, name))
			}
		}
	}
	if diff.outside > 0 {
		c.notRun = append(c.notRun, fmt.Sprintf("tests that read changed files outside the packages (%d): use make test", diff.outside))
	}
	for _, b := range batches(diff.importers) {
		others := 0
		for _, p := range b.packages {
			if p.suite() == "" {
				others++
			}
		}
		if others == 0 {
			continue
		}
		what, advice := b.module, ".ci/run"
		if b.tags != "" {
			what = b.packages[0].dir
		} else if b.module == "." {
			advice = "make test"
		}
		c.notRun = append(c.notRun, fmt.Sprintf("packages in %s that import a changed one (%d): use %s", what, others, advice))
	}
	if suites := diff.touchedSuites(); len(suites) > 0 {
		c.notRun = append(c.notRun, fmt.Sprintf("the soak suites that this change touches: use make soak SUITES='%s'", strings.Join(suites, " ")))
	}
}

func (c *checker) lint(packages []goPackage) {
	c.step("gofmt", command(".", "make", "--no-print-directory", "gofmt"))
	for _, b := range batches(packages) {
		c.step("lint in "+b.module, command(".", "make", "--no-print-directory", "golangci", "MODULE="+b.module,
			"TAGS="+b.tags, "LINTED="+strings.Join(b.patterns(), " ")))
	}
	// These rules concern the whole repository, including its documents.
	c.step(lintDir, command(".", goProgram(), "test", "-vet=off", "-count=1", "./"+lintDir))
}

// test runs the short tests of the packages, and returns the packages that have passed.
func (c *checker) test(packages []goPackage) (passed []goPackage) {
	var tested []goPackage
	for _, p := range packages {
		if len(p.testFiles) > 0 && p.suite() == "" {
			tested = append(tested, p)
		}
	}
	for _, b := range batches(tested) {
		args := []string{"test", "-short", "-vet=off", "-parallel=4", "-timeout=30m", "-tags=" + b.tags}
		if b.module != "." { // the cache does not know that these tests depend on bin/weir
			args = append(args, "-count=1")
		}
		if c.step("tests in "+b.module, command(b.module, goProgram(), append(args, b.patterns()...)...)) {
			passed = append(passed, b.packages...)
		} else {
			c.notRun = append(c.notRun, "the repetition of new and changed tests in "+b.module)
		}
	}
	return passed
}

// batch is the packages that one go command can take.
type batch struct {
	module, tags string
	packages     []goPackage
}

func batches(packages []goPackage) (all []batch) {
	for _, p := range packages {
		i := slices.IndexFunc(all, func(b batch) bool { return b.module == p.module && b.tags == p.tags() })
		if i < 0 {
			i, all = len(all), append(all, batch{module: p.module, tags: p.tags()})
		}
		all[i].packages = append(all[i].packages, p)
	}
	return all
}

func (b batch) patterns() (all []string) {
	for _, p := range b.packages {
		all = append(all, p.pattern())
	}
	return all
}

// step runs a command, and reports whether it has succeeded.
func (c *checker) step(name string, cmd *exec.Cmd) bool {
	c.printf("\n== %s\n", name)
	cmd.Stdout, cmd.Stderr = c.out, c.out
	err := cmd.Run()
	if err != nil {
		c.printf("%s: %v\n", name, err)
		c.failed = append(c.failed, name)
	}
	return err == nil
}

func (c *checker) printf(format string, args ...any) { _, _ = fmt.Fprintf(c.out, format, args...) }

func goProgram() string { return cmp.Or(os.Getenv("GO"), "go") }

func command(dir, program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir = filepath.FromSlash(dir)
	return cmd
}

// output returns the standard output of a command. Its error includes the standard error.
func output(dir, program string, args ...string) (string, error) {
	cmd := command(dir, program, args...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s", program, strings.Join(args, " "), err, strings.TrimSpace(stderr.String()))
	}
	return string(out), nil
}
