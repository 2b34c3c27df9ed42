package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync/atomic"
	"time"
)

var skippedTest = regexp.MustCompile(`(?m)^ *--- SKIP: (\S+)`)

// selection is a linked test program, and the tests to run in it.
type selection struct {
	dir, program string
	tests        []string
}

// repeat runs the new and changed tests of the packages on busy CPUs, until one fails. They run
// without -short, under which a test could skip what has changed. Each round is a new process, so
// tests need not tolerate -count.
func (c *checker) repeat(diff *changes, packages []goPackage) error {
	if c.rounds <= 0 {
		c.notRun = append(c.notRun, "the repetition of new and changed tests")
		return nil
	}
	programs, err := os.MkdirTemp("", "weir-check-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(programs) }()
	var selections []selection
	for i, p := range packages {
		tests, err := diff.changedTests(p)
		if err != nil {
			return err
		}
		if len(tests) == 0 {
			continue
		}
		if len(selections) == 0 {
			c.printf("\n== new and changed tests, on busy CPUs\n")
		}
		c.printf("%s: %s\n", p.dir, strings.Join(tests, " "))
		s := selection{p.dir, filepath.Join(programs, fmt.Sprint(i, ".test")), tests}
		if _, err := output(p.module, goProgram(), "test", "-c", "-vet=off", "-tags="+p.tags(), "-o", s.program, p.pattern()); err != nil {
			return err
		}
		selections = append(selections, s)
	}
	if len(selections) == 0 {
		return nil
	}

	defer occupyCPUs()()
	began := time.Now()
	for round := 1; round <= c.rounds; round++ {
		if round > 1 && time.Since(began) > c.budget {
			c.notRun = append(c.notRun, fmt.Sprintf("rounds %d to %d of the new and changed tests, which exceed REPEAT_TIME=%v",
				round, c.rounds, c.budget))
			break
		}
		for _, s := range selections {
			if !c.runRound(s, round) {
				return nil
			}
		}
		c.printf("round %d passed (%.0f s)\n", round, time.Since(began).Seconds())
	}
	return nil
}

func (c *checker) runRound(s selection, round int) (passed bool) {
	// As in make stress, goroutines alternately take turns on one thread and are preempted anywhere.
	threads := "GOMAXPROCS=" + []string{"1", "16"}[round%2]
	pattern := "^(" + strings.Join(s.tests, "|") + ")$"
	cmd := command(s.dir, s.program, "-test.v", "-test.paniconexit0", "-test.shuffle=on", "-test.parallel=4",
		"-test.timeout=30m", "-test.run="+pattern)
	cmd.Env = append(cmd.Environ(), threads)
	out, err := cmd.CombinedOutput()
	if err != nil {
		c.printf("%s\n%s: %v, with %s and -run '%s'\n", out, s.dir, err, threads, pattern)
		c.failed = append(c.failed, fmt.Sprintf("%s in round %d on busy CPUs", s.dir, round))
		return false
	}
	if round == 1 {
		for _, match := range skippedTest.FindAllSubmatch(out, -1) {
			c.notRun = append(c.notRun, fmt.Sprintf("%s of %s, which skips", match[1], s.dir))
		}
	}
	return true
}

// occupyCPUs keeps every CPU busy until stop is called, or this process ends.
func occupyCPUs() (stop func()) {
	var stopped atomic.Bool
	for range runtime.GOMAXPROCS(0) {
		go func() {
			for !stopped.Load() {
				continue
			}
		}()
	}
	return func() { stopped.Store(true) }
}
