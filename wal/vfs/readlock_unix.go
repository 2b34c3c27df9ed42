//go:build unix

package vfs

import (
	"os"
	"syscall"

	"weir/internal/sys/syserr"
)

func lockShared(f *os.File) error {
	err := ignoringEINTR(func() error {
		return syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB)
	})
	if syserr.IsLocked(err) {
		return ErrLocked
	}
	return err
}

func heldLock(f *os.File) fileLock { return fileLock{f} }
