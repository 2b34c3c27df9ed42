package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"github.com/spf13/cobra"

	"weir/cmd/weir/internal/tools"
)

func installCommand(p process) *cobra.Command {
	var isHome bool
	c := &cobra.Command{
		Use:   "install-commands DIR",
		Short: "Create links for Kafka's commands in a directory",
		Long: `Create a link to this program for each of Kafka's commands, such as kafka-topics and
kafka-topics.sh. Existing links are replaced, but regular files are not: your own kafka-run-class
script stays in use, and any other is an error. The directory is created if it does not exist.

With --home, DIR stands in for Kafka's distribution (KAFKA_HOME): the commands go into DIR/bin, and
sample properties files into DIR/config. Files that exist there are kept.

On Windows, the command writes scripts such as kafka-topics.bat, named like those in Kafka's
bin\windows directory.`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			program, err := os.Executable()
			if err != nil {
				return err
			}
			install, what, bin := installCommands, "links", "bin"
			if runtime.GOOS == "windows" {
				install, what, bin = installBatches, "scripts", `bin\windows`
			}
			dir := args[0]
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
			if _, err = fmt.Fprintf(p.out, "%d %s to %s in %s\n", n, what, program, dir); err != nil || !isHome {
				return err
			}
			return installConfigs(filepath.Join(args[0], "config"), p.out)
		},
	}
	c.Flags().BoolVar(&isHome, "home", false, "lay out DIR like Kafka's distribution, with bin and config")
	return c
}

// mayBeOwn reports whether a user's script may stay in place of a command. One for kafka-run-class can
// run classes that Weir lacks, and no other command calls it.
func mayBeOwn(c tools.Command) bool { return c.Name == tools.RunClass }

// installCommands links all commands to a program. It returns the number of links.
func installCommands(program, dir string) (int, error) {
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
