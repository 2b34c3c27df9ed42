package main

import (
	"os"
	"runtime/debug"

	"weir/internal/budget"
)

// obeyMemoryLimit makes the garbage collector work harder before the process reaches the limit of
// its container, because the kernel ends a process that exceeds it. A user's GOMEMLIMIT has
// precedence.
func obeyMemoryLimit() {
	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	if l := budget.FindLimits(); l.Memory > 0 {
		debug.SetMemoryLimit(min(l.Heap(), max(l.Memory-outsideHeap, l.Memory/2)))
	}
}

// outsideHeap is what a container needs for the program's code and the socket buffers of some hundred
// clients. In a small one, garbage must not take that memory.
const outsideHeap = 52 << 20
