//go:build unix

package tools

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
)

// processes lists the processes of this machine, from /proc or else from ps.
func processes() ([]process, error) {
	var all []process
	dirs, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range dirs {
		pid, err := strconv.Atoi(filepath.Base(dir))
		text, gone := os.ReadFile(filepath.Join(dir, "cmdline"))
		if err != nil || gone != nil || len(text) == 0 || pid == os.Getpid() {
			continue
		}
		cwd, _ := os.Readlink(filepath.Join(dir, "cwd"))
		all = append(all, process{pid: pid, args: strings.Split(strings.TrimSuffix(string(text), "\x00"), "\x00"), dir: cwd})
	}
	if len(dirs) > 0 {
		return all, nil
	}
	text, err := exec.Command("ps", "-A", "-o", "pid=,args=").Output()
	if err != nil {
		return nil, fmt.Errorf("cannot list the processes of this machine: %w", err)
	}
	for line := range strings.Lines(string(text)) {
		f := strings.Fields(line)
		if len(f) < 2 {
			continue
		}
		if pid, err := strconv.Atoi(f[0]); err == nil && pid != os.Getpid() {
			all = append(all, process{pid: pid, args: f[1:]})
		}
	}
	return all, nil
}
