package directory

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"

	"weir/wal/vfs"
)

// Kafka does not start if log.dirs has a folder whose name is no partition. It ignores partitions
// of __cluster_metadata other than the first. Weir's data lies one folder deeper, because old
// versions of Kafka create and remove files in such a folder.
const (
	oursPrefix = "__cluster_metadata-"
	firstOurs  = 9
	oursFolder = "weir"
)

// IsOurs reports whether an entry in log.dirs has the name of a directory for Weir's data.
func IsOurs(name string) bool {
	digits, ok := strings.CutPrefix(name, oursPrefix)
	n, err := strconv.Atoi(digits)
	return ok && err == nil && n >= firstOurs
}

// FindOurs returns the directory below path that contains Weir's data, or "".
func FindOurs(fsys vfs.FS, path string) string {
	entries, _ := fsys.ReadDir(path) // any error: callers read the directory too, and report it
	for _, e := range entries {
		if !IsOurs(e.Name()) {
			continue
		}
		ours := filepath.Join(path, e.Name(), oursFolder)
		if _, err := fsys.Stat(ours); !errors.Is(err, fs.ErrNotExist) { // opening it reports other errors
			return ours
		}
	}
	return ""
}

// PlaceOurs returns for each directory in log.dirs the directory below it for Weir's data. Each
// gets a number of its own: Kafka does not start if two directories have the same partition.
func PlaceOurs(fsys vfs.FS, paths []string) []string {
	places := make([]string, len(paths))
	used := map[string]bool{}
	for i, path := range paths {
		places[i] = FindOurs(fsys, path)
		used[filepath.Base(filepath.Dir(places[i]))] = true
	}
	next := firstOurs
	for i, path := range paths {
		for places[i] == "" {
			if name := oursPrefix + strconv.Itoa(next); !used[name] {
				places[i] = filepath.Join(path, name, oursFolder)
			}
			next++
		}
	}
	return places
}
