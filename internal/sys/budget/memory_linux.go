package budget

import (
	"bufio"
	"bytes"
	"os"
	"path"
	"strconv"
	"strings"
	"syscall"
)

// isLimit reports whether a value limits memory. A cgroup of version 1 without a limit has a very
// large one.
func isLimit(n uint64) bool { return n > 0 && n <= 1<<50 }

// findSystemMemory returns the lowest limit of the process's cgroups and of ulimit -d.
func findSystemMemory() Limits {
	l := findCgroup().Limits
	var data syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_DATA, &data) == nil {
		// It counts address space, which the runtime never returns.
		if n := data.Cur / 2; isLimit(n) && (l.Memory == 0 || int64(n) <= l.Memory) {
			l = Limits{Memory: int64(n), Source: "half of ulimit -d"}
		}
	}
	return l
}

// findCgroup returns the process's cgroup with the lowest limit. Of equal ones it returns the
// outermost, whose charges include those of the others.
func findCgroup() (g Cgroup) {
	groups, _ := os.ReadFile("/proc/self/cgroup")
	for _, name := range limitFiles(string(groups)) {
		text, _ := os.ReadFile(name) // a missing file is no limit
		n, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
		if err == nil && isLimit(n) && (g.Memory == 0 || int64(n) <= g.Memory) {
			g = Cgroup{Limits{Memory: int64(n), Source: "cgroup " + path.Base(name)}, path.Dir(name)}
		}
	}
	return g
}

// limitFiles returns the files with the limits of control groups. The limits of all parents apply.
func limitFiles(groups string) (names []string) {
	for line := range strings.Lines(groups) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) != 3 {
			continue
		}
		// Above memory.high, the kernel throttles the process until it hardly runs.
		root, files := "/sys/fs/cgroup", []string{"memory.max", "memory.high"}
		if parts[1] == "memory" { // version 1
			root, files = "/sys/fs/cgroup/memory", []string{"memory.limit_in_bytes"}
		} else if parts[1] != "" {
			continue
		}
		for group := path.Clean("/" + parts[2]); ; group = path.Dir(group) {
			for _, file := range files {
				names = append(names, path.Join(root, group, file))
			}
			if group == "/" {
				break
			}
		}
	}
	return names
}

// findMachineMemory returns the memory of the machine, or 0 if it is unknown.
func findMachineMemory() int64 {
	text, _ := os.ReadFile("/proc/meminfo")
	lines := bufio.NewScanner(bytes.NewReader(text))
	for lines.Scan() {
		if fields := strings.Fields(lines.Text()); len(fields) > 1 && fields[0] == "MemTotal:" {
			kilobytes, _ := strconv.ParseInt(fields[1], 10, 64)
			return kilobytes << 10
		}
	}
	return 0
}
