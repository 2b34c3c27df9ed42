package direntrytest

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"weir/internal/sys/direntry"
)

// Check checks the data directories at or below root. Their brokers must have stopped.
func Check(t testing.TB, root string) {
	t.Helper()
	entries, _ := os.ReadDir(root) // any error: tests remove directories, and make them unreadable
	isData := slices.ContainsFunc(entries, direntry.HasOwnData)
	for _, e := range entries {
		switch {
		case isData:
			Entry(t, root, e)
		case e.IsDir():
			Check(t, filepath.Join(root, e.Name()))
		}
	}
}

// planted are the names under which tests put their own files into a data directory.
var planted = []string{"filler", ".gitkeep", ".Trash-1000"}

// Entry checks one entry of a data directory.
func Entry(t testing.TB, dir string, e fs.DirEntry) {
	t.Helper()
	if direntry.KindOf(e) == direntry.Foreign && !slices.Contains(planted, e.Name()) {
		t.Errorf("%s has the unknown entry %s: add it to direntry.KindOf, and decide whether it belongs to the cluster", dir, e.Name())
	}
}
