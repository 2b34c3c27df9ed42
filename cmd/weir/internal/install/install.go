package install

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"weir/cmd/weir/internal/tools"
)

// Commands installs Kafka's commands in the directory target, and says so on out. With isHome, it lays out target like
// Kafka's distribution.
func Commands(target string, isHome bool, out io.Writer) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	install, what, bin := installLinks, "links", "bin"
	if runtime.GOOS == "windows" {
		install, what, bin = installBatches, "scripts", `bin\windows`
	}
	dir := target
	if isHome {
		dir = filepath.Join(dir, bin)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	n, err := install(program, dir)
	if err != nil {
		return err
	}
	if _, err = fmt.Fprintf(out, "%d %s to %s in %s\n", n, what, program, dir); err != nil || !isHome {
		return err
	}
	return installConfigs(filepath.Join(target, "config"), out)
}

// mayBeOwn reports whether a user's script may stay in place of a command. One for kafka-run-class can
// run classes that Weir lacks, and no other command calls it.
func mayBeOwn(c tools.Command) bool { return c.Name == tools.RunClass }

// installLinks links all commands to a program. It returns the number of links.
func installLinks(program, dir string) (int, error) {
	var names []string
	for _, c := range tools.All {
		for _, name := range []string{c.Name, c.Name + ".sh"} {
			switch info, err := os.Lstat(filepath.Join(dir, name)); {
			case errors.Is(err, fs.ErrNotExist), err == nil && info.Mode()&fs.ModeSymlink != 0:
				names = append(names, name)
			case err != nil:
				return 0, err
			case !mayBeOwn(c):
				return 0, fmt.Errorf("%s is a file: remove it, or choose another directory", filepath.Join(dir, name))
			}
		}
	}
	for _, name := range names {
		path := filepath.Join(dir, name)
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return 0, err
		}
		if err := os.Symlink(program, path); err != nil {
			return 0, err
		}
	}
	return len(names), nil
}
