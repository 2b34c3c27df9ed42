package lint

import (
	"maps"
	"os/exec"
	"regexp"
	"slices"
	"testing"
)

// recompiling are the packages whose tests need both a running broker and private state.
var recompiling = []string{"weir/broker", "weir/broker/internal/remote/branch", "weir/broker/internal/node"}

// Internal tests change their package. If an external test in the same directory imports one of that
// package's importers, Go compiles all packages in between again.
func TestTestsRecompileNoImporters(t *testing.T) {
	out, err := exec.Command("go", "list", "-C", "../../..", "-e", "-test", "-deps", "./...").CombinedOutput()
	if err != nil {
		t.Fatalf("go list: %v\n%s", err, out)
	}
	recompiled := map[string][]string{}
	for _, m := range regexp.MustCompile(`(\S+) \[(\S+)\.test\]`).FindAllStringSubmatch(string(out), -1) {
		if p, tested := m[1], m[2]; p != tested && p != tested+"_test" {
			recompiled[tested] = append(recompiled[tested], p)
		}
	}
	for _, p := range recompiling {
		if recompiled[p] == nil {
			t.Errorf("the tests of %s recompile nothing: remove it from the list", p)
		}
		delete(recompiled, p)
	}
	for _, p := range slices.Sorted(maps.Keys(recompiled)) {
		t.Errorf("the external tests of %s make Go compile %s again: move them to %[1]s/internal/tests", p, recompiled[p])
	}
}
