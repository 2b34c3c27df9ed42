package main

import (
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// diesWithParent makes the kernel kill a broker when the benchmark ends, however it ends.
var diesWithParent = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}

// processorTime returns the processor time that a process has used, with a precision of
// nanoseconds.
func processorTime(pid int) (time.Duration, error) {
	const scheduled = 2 // the number of the clock that counts the time a process ran
	var t syscall.Timespec
	if _, _, errno := syscall.Syscall(syscall.SYS_CLOCK_GETTIME, uintptr(^pid<<3|scheduled),
		uintptr(unsafe.Pointer(&t)), 0); errno != 0 {
		return 0, errno
	}
	return time.Duration(t.Nano()), nil
}

// evictFile removes a file from the page cache.
func evictFile(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.Sync(); err != nil { // dirty pages would stay
		return err
	}
	return unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
}
