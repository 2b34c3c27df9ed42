package vfs

import (
	"io/fs"

	"golang.org/x/sys/unix"

	"weir/internal/sys/syserr"
)

// WriteBack starts to write n bytes at off to the disk, and waits for the bytes before off. It makes
// nothing durable, and does nothing if the kernel or a sandbox rejects the call. An error counts as
// a failed Sync, because Linux reports a failed write only once.
func (f osFile) WriteBack(off, n int64) error {
	syncRange := func(off, n int64, flags int) error {
		return ignoringEINTR(func() error { return unix.SyncFileRange(int(f.Fd()), off, n, flags) })
	}
	err := syncRange(off, n, unix.SYNC_FILE_RANGE_WRITE)
	if err == nil && off > 0 { // a length of 0 would mean the whole file
		err = syncRange(0, off, unix.SYNC_FILE_RANGE_WAIT_BEFORE)
	}
	if err == nil || syserr.IsRejectedCall(err) {
		return nil
	}
	return &fs.PathError{Op: "sync_file_range", Path: f.Name(), Err: err}
}
