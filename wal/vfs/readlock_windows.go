package vfs

import (
	"os"

	"weir/internal/sys/syserr"

	"golang.org/x/sys/windows"
)

func lockShared(f *os.File) error {
	err := windows.LockFileEx(windows.Handle(f.Fd()), windows.LOCKFILE_FAIL_IMMEDIATELY, 0, 1, 0,
		new(windows.Overlapped))
	if syserr.IsLocked(err) {
		return ErrLocked
	}
	return err
}

func heldLock(f *os.File) *os.File { return f }
