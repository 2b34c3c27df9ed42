//go:build unix

package hostile_test

import (
	"syscall"
	"testing"
)

// enoughFiles skips the test where this process cannot open a socket for each hostile client. Go
// has raised the soft limit already.
func enoughFiles(t *testing.T) {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil || limit.Cur < hostiles+500 {
		t.Skipf("%d clients need %d files, allowed are %d", hostiles, hostiles+500, limit.Cur)
	}
}
