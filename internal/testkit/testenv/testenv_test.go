package testenv

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestClear(t *testing.T) {
	stays := map[string]bool{
		"KAFKA_HOME": false, "WEIR_FIXTURES": false, "CLUSTER_ID": false, "CLUSTER_IDEA": true,
	}
	for name := range stays {
		t.Setenv(name, "x")
	}
	Clear()
	for name, want := range stays {
		if _, got := os.LookupEnv(name); got != want {
			t.Errorf("%s is set: %v, want %v", name, got, want)
		}
	}
}

func TestFields(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a b")
	t.Setenv("TMPDIR", dir)
	t.Setenv("TMP", dir) // on Windows
	want := []string{"--file", dir + "/x", "dirs=" + dir + "/y," + dir + "/z"}
	if got := Fields(strings.Join(want, "  ")); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
