package promises

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/manual"
)

type step struct {
	name    string // the command, with a number if the script repeats it
	command string
	marks   string
}

type result struct {
	status         string // the exit code, and the status and media type of each HTTP response
	stdout, stderr string
}

var stepLine = regexp.MustCompile(`(?m)^(?:([!+~]+) )?([^#\n].*)$`)

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func readScripts(t *testing.T) map[string][]step {
	t.Helper()
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("testdata has no scripts (error: %v)", err)
	}
	scripts := map[string][]step{}
	for _, file := range files {
		script, seen := strings.TrimSuffix(filepath.Base(file), ".txt"), map[string]int{}
		for _, match := range stepLine.FindAllStringSubmatch(readFile(t, file), -1) {
			s := step{name: match[2], command: match[2], marks: match[1]}
			if seen[s.command]++; seen[s.command] > 1 {
				s.name += fmt.Sprintf(" #%d", seen[s.command])
			}
			scripts[script] = append(scripts[script], s)
		}
	}
	return scripts
}

// play runs a script with a binary, and passes on the result of each step.
func play(t *testing.T, binary string, steps []step, visit func(step, result)) {
	t.Helper()
	testdata, err := filepath.Abs("testdata")
	if err != nil {
		t.Fatal(err)
	}
	out, tmp := t.TempDir(), t.TempDir()
	env := []string{"TESTDATA=" + testdata, "OUT=" + out, "TMPDIR=" + tmp, "TZ=UTC"}
	for i := range 9 {
		env = append(env, fmt.Sprintf("ADDRESS%d=%s", i+1, compat.FreeAddress(t)))
	}
	shell := manual.StartShell(t, binary, env...)
	paths := strings.NewReplacer(shell.Dir, "DIR", tmp, "TMPDIR")
	read := func(name string) string { return paths.Replace(readFile(t, filepath.Join(out, name))) }
	shell.Run(`. "$TESTDATA/prelude.sh"`)
	for _, s := range steps {
		shell.Run("step '" + strings.ReplaceAll(s.command, "'", `'\''`) + "'")
		visit(s, result{strings.Join(strings.Fields(read("status")), " "), read("stdout"), read("stderr")})
	}
	shell.Run("stop_all")
}

func TestTranscripts(t *testing.T) {
	today, err := compat.Binary()
	if err != nil {
		t.Fatal(err)
	}
	released := compat.BuildCommit(t, release)
	for name, steps := range readScripts(t) {
		t.Run(name, func(t *testing.T) {
			before, found := map[step]result{}, differences{}
			play(t, released, steps, func(s step, was result) {
				before[s] = was
				t.Logf("$ %s\n%.1000s%.500s[%s]", s.command, was.stdout, was.stderr, was.status)
				// A mistake in a script would fail alike with both binaries, and test nothing.
				if strings.HasSuffix(was.status, "exit 0") == strings.Contains(s.marks, "!") {
					t.Fatalf("the script does not expect this status from %s", release)
				}
			})
			play(t, today, steps, func(s step, is result) {
				for place, text := range compare(s.marks, before[s], is) {
					found[s.name+": "+place] = strings.TrimSpace(text + "\n" + is.stderr)
				}
			})
			check(t, found)
		})
	}
}

// commandsOf returns a command and all below it, as the shell completion of a binary offers them. Unlike other
// candidates, such as topics, they have a description. Hidden commands are missing.
func commandsOf(t *testing.T, binary string, path ...string) []string {
	t.Helper()
	complete := exec.CommandContext(t.Context(), binary, slices.Concat([]string{"__complete"}, path, []string{""})...)
	// Some commands complete the names of topics or groups.
	complete.Env = []string{"WEIR_BOOTSTRAP_SERVERS=" + compat.FreeAddress(t)}
	out, err := complete.Output()
	if err != nil {
		t.Fatalf("cannot complete %q: %v", path, err)
	}
	all := []string{strings.Join(append([]string{"weir"}, path...), " ")}
	for line := range strings.Lines(string(out)) {
		name, _, isDescribed := strings.Cut(line, "\t")
		if isDescribed && name != "help" && !strings.HasPrefix(name, "-") {
			all = append(all, commandsOf(t, binary, append(slices.Clone(path), name)...)...)
		}
	}
	return all
}

func TestScriptsRunEveryCommand(t *testing.T) {
	var all strings.Builder
	for _, steps := range readScripts(t) {
		for _, s := range steps {
			all.WriteString(s.command + " ")
		}
	}
	commands := commandsOf(t, compat.BuildCommit(t, release))
	if !slices.Contains(commands, "weir topics create") {
		t.Fatalf("the completion of %s offers only %q", release, commands)
	}
	for _, command := range commands {
		// cobra generates the completion scripts.
		if !strings.HasPrefix(command, "weir completion") && !strings.Contains(all.String(), command+" ") {
			t.Errorf("no script runs %s", command)
		}
	}
}
