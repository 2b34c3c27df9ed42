package vfs

import "golang.org/x/sys/unix"

// WillNeed asks the kernel to read n bytes of f from pos on into the page cache. It does not wait
// for them.
func WillNeed(f File, pos, n int64) {
	_ = unix.Fadvise(int(f.Fd()), pos, n, unix.FADV_WILLNEED) // the reads report what fails
}
