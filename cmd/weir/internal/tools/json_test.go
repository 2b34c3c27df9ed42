package tools

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The error for a JSON file with a wrong type names the field, and no type of Go.
func TestMistypedJSON(t *testing.T) {
	plan := filepath.Join(t.TempDir(), "plan.json")
	for text, want := range map[string]string{
		`{"version":"1","partitions":[]}`:                                          "The field `version` has a value of the wrong type: string",
		`{"partitions":[{"topic":"t","partition":1.5,"offset":1,"replicas":[1]}]}`: "The field `partitions.0.partition` has a value of the wrong type: number",
		`[]`: "The JSON text must be an object, and is of the type array",
	} {
		if err := os.WriteFile(plan, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		_, _, deletion := parseOffsets([]byte(text))
		_, move := readMoves(plan)
		for _, err := range []error{deletion, move} {
			if err == nil || !strings.EqualFold(err.Error(), want) {
				t.Errorf("%s: got the error %v, want %s", text, err, want)
			}
		}
	}
}
