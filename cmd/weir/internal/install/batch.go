package install

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"weir/cmd/weir/internal/tools"
)

// batchMark begins each script that installBatches has written.
const batchMark = "@rem weir install-commands\r\n"

// installBatches writes scripts for Windows, such as kafka-topics.bat, which call a program. It
// returns their number. Windows lets only administrators make links.
func installBatches(program, dir string) (int, error) {
	program, err := batchPath(program, dir)
	if err != nil {
		return 0, err
	}
	var names []string
	for _, c := range tools.All {
		path := filepath.Join(dir, c.Name+".bat")
		switch old, err := os.ReadFile(path); {
		case errors.Is(err, fs.ErrNotExist), err == nil && bytes.HasPrefix(old, []byte(batchMark)):
			names = append(names, c.Name)
		case !mayBeOwn(c):
			return 0, fmt.Errorf("%s is not a script that Weir wrote: remove it, or choose another directory", path)
		}
	}
	for _, name := range names {
		text := batchMark + `@"` + program + `" ` + name + " %*\r\n"
		if err := os.WriteFile(filepath.Join(dir, name+".bat"), []byte(text), 0o644); err != nil {
			return 0, err
		}
	}
	return len(names), nil
}

// batchPath returns the path of a program as a script in a directory can write it. Windows reads
// letters outside ASCII differently in each country. Where the home directory has such a letter,
// the path from the script to the program often has none.
func batchPath(program, dir string) (string, error) {
	quote := func(path string) string { return strings.ReplaceAll(path, "%", "%%") }
	if isASCII(program) {
		return quote(program), nil
	}
	full, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	if path, err := filepath.Rel(full, program); err == nil && isASCII(path) {
		return "%~dp0" + quote(path), nil // %~dp0 is the directory of the script
	}
	return "", fmt.Errorf("a script cannot refer to %s, because the path has non-ASCII characters: move the program "+
		"to another directory, or choose one next to it for the commands", program)
}

func isASCII(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r > '~' })
}
