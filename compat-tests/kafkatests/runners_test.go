package kafkatests

import (
	"bufio"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"sync"
	"testing"

	compat "weir/compat-tests"
)

// runners are JVMs that run one test class after the other. There are as many as classes that run
// at the same time.
type runners struct {
	options []string // of java
	mu      sync.Mutex
	idle    []*runner
}

// runner is a JVM in a network namespace of its own.
type runner struct {
	cmd    *exec.Cmd
	stdin  io.WriteCloser
	output *bufio.Reader // standard output and standard error
}

// run runs a class, or only some of its methods. It returns how each test ended, and what else the
// JVM printed.
func (r *runners) run(t *testing.T, words []string) (map[string]compat.Outcome, string) {
	t.Helper()
	jvm := r.take(t)
	outcomes, log, err := jvm.run(words)
	if err != nil {
		t.Errorf("the JVM failed: %v", err)
		jvm.stop()
		return outcomes, log
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.idle = append(r.idle, jvm)
	return outcomes, log
}

// take returns a JVM that has nothing to do, or starts one.
func (r *runners) take(t *testing.T) *runner {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	if last := len(r.idle) - 1; last >= 0 {
		jvm := r.idle[last]
		r.idle = r.idle[:last]
		return jvm
	}
	cmd := compat.Isolated(t, "java", r.options...)
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return &runner{cmd: cmd, stdin: stdin, output: bufio.NewReader(stdout)}
}

// stop ends the JVMs. No class is running.
func (r *runners) stop() {
	for _, jvm := range r.idle {
		jvm.stop()
	}
}

func (r *runner) run(words []string) (map[string]compat.Outcome, string, error) {
	outcomes := map[string]compat.Outcome{}
	var log strings.Builder
	if _, err := fmt.Fprintln(r.stdin, strings.Join(words, " ")); err != nil {
		return outcomes, "", err
	}
	for {
		line, err := r.output.ReadString('\n')
		if err != nil {
			return outcomes, log.String(), err
		}
		switch parts := strings.SplitN(strings.TrimSuffix(line, "\n"), "\t", 5); {
		case len(parts) == 5 && parts[0] == "RESULT":
			outcomes[parts[2]] = compat.Outcome{Passed: parts[1] == "PASS", Output: parts[4]}
		case parts[0] == "DONE":
			return outcomes, log.String(), nil
		}
		log.WriteString(line)
	}
}

func (r *runner) stop() {
	r.stdin.Close()
	_ = r.cmd.Process.Kill() // it has no work that could be lost
	_ = r.cmd.Wait()
}
