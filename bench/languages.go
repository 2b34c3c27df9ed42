package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
)

// language is a program in bench/languages. It starts a broker for each run, as a test does, and
// prints the figures of each run in a line.
type language struct {
	name, broker string
	prepare      [][]string // the commands that build it
	run          []string   // without the number of runs
}

var languageFigures = []string{"start ms", "reset ms"}

// languages lists the programs. Maven copies jars to the folder jars.
func languages(jars string) []language {
	copyJars := func(pom, to string) []string {
		return []string{"mvn", "--quiet", "--batch-mode", "--file", pom, "compile",
			"dependency:copy-dependencies", "-DincludeScope=runtime",
			"-DoutputDirectory=" + filepath.Join(jars, to)}
	}
	return []language{
		{"Python", "weir", nil, []string{"python3", "bench/languages/start.py"}},
		{"Node.js", "weir", [][]string{
			{"npm", "install", "--prefix", "testing/node", "--no-audit", "--no-fund"},
			{"npm", "run", "build", "--prefix", "testing/node"},
		}, []string{"node", "bench/languages/start.mjs"}},
		{"Java", "weir", [][]string{copyJars("testing/java/core/pom.xml", "weir")}, []string{"java",
			"-cp", "testing/java/core/target/classes:" + filepath.Join(jars, "weir", "*"),
			"bench/languages/Start.java"}},
		{"Java", "kafka", [][]string{copyJars("bench/languages/pom.xml", "kafka")}, []string{"java",
			"-cp", filepath.Join(jars, "kafka", "*"), "bench/languages/EmbeddedKafka.java"}},
		{"Rust", "weir", [][]string{{"cargo", "build", "--quiet", "--release", "--manifest-path",
			"bench/languages/Cargo.toml"}}, []string{"bench/languages/target/release/start"}},
	}
}

// startFromTests measures what a test in each language waits for: the time until its broker answers
// a request for metadata, and the time of a reset. For Kafka, the test has @EmbeddedKafka.
func (s *suite) startFromTests() error {
	jars, err := os.MkdirTemp(s.dir, "jars-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(jars)
	var failed error
	for _, l := range languages(jars) {
		if err := s.runLanguage(l); err != nil { // the machine may lack its tools
			failed = errors.Join(failed, fmt.Errorf("%s with %s: %w", l.name, l.broker, err))
		}
	}
	return failed
}

func (s *suite) runLanguage(l language) error {
	for _, c := range l.prepare {
		if out, err := exec.Command(c[0], c[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("%v: %w\n%s", c, err, out)
		}
	}
	c := exec.Command(l.run[0], append(l.run[1:], strconv.Itoa(s.runs+1))...)
	binary, err := filepath.Abs(filepath.Join("bin", "weir"))
	if err != nil {
		return err
	}
	c.Env = append(os.Environ(), "WEIR_BINARY="+binary, "PYTHONPATH=testing/python/src")
	out, err := c.Output()
	if err != nil {
		return fmt.Errorf("%v: %w", l.run, err)
	}
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	if len(lines) != s.runs+1 {
		return fmt.Errorf("%v: %d lines for %d runs:\n%s", l.run, len(lines), s.runs+1, out)
	}
	for _, line := range lines[1:] { // the first run is a warm-up
		r := result{}
		for i, text := range strings.Fields(line) {
			if r[languageFigures[i]], err = strconv.ParseFloat(text, 64); err != nil {
				return fmt.Errorf("%v: %w", l.run, err)
			}
		}
		s.addResult("a test in "+l.name, l.broker, r)
	}
	return nil
}
