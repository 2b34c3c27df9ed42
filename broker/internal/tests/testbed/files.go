package testbed

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// CopyTree copies the data of a broker. A running broker can replace a file in the meantime, and
// then CopyTree begins again.
func CopyTree(t *testing.T, from, to string) {
	t.Helper()
	var err error
	for range 100 {
		if err = os.CopyFS(to, os.DirFS(from)); err == nil {
			return
		}
		if !errors.Is(err, fs.ErrNotExist) {
			break
		}
		if err := os.RemoveAll(to); err != nil {
			t.Fatal(err)
		}
	}
	t.Fatal(err)
}

// LogsNamed returns the paths in a directory that match a pattern.
func LogsNamed(t *testing.T, dir, pattern string) (paths []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if ok, _ := filepath.Match(pattern, e.Name()); ok {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths
}
