package compat

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// SuiteSettings are settings of a broker that save the suite time.
var SuiteSettings = []string{"group.consumer.heartbeat.interval.ms=1000",
	"group.consumer.min.heartbeat.interval.ms=1000"}

// SuiteRun describes a run of franz-go's suite.
type SuiteRun struct {
	Seeds    string   // addresses of brokers, separated by commas
	Replicas int      // replication factor of the topics
	Tests    []string // names of top-level tests, as SuiteTests returns them
	Skip     string   // a pattern for subtests to leave out, as for go test -skip
	Env      []string // more variables for the suite, like "KGO_TEST_TLS=ca:FILE"
}

// SuiteResult is the result of a top-level test.
type SuiteResult struct {
	Action string // pass, fail, skip, or empty if the test did not end
	output []string
}

// Tail returns the end of the output of a test, including its subtests.
func (r *SuiteResult) Tail() string {
	return strings.Join(r.output[max(0, len(r.output)-25):], "")
}

// MustPass runs the tests. Each of them has to pass.
func (s SuiteRun) MustPass(t *testing.T) {
	t.Helper()
	results := s.Run(t)
	for _, name := range s.Tests {
		if r := results[name]; r == nil {
			t.Errorf("%s did not run", name)
		} else if r.Action != "pass" {
			t.Errorf("%s: %s\n%s", name, r.Action, r.Tail())
		}
	}
	t.Logf("ran %d tests", len(results))
}

// Run runs the tests like the client's own CI, and returns their results by name.
// WEIR_COMPAT_FRANZ_RECORDS sets the number of records in the large tests; the default is 10,000.
func (s SuiteRun) Run(t *testing.T) map[string]*SuiteResult {
	t.Helper()
	records := os.Getenv("WEIR_COMPAT_FRANZ_RECORDS")
	if records == "" {
		records = "10000"
	}
	// These tests wait most of the time, so run more of them at once than there are processors.
	cmd := exec.Command("go", "test", "-json", "-vet=off", "-trimpath", "-modfile", EditSuite(t, nil),
		SuitePackage, "-count=1", "-parallel", "16", "-timeout", "30m",
		"-run", "^("+strings.Join(s.Tests, "|")+")$", "-skip", s.Skip)
	cmd.Env = append(os.Environ(), "KGO_SEEDS="+s.Seeds, fmt.Sprintf("KGO_TEST_RF=%d", s.Replicas),
		"KGO_TEST_RECORDS="+records, "KGO_LOG_LEVEL=none")
	cmd.Env = append(cmd.Env, s.Env...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	results := map[string]*SuiteResult{}
	var rest []string
	lines := bufio.NewScanner(stdout)
	lines.Buffer(nil, 16<<20)
	for lines.Scan() {
		var event struct{ Action, Test, Output string }
		if json.Unmarshal(lines.Bytes(), &event) != nil {
			rest = append(rest, lines.Text()+"\n")
			continue
		}
		name, _, isSubtest := strings.Cut(event.Test, "/")
		if name == "" {
			rest = append(rest, event.Output)
			continue
		}
		if results[name] == nil {
			results[name] = &SuiteResult{}
		}
		switch event.Action {
		case "output":
			results[name].output = append(results[name].output, event.Output)
		case "pass", "fail", "skip":
			if !isSubtest {
				results[name].Action = event.Action
			}
		}
	}
	if err := cmd.Wait(); err != nil && len(results) == 0 {
		t.Fatal(fmt.Errorf("the suite did not run: %w\n%s%s", err, strings.Join(rest, ""),
			stderr.String()))
	}
	return results
}
