package directory

import (
	"errors"
	"io/fs"
	"path/filepath"

	"weir/internal/sys/direntry"
	"weir/wal/vfs"
)

// oursFolder has Weir's data. It is one level below direntry.BesideKafkaName, because old versions of
// Kafka create and remove files in that directory.
const oursFolder = "weir"

// IsOurs reports whether an entry in log.dirs has the name of a directory for Weir's data.
func IsOurs(name string) bool { return direntry.IsBesideKafka(name) }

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
	next := direntry.FirstBesideKafka
	for i, path := range paths {
		for places[i] == "" {
			if name := direntry.BesideKafkaName(next); !used[name] {
				places[i] = filepath.Join(path, name, oursFolder)
			}
			next++
		}
	}
	return places
}
