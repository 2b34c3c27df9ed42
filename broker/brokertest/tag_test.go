package brokertest

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

func runGo(t *testing.T, args ...string) string {
	t.Helper()
	cmd := exec.Command("go", args...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0") // shares the build cache of make build
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("go %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// Only the tag weir_lean leaves out libraries.
func TestBuildTag(t *testing.T) {
	all := runGo(t, "list", "-deps", ".")
	lean := runGo(t, "list", "-deps", "-tags", "weir_lean", ".")
	for _, library := range []string{"github.com/aws/", "github.com/oiweiwei/", "github.com/jcmturner/"} {
		if !strings.Contains(all, library) {
			t.Errorf("the default build does not import %s", library)
		}
		if strings.Contains(lean, library) {
			t.Errorf("the build with weir_lean imports %s", library)
		}
	}
	if testing.Short() { // only the packages that differ, and those that use them
		runGo(t, "build", "-tags", "weir_lean", "weir/broker/internal/remote/tier/s3", "weir/broker/internal/request/login")
		return
	}
	out := runGo(t, "test", "-vet=off", "-v", "-tags", "weir_lean", "-run", "^TestLeanBroker$", ".")
	if !strings.Contains(out, "--- PASS: TestLeanBroker") {
		t.Errorf("the test did not run:\n%s", out)
	}
}
