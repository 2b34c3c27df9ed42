//go:build unix

package vfs

import (
	"errors"
	"os"
	"syscall"
)

func lockShared(f *os.File) error {
	err := ignoringEINTR(func() error {
		return syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB)
	})
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return ErrLocked
	}
	return err
}

func heldLock(f *os.File) fileLock { return fileLock{f} }
