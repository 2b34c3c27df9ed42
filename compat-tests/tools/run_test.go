package tools

import (
	"bytes"
	"io"
	"os/exec"
	"strings"
	"testing"

	compat "weir/compat-tests"
)

func TestMain(m *testing.M) { compat.Main(m) }

// result is the output and the exit code of a program.
type result struct {
	stdout, stderr string
	code           int
}

// run runs a program and waits for its end, whatever its exit code.
func run(t *testing.T, stdin io.Reader, name string, args ...string) result {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Stdin = stdin
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil {
		if _, ended := err.(*exec.ExitError); !ended {
			t.Fatal(err)
		}
	}
	return result{stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
}

// kcat runs kcat and returns its output. If kcat fails, the test fails.
func kcat(t *testing.T, b *compat.Broker, stdin io.Reader, args ...string) string {
	t.Helper()
	r := run(t, stdin, "kcat", append([]string{"-b", b.Addr}, args...)...)
	if r.code != 0 {
		t.Fatalf("kcat %s: exit code %d\n%s", strings.Join(args, " "), r.code, r.stderr)
	}
	return r.stdout
}

// tryTool runs one of Kafka's tools with --bootstrap-server, whatever its exit code.
func tryTool(t *testing.T, b *compat.Broker, stdin io.Reader, class string, args ...string) result {
	t.Helper()
	script, err := compat.KafkaScript()
	if err != nil {
		t.Fatal(err)
	}
	return run(t, stdin, script, append([]string{"tool", class, "--bootstrap-server", b.Addr}, args...)...)
}

// tool runs one of Kafka's tools, which must succeed, and returns its standard output.
func tool(t *testing.T, b *compat.Broker, stdin io.Reader, class string, args ...string) string {
	t.Helper()
	r := tryTool(t, b, stdin, class, args...)
	if r.code != 0 {
		t.Fatalf("%s %s: exit code %d\n%s%s", class, strings.Join(args, " "), r.code, r.stdout, r.stderr)
	}
	return r.stdout
}

// refused runs one of Kafka's tools, which must fail and print the text why.
func refused(t *testing.T, b *compat.Broker, why, class string, args ...string) {
	t.Helper()
	r := tryTool(t, b, nil, class, args...)
	if r.code == 0 || !strings.Contains(r.stdout+r.stderr, why) {
		t.Errorf("%s %s: exit code %d, want a failure with %q\n%s%s", class, strings.Join(args, " "), r.code, why, r.stdout, r.stderr)
	}
}

// contains checks that text contains all parts.
func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, p := range parts {
		if !strings.Contains(text, p) {
			t.Errorf("%q is missing in:\n%s", p, text)
		}
	}
}
