package vfs

import (
	"os"

	"weir/internal/sys/syserr"

	"golang.org/x/sys/unix"
)

// lockForJava locks a file for programs in Java too, such as Apache Kafka. They lock with fcntl(2),
// which does not see the locks of flock(2). The lock belongs to the open file: a common fcntl lock
// would fall when the process closes any descriptor of the file.
func lockForJava(f *os.File) error {
	err := ignoringEINTR(func() error {
		return unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK})
	})
	if syserr.IsLocked(err) {
		return err
	}
	return nil // some file systems have only one kind of lock
}

// unlockForJava releases the lock of lockForJava.
func unlockForJava(f *os.File) {
	_ = ignoringEINTR(func() error { // the lock falls with the file, too
		return unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_UNLCK})
	})
}
