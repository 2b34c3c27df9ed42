//go:build linux

package main

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// enterGate changes to a repository with the real .ci/run. Each of its commands only adds its name
// to bin/ran, and runs bin/NAME if that exists.
func enterGate(t *testing.T) {
	t.Helper()
	t.Setenv("WEIR_SEED", "") // with the soak's random seed, --resume skips nothing
	files := map[string]string{
		".gitignore":    "/bin/\n",
		".ci/install":   `provide() { echo "$@" >bin/provided; }`,
		"Makefile":      "Makefile: ;\nbuild: ;\n%:\n\t@testing/check $@\n",
		"testing/check": "#!/bin/sh\necho $1 >>bin/ran\n[ ! -e bin/$1 ] || . bin/$1\n",
	}
	for _, name := range []string{".ci/run", ".ci/contain", ".ci/failures"} {
		text, err := os.ReadFile("../../../" + name)
		must(t, err)
		files[name] = string(text)
	}
	enterRepository(t, files)
}

// gate returns the output of .ci/run, and the commands that it has run.
func gate(t *testing.T, status int, args ...string) (out string, ran []string) {
	t.Helper()
	write(t, "bin/ran", "")
	cmd := command(".", ".ci/run", args...)
	text, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != status {
		t.Fatalf(".ci/run %s: %v, want status %d\n%s", args, err, status, text)
	}
	names, err := os.ReadFile("bin/ran")
	must(t, err)
	return string(text), strings.Fields(string(names))
}

func wantRun(t *testing.T, want string, status int, args ...string) string {
	t.Helper()
	out, ran := gate(t, status, args...)
	slices.Sort(ran)
	if got := strings.Join(ran, " "); got != want {
		t.Fatalf(".ci/run %s ran %q, want %q\n%s", args, got, want, out)
	}
	return out
}

func TestGateRunsEverythingOnceAfterLint(t *testing.T) {
	enterGate(t)
	steps, _ := gate(t, 0, "--list")
	write(t, "bin/lint", "echo unused variable; exit 1")
	write(t, "bin/test-faults", "printf -- '--- FAIL: TestFaults (1s)\\nFAIL\\tfaults\\n'; exit 1")
	wantText(t, wantRun(t, "alerts lint", 1), "unused variable", "failed: lint", "not run: test race")

	must(t, os.Remove("bin/lint"))
	out, ran := gate(t, 1)
	// The lint step has two targets.
	if ran[0] != "lint" || len(ran) != len(strings.Fields(steps))+1 || len(slices.Compact(slices.Sorted(slices.Values(ran)))) != len(ran) {
		t.Errorf("ran %q for the steps %q", ran, steps)
	}
	wantText(t, out, "failed: faults", "faults: TestFaults")

	wantRun(t, "test-faults", 1, "--resume")
	must(t, os.Remove("bin/test-faults"))
	wantText(t, wantRun(t, "test-faults", 0, "--resume"), "all passed")
}

func TestGateSelectsSteps(t *testing.T) {
	enterGate(t)
	wantText(t, wantRun(t, "", 2, "node", "typo"), `unknown step "typo"`)
	out := wantRun(t, "node test-virtual", 0, "node", "virtual", "node")
	if strings.Contains(out, "all passed") {
		t.Errorf("a selection is reported as the whole gate:\n%s", out)
	}
	provided, err := os.ReadFile("bin/provided")
	if must(t, err); strings.Join(strings.Fields(string(provided)), " ") != "go node" {
		t.Errorf("installed %q", provided)
	}
	wantRun(t, "java", 0, "java", "--resume", "node")
	_, err = os.Stat("bin/ci/virtual.log")
	must(t, err)
}

func TestGateResumesOnlyTheSameTree(t *testing.T) {
	enterGate(t)
	resume := func(want string) { t.Helper(); wantRun(t, want, 0, "--resume", "node") }
	resume("node")
	resume("")
	wantRun(t, "node", 0, "node")

	write(t, "untracked", "1")
	resume("node")
	wantRun(t, "test-virtual", 0, "virtual")
	commit(t)
	wantRun(t, "", 0, "--resume", "node", "virtual")
	write(t, "untracked", "2")
	resume("node")
	must(t, os.Remove("untracked"))
	resume("node")
	t.Setenv("WEIR_SEED", "123456")
	resume("node")

	// A later failure outweighs a pass.
	write(t, "bin/node", "exit 1")
	wantRun(t, "node", 1, "node")
	wantRun(t, "node", 1, "--resume", "node")

	// A step during which a file changed has tested neither tree.
	write(t, "bin/node", "touch edited")
	wantText(t, wantRun(t, "node", 1, "node"), "the tree has changed")
	must(t, os.Remove("bin/node"))
	must(t, os.Remove("edited"))
	resume("node")

	// Nor has one that ran between an edit and its reversal.
	write(t, "bin/test-reset", "touch edited")
	write(t, "bin/node", "rm edited")
	wantText(t, wantRun(t, "node test-reset", 1, "reset", "node"), "the tree has changed")
	must(t, os.RemoveAll("bin"))
	resume("node")

	t.Setenv("WEIR_SEED", "random")
	resume("node")
	resume("node")
}
