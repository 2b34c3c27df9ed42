package install

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"sigs.k8s.io/yaml"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/manual"
)

// The commands of the recipe's workflow work if each step has its own shell, as on GitHub's runners.
func TestActionsRecipe(t *testing.T) {
	root, err := compat.Root()
	if err != nil {
		t.Fatal(err)
	}
	text := manual.Section(t, manual.Read(t, root, "recipes.md"), "Run Weir in GitHub Actions")
	broker, console := compat.FreeAddress(t), compat.FreeAddress(t)
	text = strings.NewReplacer("127.0.0.1:8092", console,
		"--with-registry", "--with-registry --set schema.registry.listeners=http://127.0.0.1:0").Replace(text)
	var workflow struct {
		Jobs map[string]struct {
			Steps []struct{ Name, Run string }
		}
	}
	if err := yaml.Unmarshal([]byte(manual.Blocks(text, "yaml")[0]), &workflow); err != nil {
		t.Fatal(err)
	}
	workspace, temp := t.TempDir(), t.TempDir()
	pathFile, pidFile := filepath.Join(temp, "path"), filepath.Join(temp, "pids")
	env := slices.Concat(compat.InsteadOfReadme(compat.Publish(t, root)), []string{
		"RUNNER_TEMP=" + temp, "GITHUB_PATH=" + pathFile, "no_proxy=127.0.0.1", "WEIR_BOOTSTRAP_SERVERS=" + broker,
		"KAFKA_LISTENERS=PLAINTEXT://" + broker, "WEIR_HTTP_LISTENERS=" + console,
	})
	t.Cleanup(func() { killJobs(t, pidFile) })
	outputs := map[string]string{}
	for _, step := range workflow.Jobs["test"].Steps {
		path := append(readLines(t, pathFile), os.Getenv("PATH"))
		script := "trap 'jobs -p >> \"$RUNNER_TEMP/pids\"' EXIT\n" + step.Run
		outputs[step.Name] = run(t, workspace, append(env, "PATH="+strings.Join(path, ":")), "bash", "-ec", script)
	}
	if want := manual.Blocks(text, "text")[0]; !strings.Contains(outputs["Test"], want) {
		t.Errorf("the step Test printed %q, want %q", outputs["Test"], want)
	}
	if got := outputs["Show the broker's log"]; !strings.Contains(got, "the schema registry is listening") {
		t.Errorf("the last step printed %q, want the log of a broker with a registry", got)
	}
}

// readLines returns the lines of a file that the steps may not have written yet.
func readLines(t *testing.T, file string) []string {
	text, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	return strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
}

// killJobs ends the processes that the steps have left in the background, as a runner does.
func killJobs(t *testing.T, pidFile string) {
	for _, line := range readLines(t, pidFile) {
		pid, err := strconv.Atoi(line)
		if err == nil {
			err = syscall.Kill(pid, syscall.SIGKILL)
		}
		if err != nil {
			t.Errorf("cannot end the background process %s: %v", line, err)
		}
	}
}
