package vfstest

import (
	"sync/atomic"
	"syscall"
	"testing"

	"weir/internal/sys/descriptor"
	"weir/wal/vfs"
)

// Shortage changes the limit of open files. Its test must not be parallel.
type Shortage struct {
	Waits atomic.Int64 // how often storage has waited for a descriptor

	t     testing.TB
	limit syscall.Rlimit
}

// NewShortage returns a shortage that has not begun.
func NewShortage(t testing.TB) *Shortage {
	s := &Shortage{t: t}
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &s.limit); err != nil {
		t.Fatal(err)
	}
	system, unsynced := vfs.OS, vfs.Unsynced
	vfs.UseSystemRules() // the imitation of Windows opens files itself
	t.Cleanup(func() { vfs.OS, vfs.Unsynced = system, unsynced })
	t.Cleanup(s.End)
	t.Cleanup(descriptor.OnShortage(func() {
		s.Waits.Add(1)
		s.End()
	}))
	return s
}

// Begin makes every open fail with EMFILE, until storage waits for a descriptor.
func (s *Shortage) Begin() { s.set(0) }

// End restores the limit.
func (s *Shortage) End() { s.set(s.limit.Cur) }

func (s *Shortage) set(files uint64) {
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: files, Max: s.limit.Max}); err != nil {
		s.t.Error(err)
	}
}
