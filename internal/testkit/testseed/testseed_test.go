package testseed

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestRange(t *testing.T) {
	for value, want := range map[string][]uint64{"": {1, 2, 99}, "0": {0, 1, 99}, "42": {42, 43, 99}} {
		t.Run(value, func(t *testing.T) {
			t.Setenv(Variable, value)
			if got := slices.Collect(Range(t, 2, 99)); !slices.Equal(got, want) {
				t.Errorf("seeds %v, want %v", got, want)
			}
		})
	}
}

func TestRandomSeedIsSharedOnlyWithinATest(t *testing.T) {
	t.Setenv(Variable, "random")
	seen := map[uint64]bool{}
	for range 3 {
		t.Run("test", func(t *testing.T) {
			seed := Get(t)
			seen[seed] = true
			t.Run("subtest", func(t *testing.T) {
				if got := Get(t); got != seed {
					t.Errorf("seed %d, want the parent's %d", got, seed)
				}
			})
		})
	}
	if len(seen) == 1 {
		t.Errorf("all tests have the same seed: %v", seen)
	}
}

const envFailure = "WEIR_TESTSEED_FAILURE"

// TestFailure runs itself in child processes, in which it fails.
func TestFailure(t *testing.T) {
	if failure := os.Getenv(envFailure); failure != "" {
		t.Run("it's (a)", func(t *testing.T) {
			seed := Get(t)
			if failure == "crash" {
				os.Exit(1)
			}
			t.Errorf("failed with %d", seed)
		})
		return
	}
	fail := func(failure, seed string) string {
		cmd := exec.Command(os.Args[0], "-test.run=^TestFailure$", "-test.short", "-test.timeout=5m")
		cmd.Env = []string{envFailure + "=" + failure, Variable + "=" + seed}
		out, err := cmd.CombinedOutput()
		if err == nil {
			t.Fatalf("the child passed:\n%s", out)
		}
		return strings.ReplaceAll(string(out), " -race", "")
	}
	const rest = ` go test -C internal/testkit/testseed -count=1 -short -timeout 5m0s -run '^TestFailure$/^it'\''s_\(a\)$'`

	out := fail("error", "random")
	seed := regexp.MustCompile(`failed with (\d+)`).FindStringSubmatch(out)
	if seed == nil || !strings.Contains(out, "to repeat: WEIR_SEED="+seed[1]+" "+envFailure+"='error'"+rest) {
		t.Errorf("a failure does not print its command:\n%s", out)
	}
	if out := fail("crash", "random"); !strings.Contains(out, rest) {
		t.Errorf("a crash does not print its command:\n%s", out)
	}
	if out := fail("error", "-1"); !strings.Contains(out, `WEIR_SEED="-1" is not a seed`) {
		t.Errorf("an invalid seed is not rejected:\n%s", out)
	}
}
