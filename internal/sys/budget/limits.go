package budget

import (
	"fmt"
	"math"
	"os"
	"runtime/debug"
)

// Limits are what a process may use. Zero means no limit.
type Limits struct {
	Memory int64  // in bytes
	Source string // what sets Memory, for messages
	Files  int    // open file descriptors
}

const goSource = "GOMEMLIMIT"

// FindLimits returns the limits of this process. Of several memory limits, the strictest applies.
func FindLimits() Limits {
	l := findSystemMemory()
	if n := debug.SetMemoryLimit(-1); os.Getenv(goSource) != "" && n > 0 && n != math.MaxInt64 &&
		(l.Memory == 0 || n < l.Heap()) {
		l.Memory, l.Source = n, goSource
	}
	l.Files = int(min(openFileLimit(), math.MaxInt32))
	return l
}

// Heap returns how much memory the Go runtime may use. A fifth of the operating system's limit
// remains for the program's code, socket buffers and the page cache.
func (l Limits) Heap() int64 {
	if l.Source == goSource {
		return l.Memory
	}
	return l.Memory / 100 * 80
}

// DescribeMemory returns the memory limit and its source, such as "128 MiB (GOMEMLIMIT)".
func (l Limits) DescribeMemory() string {
	if l.Memory == 0 {
		return "unlimited"
	}
	return fmt.Sprintf("%d MiB (%s)", l.Memory>>20, l.Source)
}

// Available returns the memory limit, or else the machine's memory, which is 0 if unknown.
func (l Limits) Available() int64 {
	if l.Memory > 0 {
		return l.Memory
	}
	return findMachineMemory()
}
