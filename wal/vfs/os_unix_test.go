//go:build unix

package vfs

import (
	"path/filepath"
	"syscall"
	"testing"

	"weir/internal/sys/budget"
)

// TestLockWithForkedProcess closes a lock while a process that was just forked still has a copy of
// its descriptor. The lock must be free at once.
func TestLockWithForkedProcess(t *testing.T) {
	name := filepath.Join(t.TempDir(), ".lock")
	lock, err := OS.Lock(name)
	if err != nil {
		t.Fatal(err)
	}
	inherited, err := syscall.Dup(int(lock.(fileLock).f.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(inherited)
	if err := lock.Close(); err != nil {
		t.Fatal(err)
	}
	lock, err = OS.Lock(name)
	if err != nil {
		t.Fatalf("after Close, while a forked process has a copy of the descriptor: %v", err)
	}
	lock.Close()
}

func TestSpaceWithinMemory(t *testing.T) {
	const mib = 1 << 20
	charges := budget.Charges{Limit: 128 * mib, Tmpfs: 10 * mib}
	for name, c := range map[string]struct{ tmpfs, want Space }{
		"large":                   {Space{Total: 1000 * mib, Usable: 990 * mib}, Space{Total: 52 * mib, Usable: 42 * mib, IsMemory: true}},
		"without a size":          {Space{}, Space{Total: 52 * mib, Usable: 42 * mib, IsMemory: true}},
		"files of another cgroup": {Space{Total: 1000 * mib, Usable: 500 * mib}, Space{Total: 542 * mib, Usable: 42 * mib, IsMemory: true, Uncharged: 490 * mib}},
		"small":                   {Space{Total: 20 * mib, Usable: 10 * mib}, Space{Total: 20 * mib, Usable: 10 * mib}},
	} {
		if got := c.tmpfs.withinMemory(charges); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}
