package windows

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	compat "weir/compat-tests"
)

// wine runs Windows programs.
type wine struct {
	dir     string    // the programs, and what Wine calls drive C
	overlay string    // for go build
	shell   *exec.Cmd // keeps the pipes of keepServer open
}

var (
	prepared = sync.OnceValues(prepareWine)
	made     *wine // what prepared has made, or nil
)

// removeWine ends all Windows programs, and removes their files.
func removeWine() {
	if made != nil {
		_ = made.command("wineboot", "--kill").Run()
		os.RemoveAll(made.dir)
	}
}

// newWine returns Wine with the library that Go programs need. Without Wine or a compiler for
// Windows, it skips the test.
func newWine(t *testing.T) *wine {
	t.Helper()
	for _, program := range []string{"x86_64-w64-mingw32-gcc", loader} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(program + " is missing: install the Debian packages wine64 and gcc-mingw-w64-x86-64")
		}
	}
	w, err := prepared()
	if err != nil {
		t.Fatal(err)
	}
	return w
}

const loader = "/usr/lib/wine/wine64" // Debian's wrapper wants programs of 32 bits, too

func prepareWine() (*wine, error) {
	dir, err := os.MkdirTemp("", "weir-wine-")
	if err != nil {
		return nil, err
	}
	w := &wine{dir: dir, overlay: filepath.Join(dir, "overlay.json")}
	made = w
	if err := w.writeOverlay(); err != nil {
		return nil, err
	}
	library := filepath.Join(dir, "bcryptprimitives.dll")
	if err := runCommand(exec.Command("x86_64-w64-mingw32-gcc", "-shared", "-o", library, "testdata/prng.c", "-ladvapi32")); err != nil {
		return nil, err
	}
	if err := runCommand(w.command("wineboot", "--init")); err != nil {
		return nil, err
	}
	if err := os.Rename(library, filepath.Join(dir, "prefix/drive_c/windows/system32/bcryptprimitives.dll")); err != nil {
		return nil, err
	}
	return w, w.keepServer()
}

// keepServer starts a shell that waits for input until the tests end. Wine's server shuts down with its
// last program, and resets the connection of a program that starts meanwhile, such as a restarted broker.
func (w *wine) keepServer() error {
	w.shell = w.command("cmd")
	if _, err := w.shell.StdinPipe(); err != nil {
		return err
	}
	prompt, err := w.shell.StdoutPipe()
	if err != nil {
		return err
	}
	if err := w.shell.Start(); err != nil {
		return err
	}
	if _, err := prompt.Read(make([]byte, 1)); err != nil {
		return fmt.Errorf("wait for the prompt of Wine's shell: %w", err)
	}
	return nil
}

// writeOverlay makes Go remove files in the old way: Wine 8 does not know the new one.
func (w *wine) writeOverlay() error {
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return err
	}
	source := filepath.Join(strings.TrimSpace(string(root)), "src/internal/syscall/windows/at_windows.go")
	text, err := os.ReadFile(source)
	if err != nil {
		return err
	}
	changed := strings.Replace(string(text), "var TestDeleteatFallback bool", "var TestDeleteatFallback = true", 1)
	if changed == string(text) {
		return fmt.Errorf("%s has no TestDeleteatFallback", source)
	}
	copied := filepath.Join(w.dir, "at_windows.go")
	if err := os.WriteFile(copied, []byte(changed), 0o600); err != nil {
		return err
	}
	overlay, err := json.Marshal(map[string]map[string]string{"Replace": {source: copied}})
	if err != nil {
		return err
	}
	return os.WriteFile(w.overlay, overlay, 0o600)
}

// command returns the call of a Windows program.
func (w *wine) command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(loader, append([]string{program}, args...)...)
	cmd.Env = append(os.Environ(), w.environment()...)
	return cmd
}

func (w *wine) environment() []string {
	return []string{"WINEPREFIX=" + filepath.Join(w.dir, "prefix"), "WINEDEBUG=-all"}
}

// build compiles a package of the repository for Windows. verb is build or test.
func (w *wine) build(t *testing.T, name, verb, path string, flags ...string) string {
	t.Helper()
	root, err := compat.Root()
	if err != nil {
		t.Fatal(err)
	}
	out := filepath.Join(w.dir, name)
	args := append([]string{verb, "-trimpath", "-overlay", w.overlay, "-o", out}, flags...)
	cmd := exec.Command("go", append(args, path)...)
	cmd.Dir = root
	cmd.Env = append(os.Environ(), "GOOS=windows", "GOARCH=amd64", "CGO_ENABLED=0")
	if err := runCommand(cmd); err != nil {
		t.Fatal(err)
	}
	return out
}

// buildProgram compiles weir, and returns a script that runs it like a program of Linux.
func (w *wine) buildProgram(t *testing.T) string {
	t.Helper()
	program := w.build(t, "weir.exe", "build", "./cmd/weir")
	script := filepath.Join(w.dir, "weir")
	text := "#!/bin/sh\nexec env " + strings.Join(w.environment(), " ") + " " + loader + " " + program + " \"$@\"\n"
	if err := os.WriteFile(script, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	return script
}

// runCommand runs a command. The error has its output.
func runCommand(cmd *exec.Cmd) error {
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w\n%s", cmd.Args, err, out)
	}
	return nil
}
