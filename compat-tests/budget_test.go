package compat

import (
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"testing"
)

// The limits of the program. People download it for each test run, and every start pays for what
// happens before main. If you raise a limit, say why in docs/contributing/decisions/0001-libraries.md.
const (
	maxBinary         = 100_000_000 // bytes on disk
	maxInitialization = 3_300_000   // bytes that all packages allocate before main runs
)

func TestBudget(t *testing.T) {
	t.Parallel()
	path, err := Binary()
	if err != nil {
		t.Fatal(err)
	}
	program, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("the binary has %d bytes", program.Size())
	if program.Size() > maxBinary {
		t.Errorf("the binary exceeds its limit of %d bytes. Was it built by make build?", maxBinary)
	}
	version := exec.Command(path, "version")
	version.Env = append(os.Environ(), "GODEBUG=inittrace=1")
	trace, err := version.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, trace)
	}
	// init weir/protocol @16 ms, 0.055 ms clock, 12488 bytes, 15 allocs
	lines := regexp.MustCompile(`(?m)^init \S+ @.* (\d+) bytes`).FindAllSubmatch(trace, -1)
	if len(lines) < 50 {
		t.Fatalf("only %d packages are in the trace:\n%s", len(lines), trace)
	}
	total := 0
	for _, line := range lines {
		n, err := strconv.Atoi(string(line[1]))
		if err != nil {
			t.Fatal(err)
		}
		total += n
	}
	if total > maxInitialization {
		t.Errorf("packages allocate %d bytes before main runs, and their limit is %d", total, maxInitialization)
	}
}
