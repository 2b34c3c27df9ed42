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

// findSystemMemory returns the lowest limit of the process's cgroups and of ulimit -d.
func findSystemMemory() (l Limits) {
	apply := func(n uint64, source string) {
		// A cgroup of version 1 without a limit has a very large one.
		if n > 0 && n <= 1<<50 && (l.Memory == 0 || int64(n) < l.Memory) {
			l = Limits{Memory: int64(n), Source: source}
		}
	}
	var data syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_DATA, &data) == nil {
		// It counts address space, which the runtime never returns.
		apply(data.Cur/2, "half of ulimit -d")
	}
	groups, _ := os.ReadFile("/proc/self/cgroup")
	for _, name := range limitFiles(string(groups)) {
		text, err := os.ReadFile(name)
		if err != nil {
			continue
		}
		if n, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64); err == nil {
			apply(n, "cgroup "+path.Base(name))
		}
	}
	return l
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
