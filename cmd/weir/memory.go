package main

import (
	"os"
	"runtime/debug"

	"weir/internal/sys/budget"
)

// obeyMemoryLimit makes the garbage collector work harder before the process reaches the limit of
// its container, because the kernel ends a process that exceeds it. A user's GOMEMLIMIT has
// precedence.
func obeyMemoryLimit() {
	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	if l := budget.FindLimits(); l.Memory > 0 {
		debug.SetMemoryLimit(heapTarget(l, budget.Charges{}))
	}
}

// yieldToTmpfs adapts the target of obeyMemoryLimit to the files that the container has on a tmpfs now.
func yieldToTmpfs() {
	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	if c, ok := budget.ProcessCgroup().ReadCharges(); ok {
		// Setting the limit stops all goroutines.
		if target := heapTarget(budget.Process().Limits, c); target != debug.SetMemoryLimit(-1) {
			debug.SetMemoryLimit(target)
		}
	}
}

// heapTarget returns the memory limit for the Go runtime.
func heapTarget(l budget.Limits, c budget.Charges) int64 {
	if c.Tmpfs > 0 {
		const step = 1 << 20
		l.Memory = min(l.Memory, max(c.Limit-c.Tmpfs/step*step, step))
	}
	return min(l.Heap(), max(l.Memory-outsideHeap, l.Memory/2))
}

// outsideHeap is what a container needs for the program's code and the socket buffers of some hundred
// clients. In a small one, garbage must not take that memory.
const outsideHeap = 52 << 20
