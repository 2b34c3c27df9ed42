package compat

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// readmeAddress is the repository in the manual's commands.
const readmeAddress = "git.example.com/you/weir"

// ReleasedCommits are the commits whose data and clusters later versions must continue, oldest first.
var ReleasedCommits = []string{"0961f29", "332d49b", "42c609d", "a1cfec2", "f1b4504", "0ec3bf5", "cb38d5a", "994f6ac"}

// ExtractCommit writes the files of a commit into dir: those that match git's pathspecs, or else all.
func ExtractCommit(t testing.TB, commit, dir string, pathspecs ...string) {
	t.Helper()
	archive := filepath.Join(t.TempDir(), "source.tar")
	runInRoot(t, append([]string{"git", "archive", "--output", archive, commit}, pathspecs...)...)
	runInRoot(t, "tar", "-x", "-f", archive, "-C", dir)
}

// BuildCommit returns the binary of a commit. It stays in bin for later runs.
func BuildCommit(t testing.TB, commit string) string {
	t.Helper()
	root, err := Root()
	if err != nil {
		t.Fatal(err)
	}
	binary := filepath.Join(root, "bin", "weir-"+commit)
	if _, err := os.Stat(binary); err != nil {
		tree := t.TempDir()
		ExtractCommit(t, commit, tree)
		runInRoot(t, "go", "build", "-C", tree, "-trimpath", "-buildvcs=false", "-o", binary, "./cmd/weir")
	}
	return binary
}

func runInRoot(t testing.TB, args ...string) {
	t.Helper()
	root, err := Root()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir, cmd.Env = root, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}

// Publish commits the working tree to a new repository, and returns the repository's directory.
func Publish(t testing.TB, root string) string {
	t.Helper()
	repository := filepath.Join(t.TempDir(), "weir")
	for _, args := range [][]string{
		{"init", "-q", "-b", "main"},
		{"add", "-A"},
		{"commit", "-q", "-m", "the working tree"},
	} {
		cmd := exec.Command("git", args...)
		cmd.Dir = root
		cmd.Env = append(os.Environ(), "GIT_DIR="+repository, "GIT_WORK_TREE="+root,
			"GIT_AUTHOR_NAME=test", "GIT_AUTHOR_EMAIL=test@example.com", "GIT_COMMITTER_NAME=test",
			"GIT_COMMITTER_EMAIL=test@example.com")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("git %s: %v\n%s", args[0], err, out)
		}
	}
	return repository
}

// InsteadOfReadme returns the environment in which git reads a local repository instead of the
// address in the manual's commands, so that a test needs no network for it.
func InsteadOfReadme(repository string) []string {
	instead := "url.file://" + filepath.ToSlash(repository) + ".insteadOf"
	return []string{
		// The go command may omit the suffix .git.
		"GIT_CONFIG_COUNT=2", "GIT_CONFIG_KEY_0=" + instead,
		"GIT_CONFIG_VALUE_0=https://" + readmeAddress,
		"GIT_CONFIG_KEY_1=" + instead, "GIT_CONFIG_VALUE_1=https://" + readmeAddress + ".git",
		"GIT_ALLOW_PROTOCOL=file:https",
	}
}
