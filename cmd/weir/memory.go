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
	if limit := budget.FindLimits().Heap(); limit > 0 {
		debug.SetMemoryLimit(limit)
	}
}
