package container

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"weir/config"
)

// expendable lists the data directories that end with the container: its own files, a tmpfs or an anonymous volume.
// It also lists all anonymous volumes, in which the broker looks for a directory that it has stopped using.
// It warns of directories without any volume.
func expendable(mounts string, sources []config.Source) config.Source {
	if mounts == "" {
		return config.Source{}
	}
	var paths, withoutVolume []string
	for dir := range strings.SplitSeq(cmp.Or(value(sources, "log.dirs"), value(sources, "log.dir"))+","+value(sources, "metadata.log.dir"), ",") {
		if dir = strings.TrimSpace(dir); dir == "" {
			continue
		}
		if actual, err := resolveLinks(dir); err == nil { // any error: storage that is not identified is lasting
			m, dir := mountOf(mounts, actual), filepath.Clean(dir)
			if m.isPrivate() || m.isAnonymous() {
				paths = append(paths, dir)
			}
			if m.target == "/" && !slices.Contains(withoutVolume, dir) {
				withoutVolume = append(withoutVolume, dir)
			}
		}
	}
	var warning config.Warning
	if len(withoutVolume) > 0 {
		warning.Text = fmt.Sprintf("the data in %s is stored in the container's own files, and is lost when the container is "+
			"recreated, for example after a change of its image or variables: mount a volume there, which the container's user "+
			"must be able to write. For the records of an earlier image's anonymous volume, see docs/operate/image.md", strings.Join(withoutVolume, " and "))
	}
	if kubernetes {
		return config.Source{}.WithWarning(warning)
	}
	for line := range strings.Lines(mounts) {
		if m, ok := parseMount(line); ok && mountOf(mounts, m.target).isAnonymous() && !slices.Contains(paths, m.target) {
			paths = append(paths, m.target)
		}
	}
	return config.FromMap(Origin, map[string]string{"internal.expendable.dirs": strings.Join(paths, ",")}).WithWarning(warning)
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
