//go:build linux

package main

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestCoverageMatchesTheSoak(t *testing.T) {
	const root = "../../.."
	list, err := output(root, ".ci/soak", "list")
	must(t, err)
	covering := []string{"race", "stress", "cross-vet", "smoke"} // these concern every change alike
	for _, row := range coverage {
		covering = append(covering, strings.Fields(row.suites)...)
		for _, start := range strings.Fields(row.paths) {
			if found, err := filepath.Glob(filepath.Join(root, start) + "*"); err != nil || len(found) == 0 {
				t.Errorf("no file begins with %s: %v", start, err)
			}
		}
	}
	got, want := slices.Compact(slices.Sorted(slices.Values(covering))), slices.Sorted(strings.FieldsSeq(list))
	if !slices.Equal(got, want) {
		t.Errorf("the table has the suites\n%v, but the soak has\n%v", got, want)
	}
}

func TestTouchedSuites(t *testing.T) {
	for file, want := range map[string]string{
		"services/console/pages/topic.html": "console httpload promises race-short",
		"proxy/switch.go":                   "clients proxied switching",
		"proxy/switch_test.go":              "",
		"docs/contributing/testing.md":      "",
	} {
		c := changes{files: map[string]bool{file: true}}
		if got := strings.Join(c.touchedSuites(), " "); got != want {
			t.Errorf("%s touches %q, want %q", file, got, want)
		}
	}
}
