package compat

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"weir/compat-tests/internal/manual"
)

// The manual's tests with brokertest pass in a new module, after each of the two ways to add Weir to it.
func TestReadmeLibrary(t *testing.T) {
	long(t)
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("git is not installed")
	}
	root, err := Root()
	if err != nil {
		t.Fatal(err)
	}
	text := manual.Read(t, root, "reference/brokertest.md") + manual.Read(t, root, "stack/go.md")
	programs, ways := fenced(text, "go", `"weir/broker/brokertest"`), fenced(text, "sh", "-replace=weir=")
	if len(programs) != 2 || len(ways) != 2 {
		t.Fatalf("the pages have %d programs and %d ways to add the library, want 2 and 2", len(programs), len(ways))
	}
	r := &reader{t: t, env: readerEnv(t, Publish(t, root))}
	version := strings.TrimSpace(r.run(".", "go", "list", "-m", "-f", "{{.Version}}", "github.com/twmb/franz-go"))
	for _, way := range ways {
		dir := t.TempDir()
		r.run(dir, "go", "mod", "init", "example.com/orders")
		for i, name := range []string{"orders_test.go", "expiry_test.go"} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(programs[i]), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		// The latest version of the client may not be in the module cache.
		way = strings.ReplaceAll(way, "franz-go/pkg/kgo", "franz-go/pkg/kgo@"+version)
		if out := r.run(dir, "sh", "-exc", way); !strings.Contains(out, "ok  \texample.com/orders") {
			t.Errorf("the page's test did not pass:\n%s", out)
		}
	}
}

// fenced returns the Markdown code blocks in the given language that contain part.
func fenced(text, language, part string) []string {
	return slices.DeleteFunc(manual.Blocks(text, language), func(block string) bool { return !strings.Contains(block, part) })
}

// moduleCache returns a temporary module cache with links to the modules of another cache, so that
// the test's module does not stay in the cache of this machine. Copying all modules would take
// minutes on a slow disk.
func moduleCache(t *testing.T, shared string) string {
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, "cache/download"), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, folder := range []string{".", "cache/download"} {
		entries, err := os.ReadDir(filepath.Join(shared, folder))
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			if e.IsDir() && e.Name() != "cache" && e.Name() != "git.example.com" {
				if err := os.Symlink(filepath.Join(shared, folder, e.Name()), filepath.Join(dir, folder, e.Name())); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	return dir
}

// readerEnv returns the environment for the page's commands.
func readerEnv(t *testing.T, repository string) []string {
	get := func(name string) string {
		out, err := exec.Command("go", "env", name).Output()
		if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(string(out))
	}
	return append(append(os.Environ(), InsteadOfReadme(repository)...),
		"GOPROXY=file://"+filepath.ToSlash(get("GOMODCACHE"))+"/cache/download,"+get("GOPROXY"),
		"GOMODCACHE="+moduleCache(t, get("GOMODCACHE")), "GOSUMDB=off", "GOPRIVATE=git.example.com", "GOWORK=off",
		// Build like make build, to use the same build cache.
		"GOFLAGS="+os.Getenv("GOFLAGS")+" -modcacherw -trimpath -vet=off", "CGO_ENABLED=0",
	)
}

// reader runs commands. If a command fails, the test fails with its output.
type reader struct {
	t   *testing.T
	env []string
}

func (r *reader) run(dir, name string, args ...string) string {
	r.t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Env = dir, r.env
	out, err := cmd.CombinedOutput()
	if err != nil {
		r.t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return string(out)
}
