package install

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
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
	text := manual.Section(t, manual.Read(t, root, "stack/ci.md"), "GitHub Actions")
	var workflow struct {
		Jobs map[string]struct {
			Steps []struct{ Name, Run string }
		}
	}
	if err := yaml.Unmarshal([]byte(manual.Blocks(text, "yaml")[0]), &workflow); err != nil {
		t.Fatal(err)
	}
	workspace, temp := t.TempDir(), t.TempDir()
	pathFile := filepath.Join(temp, "path")
	env := slices.Concat(compat.InsteadOfReadme(compat.Publish(t, root)), []string{
		"RUNNER_TEMP=" + temp, "GITHUB_PATH=" + pathFile, "no_proxy=127.0.0.1",
	})
	outputs := map[string]string{}
	for _, step := range workflow.Jobs["test"].Steps {
		path := append(readLines(t, pathFile), os.Getenv("PATH"))
		outputs[step.Name] = run(t, workspace, append(env, "PATH="+strings.Join(path, ":")), "bash", "-ec", step.Run)
	}
	if want := manual.Blocks(text, "text")[0]; !strings.Contains(outputs["Test"], want) {
		t.Errorf("the step Test printed %q, want %q", outputs["Test"], want)
	}
}

// The scripts of the recipe's pipeline work if each job has its own directory, and the second gets only the
// artifacts of the first, as on GitLab's runners.
func TestGitLabRecipe(t *testing.T) {
	root, err := compat.Root()
	if err != nil {
		t.Fatal(err)
	}
	text := manual.Section(t, manual.Read(t, root, "stack/ci.md"), "GitLab CI")
	var jobs map[string]struct {
		Script    []string
		Artifacts struct{ Paths []string }
	}
	if err := yaml.Unmarshal([]byte(manual.Blocks(text, "yaml")[0]), &jobs); err != nil {
		t.Fatal(err)
	}
	env := append(compat.InsteadOfReadme(compat.Publish(t, root)), "no_proxy=127.0.0.1")
	runJob := func(name, dir string) string {
		return run(t, dir, append(env, "CI_PROJECT_DIR="+dir), "bash", "-ec", strings.Join(jobs[name].Script, "\n"))
	}
	buildDir, testDir := t.TempDir(), t.TempDir()
	runJob("weir", buildDir)
	for _, artifact := range jobs["weir"].Artifacts.Paths {
		target := filepath.Join(testDir, artifact)
		if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(filepath.Join(buildDir, artifact), target); err != nil {
			t.Fatal(err)
		}
	}
	if got := runJob("test", testDir); !strings.Contains(got, "tea\n") {
		t.Errorf("the job test printed %q, want the record tea", got)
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
