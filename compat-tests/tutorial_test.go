package compat

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
)

// tutorialStep matches a block of commands, and the output that the page shows after it, if any.
var tutorialStep = regexp.MustCompile("(?s)```sh\n(.*?)```\n(?:\n```text\n(.*?)```\n)?")

func TestTutorial(t *testing.T) { runPage(t, "tutorial.md") }

func TestBackupPage(t *testing.T) { runPage(t, "backup.md") }

func TestSecurityPage(t *testing.T) { runPage(t, "security.md") }

// runPage checks that a page's commands run in one shell, with free ports, and print what the page shows.
func runPage(t *testing.T, name string) {
	long(t)
	for _, program := range []string{"bash", "kcat", "curl"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip("the tutorial's commands need " + program + ", which .ci/run installs")
		}
	}
	root, err := Root()
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(root, "docs", name))
	if err != nil {
		t.Fatal(err)
	}
	page := string(text)
	for _, port := range []string{"9092", "9093", "9094", "9192", "9193", "9194", "8081", "8082", "8443"} {
		page = strings.ReplaceAll(page, "127.0.0.1:"+port, FreeAddress(t))
	}
	steps := tutorialStep.FindAllStringSubmatch(page, -1)
	if len(steps) == 0 || len(steps) != strings.Count(page, "```sh") {
		t.Fatalf("found %d steps, want one for each block of commands", len(steps))
	}
	dir := t.TempDir()
	shell := startShell(t, dir)
	for _, step := range steps {
		commands, want := step[1], strings.TrimSpace(step[2])
		got := shell.run(commands)
		// These commands only look, and a slow machine may need time to show the failure.
		onlyLooks := strings.HasPrefix(commands, "weir cluster status")
		matches := strings.Contains
		if onlyLooks {
			matches = hasStatusLines
		}
		for end := time.Now().Add(WaitLimit); onlyLooks && !matches(got, want) && time.Now().Before(end); {
			got = shell.run(commands)
		}
		if !matches(got, want) {
			t.Fatalf("%sprinted\n%swant\n%s", commands, got, want)
		}
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("the tutorial leaves %v behind (error: %v)", left, err)
	}
}

// statusVariable matches what differs between runs: the cluster id, the version, numbers and padding.
var statusVariable = regexp.MustCompile(`cluster \S+:|; .* on nodes|[0-9 ]+`)

// hasStatusLines reports whether a cluster status has each line of want, apart from its variable parts.
// Elections decide the order of the roles, and a full disk adds notes.
func hasStatusLines(got, want string) bool {
	got = statusVariable.ReplaceAllString(got, " ")
	for line := range strings.Lines(statusVariable.ReplaceAllString(want, " ")) {
		if !strings.Contains(got, line) {
			return false
		}
	}
	return true
}

// tutorialShell is a bash that ends at the first failed command.
type tutorialShell struct {
	t       *testing.T
	in      io.Writer
	lines   <-chan string
	console string // the HTTP address of the first broker
}

func startShell(t *testing.T, dir string) *tutorialShell {
	binary, err := Binary()
	if err != nil {
		t.Fatal(err)
	}
	bin := t.TempDir()
	if err := os.Symlink(binary, filepath.Join(bin, "weir")); err != nil {
		t.Fatal(err)
	}
	// The shell ends when its input is closed, even if the test is killed, and then kills its jobs.
	cmd := exec.Command("bash", "-eo", "pipefail", "-c", `trap 'kill -9 $(jobs -p) 2>/dev/null || :' EXIT
while IFS= read -rd '' commands; do eval "$commands" </dev/null; echo done; done`)
	cmd.Dir, cmd.Stderr = dir, t.Output()
	cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "WEIR_HTTP_LISTENERS=127.0.0.1:0",
		"no_proxy=127.0.0.1")
	cmd.WaitDelay = time.Second
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	lines := make(chan string, 1000) // more than the tutorial prints
	go func() {
		defer close(lines)
		for s := bufio.NewScanner(out); s.Scan(); {
			lines <- s.Text()
		}
	}()
	t.Cleanup(func() {
		_ = in.Close()
		_ = cmd.Process.Signal(syscall.SIGTERM) // for a command that hangs; the trap still runs
		_ = cmd.Wait()                          // run has reported a failed command
	})
	return &tutorialShell{t: t, in: in, lines: lines}
}

// run returns the output of commands. Like a reader, it waits for the brokers that they start.
func (s *tutorialShell) run(commands string) (output string) {
	s.t.Helper()
	commands = strings.ReplaceAll(commands, "http://127.0.0.1:8092", s.console)
	if _, err := fmt.Fprint(s.in, commands, "\x00"); err != nil {
		s.t.Fatal(err)
	}
	timeout := time.After(WaitLimit)
	for awaited := 1 + strings.Count(commands, "weir broker "); awaited > 0; {
		select {
		case line, ok := <-s.lines:
			if !ok {
				s.t.Fatalf("%sfailed after printing\n%s", commands, output)
			}
			if line == "done" || strings.HasPrefix(line, "ready: ") {
				awaited--
			}
			if s.console == "" {
				s.console = regexp.MustCompile(`http://[0-9.:]+`).FindString(line)
			}
			output += line + "\n"
		case <-timeout:
			s.t.Fatalf("%shas not finished after %v, and printed\n%s", commands, WaitLimit, output)
		}
	}
	return output
}
