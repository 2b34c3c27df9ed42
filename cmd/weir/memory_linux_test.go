package main

import (
	"math"
	"runtime/debug"
	"syscall"
	"testing"

	"weir/internal/sys/budget"
)

func TestObeyMemoryLimit(t *testing.T) {
	var old syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_DATA, &old); err != nil {
		t.Fatal(err)
	}
	const most = 64 << 30
	if err := syscall.Setrlimit(syscall.RLIMIT_DATA, &syscall.Rlimit{Cur: min(old.Max, most), Max: old.Max}); err != nil {
		t.Fatal(err)
	}
	defer syscall.Setrlimit(syscall.RLIMIT_DATA, &old)
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))

	t.Setenv("GOMEMLIMIT", "off")
	obeyMemoryLimit()
	if got := debug.SetMemoryLimit(-1); got != math.MaxInt64 {
		t.Errorf("with GOMEMLIMIT, the limit changes to %d", got)
	}
	t.Setenv("GOMEMLIMIT", "")
	allowed := budget.FindLimits().Available()
	obeyMemoryLimit()
	if got := debug.SetMemoryLimit(-1); got > most/10*8 || got < allowed/10*7 {
		t.Errorf("the limit is %d, but the process may use %d", got, allowed)
	}
	if got := budget.FindLimits().Available(); got != allowed {
		t.Errorf("HTTP requests share %d instead of %d", got, allowed)
	}
}
