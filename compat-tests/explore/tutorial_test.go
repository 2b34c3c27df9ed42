package explore

import (
	"testing"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/manual"
)

// TestTutorial follows the tutorial's section about --explore.
func TestTutorial(t *testing.T) {
	root, err := compat.Root()
	if err != nil {
		t.Fatal(err)
	}
	binary, err := compat.Binary()
	if err != nil {
		t.Fatal(err)
	}
	section := manual.Section(t, manual.Read(t, root, "start/tutorial.md"), "Find a record that a service can lose")
	manual.StartShell(t, binary).Follow(manual.Steps(t, section)...)
}
