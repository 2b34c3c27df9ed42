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
	text := manual.Section(t, manual.Read(t, root, "test/recipes.md"), "Run Weir in GitHub Actions")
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

// readLines returns the lines of a file that the steps may not have written yet.
func readLines(t *testing.T, file string) []string {
	text, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	return strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
}
