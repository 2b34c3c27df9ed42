package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"github.com/spf13/cobra"

	"weir/tools"
)

func installCommand(p process) *cobra.Command {
	return &cobra.Command{
		Use:   "install-commands DIR",
		Short: "Create links for Kafka's commands in a directory",
		Long: `Create a link to this program for each of Kafka's commands, such as kafka-topics and
kafka-topics.sh. Existing links are replaced, but regular files are not. The directory is created if
it does not exist.

On Windows, the command writes scripts such as kafka-topics.bat, named like those in Kafka's
bin\windows directory.`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			program, err := os.Executable()
			if err != nil {
				return err
			}
			if err := os.MkdirAll(args[0], 0o755); err != nil {
				return err
			}
			install, what := installCommands, "links"
			if runtime.GOOS == "windows" {
				install, what = installBatches, "scripts"
			}
			n, err := install(program, args[0])
			if err != nil {
				return err
			}
			_, err = fmt.Fprintf(p.out, "%d %s to %s in %s\n", n, what, program, args[0])
			return err
		},
	}
}

// installCommands links all commands to a program. It returns the number of links.
func installCommands(program, dir string) (int, error) {
	var names []string
	for _, c := range tools.All {
		names = append(names, c.Name, c.Name+".sh")
	}
	for _, name := range names {
		info, err := os.Lstat(filepath.Join(dir, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return 0, err
		}
		if err == nil && info.Mode()&fs.ModeSymlink == 0 {
			return 0, fmt.Errorf("%s is a file: remove it, or choose another directory", filepath.Join(dir, name))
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
