package windows

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	compat "weir/compat-tests"
)

// A branch starts, and has the records of its source.
func TestBranch(t *testing.T) {
	w := newWine(t)
	program := w.buildProgram(t)
	t.Setenv("WEIR_BIN", program)
	b := compat.Start(t)
	produce := exec.Command(program, "produce", "aux.events", "-b", b.Addr)
	produce.Stdin = strings.NewReader("tea\r\n")
	if err := runCommand(produce); err != nil {
		t.Fatal(err)
	}
	address := startEphemeral(t, exec.Command(program, "branch", b.Addr, "--ephemeral"))
	got, err := exec.Command(program, "consume", "aux.events", "--last", "1", "-b", address).Output()
	if err != nil || string(got) != "tea\n" {
		t.Errorf("the branch has the records %q (%v)", got, err)
	}
}

// startEphemeral starts a broker that ends with the test, and returns its address.
func startEphemeral(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	cmd.Stderr = t.Output()
	input, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	output, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		input.Close()
		if err := cmd.Wait(); err != nil {
			t.Errorf("%v, after its input was closed: %v", cmd.Args, err)
		}
	})
	var addresses struct {
		Bootstrap string `json:"bootstrap_servers"`
	}
	if err := json.NewDecoder(output).Decode(&addresses); err != nil {
		t.Fatalf("%v printed no addresses: %v", cmd.Args, err)
	}
	return addresses.Bootstrap
}

// The commands of the README's quick start work in cmd, with the line ends of Windows.
func TestQuickStart(t *testing.T) {
	w := newWine(t)
	t.Setenv("WEIR_BIN", w.buildProgram(t))
	b := compat.Start(t)
	root, err := compat.Root()
	if err != nil {
		t.Fatal(err)
	}
	readme, err := os.ReadFile(filepath.Join(root, "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	script := "cd /d C:\\weir\r\n"
	for _, call := range regexp.MustCompile(`(?m)^    bin/weir (\w+)(.*)$`).FindAllStringSubmatch(string(readme), -1) {
		script += fmt.Sprintf("weir %s -b %s%s\r\n", call[1], b.Addr, call[2])
	}
	var lines strings.Builder
	for n := range 100_000 {
		fmt.Fprintln(&lines, n+1)
	}
	dir := filepath.Dir(w.onDrive(t, "lines.txt", strings.ReplaceAll(lines.String(), "\n", "\r\n")))
	w.onDrive(t, "start.bat", script)
	out, err := w.command("cmd", "/c", `C:\weir\start.bat`).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	back, err := os.ReadFile(filepath.Join(dir, "back.txt"))
	if err != nil || string(back) != lines.String() {
		t.Errorf("back.txt has %d bytes, want the %d that were written (%v)\n%s", len(back), lines.Len(), err, out)
	}
}
