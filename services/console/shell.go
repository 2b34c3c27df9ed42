package console

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
)

// shell returns what a user types in a terminal to run a command of weir for this cluster.
func (s *Console) shell(command string) string {
	line := program() + " " + command
	if s.config.Name != "localhost:9092" {
		line += " -b " + s.config.Name
	}
	return line
}

// program returns the path of this program, or only its name if shells find it.
var program = sync.OnceValue(func() string {
	const name = "weir"
	path, err := os.Executable()
	if err != nil || filepath.Base(path) != name {
		return name // a program that serves the console itself
	}
	if found, err := exec.LookPath(name); err == nil {
		if found, err = filepath.EvalSymlinks(found); err == nil && found == path {
			return name
		}
	}
	if strings.ContainsAny(path, " '\"") {
		path = `"` + path + `"`
	}
	return path
})
