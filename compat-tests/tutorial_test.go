package compat

import (
	"net"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"weir/compat-tests/internal/manual"
)

// readPage returns a page of the manual, and the binary for its commands, which also need these programs.
func readPage(t *testing.T, name string, programs ...string) (page, binary string) {
	long(t)
	for _, program := range append(programs, "bash") {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip("the page's commands need " + program + ", which .ci/run installs")
		}
	}
	root, err := Root()
	mustSucceed(t, err)
	binary, err = Binary()
	mustSucceed(t, err)
	return manual.Read(t, root, name), binary
}

func freePort(t *testing.T) string {
	_, port, err := net.SplitHostPort(FreeAddress(t))
	mustSucceed(t, err)
	return port
}

func checkCleanedUp(t *testing.T, shell *manual.Shell) {
	if left, err := os.ReadDir(shell.Dir); err != nil || len(left) > 0 {
		t.Errorf("the page leaves %v behind (error: %v)", left, err)
	}
}

var htmlTags = regexp.MustCompile(`(\s|<[^>]*>)+`)

func TestTutorial(t *testing.T) {
	page, binary := readPage(t, "start/tutorial.md", "curl")
	// The soak suite explore follows this section, which waits for a minute.
	page = strings.Replace(page, manual.Section(t, page, "Find a record that a service can lose"), "\n", 1)
	shell, steps := manual.StartAtDefaults(t, binary, freePort(t), page)
	var console string
	for _, step := range steps {
		console += htmlTags.ReplaceAllString(shell.Browse(step.Intro), " ")
		shell.Follow(step)
	}
	if !strings.Contains(console, "Lag Topics billing Empty 1 orders") {
		t.Errorf("the console does not show the group's lag:\n%s", console)
	}
	checkCleanedUp(t, shell)
}

func TestFailoverPage(t *testing.T) { runPage(t, "operate/failover.md") }

func TestBackupPage(t *testing.T) { runPage(t, "operate/backup.md") }

func TestSecurityPage(t *testing.T) { runPage(t, "operate/security.md") }

// runPage checks that a page's commands run in one shell, with free ports, and print what the page shows.
func runPage(t *testing.T, name string) {
	page, binary := readPage(t, name, "kcat", "curl")
	for _, port := range []string{"9092", "9093", "9094", "9192", "9193", "9194", "8081", "8082", "8443"} {
		page = strings.ReplaceAll(page, "127.0.0.1:"+port, FreeAddress(t))
	}
	shell := manual.StartShell(t, binary)
	for _, step := range manual.Steps(t, page) {
		if !strings.HasPrefix(step.Commands, "weir cluster status") {
			shell.Follow(step)
			continue
		}
		// These commands only look, and a slow machine may need time to show the failure.
		got := shell.Run(step.Commands)
		for end := time.Now().Add(WaitLimit); !hasStatusLines(got, step.Output); got = shell.Run(step.Commands) {
			if time.Now().After(end) {
				t.Fatalf("%sprinted\n%swant\n%s", step.Commands, got, step.Output)
			}
		}
	}
	checkCleanedUp(t, shell)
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
