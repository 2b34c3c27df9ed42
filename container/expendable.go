package container

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"weir/config"
)

// expendable lists the data directories that end with the container: its own files, a tmpfs or an anonymous volume.
// It also lists all anonymous volumes, in which the broker looks for a directory that it has stopped using.
func expendable(mounts string, sources []config.Source) config.Source {
	if kubernetes || mounts == "" {
		return config.Source{}
	}
	var paths []string
	for dir := range strings.SplitSeq(cmp.Or(value(sources, "log.dirs"), value(sources, "log.dir"))+","+value(sources, "metadata.log.dir"), ",") {
		if dir = strings.TrimSpace(dir); dir == "" {
			continue
		}
		if actual, err := resolveLinks(dir); err == nil { // any error: storage that is not identified is lasting
			if m := mountOf(mounts, actual); m.isPrivate() || m.isAnonymous() {
				paths = append(paths, filepath.Clean(dir))
			}
		}
	}
	for line := range strings.Lines(mounts) {
		if f := strings.Fields(line); len(f) > 4 && mountOf(mounts, f[4]).isAnonymous() && !slices.Contains(paths, f[4]) {
			paths = append(paths, f[4])
		}
	}
	return config.FromMap(Origin, map[string]string{"internal.expendable.dirs": strings.Join(paths, ",")})
}

// resolveLinks returns the absolute path without links of a directory, or else of its nearest existing parent.
func resolveLinks(dir string) (string, error) {
	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) && filepath.Dir(dir) != dir {
		return resolveLinks(filepath.Dir(dir))
	}
	wd, err := os.Getwd()
	if err != nil {
		return "", err
	}
	if !filepath.IsAbs(dir) {
		dir = wd + "/" + dir // Join would remove a ".." before the links are followed
	}
	return filepath.EvalSymlinks(dir)
}
