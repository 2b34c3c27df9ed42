package directory

import (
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

// isOurs reports whether a folder in log.dirs contains Weir's data.
func isOurs(fsys vfs.FS, path, name string) bool {
	digits, ok := strings.CutPrefix(name, oursPrefix)
	if n, err := strconv.Atoi(digits); !ok || err != nil || n < firstOurs {
		return false
	}
	_, err := fsys.Stat(filepath.Join(path, name, oursFolder))
	return err == nil
}

// FindOurs returns the directory below path that contains Weir's data, or "".
func FindOurs(fsys vfs.FS, path string) string {
	entries, _ := fsys.ReadDir(path) // a directory that does not exist has no data
	for _, e := range entries {
		if isOurs(fsys, path, e.Name()) {
			return filepath.Join(path, e.Name(), oursFolder)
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
