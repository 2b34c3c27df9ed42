package workdir

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
)

// Abs is filepath.Abs, but a leading .. leaves the real working directory, as it does in system calls. filepath.Abs
// leaves $PWD, which can be a symbolic link, and so can name another file.
func Abs(path string) (string, error) {
	if !Leaves(path) {
		return filepath.Abs(path)
	}
	wd, err := Real()
	if err != nil {
		return "", err
	}
	return filepath.Join(wd, path), nil
}

// Leaves reports whether Abs and filepath.Abs can differ for a path. Windows resolves .. before it follows links.
func Leaves(path string) bool {
	return runtime.GOOS != "windows" && strings.HasPrefix(filepath.Clean(path)+"/", "../")
}

// Real returns the working directory, without symbolic links.
func Real() (string, error) {
	wd, err := os.Getwd()
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(wd)
}
