package vfs

import (
	"fmt"
	"hash/fnv"
	"io"
	"io/fs"
	"os"

	"golang.org/x/sys/windows"

	"weir/internal/sys/syserr"
)

// SyncDir does nothing: Windows cannot flush a directory, and NTFS keeps a journal of names.
func (osFS) SyncDir(string) error { return nil }

func (osFS) Statfs(name string) (Space, error) {
	path, err := windows.UTF16PtrFromString(name)
	var usable, total uint64
	if err == nil {
		err = windows.GetDiskFreeSpaceEx(path, &usable, &total, nil)
	}
	if err != nil {
		return Space{}, &fs.PathError{Op: "GetDiskFreeSpaceEx", Path: name, Err: err}
	}
	return Space{Total: int64(total), Usable: int64(usable)}, nil
}

func (osFS) Lock(name string) (io.Closer, error) {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, err
	}
	err = windows.LockFileEx(windows.Handle(f.Fd()),
		windows.LOCKFILE_EXCLUSIVE_LOCK|windows.LOCKFILE_FAIL_IMMEDIATELY, 0, 1, 0,
		new(windows.Overlapped))
	if err == nil {
		return f, nil
	}
	f.Close()
	if syserr.IsLocked(err) {
		return nil, fmt.Errorf("%s: %w", name, ErrLocked)
	}
	return nil, &fs.PathError{Op: "LockFileEx", Path: name, Err: err}
}

// ReadAt reads from an open file at an offset. It returns 0 bytes and no error at the end.
func ReadAt(fd int, b []byte, offset int64) (int, error) {
	var n uint32
	at := windows.Overlapped{Offset: uint32(offset), OffsetHigh: uint32(offset >> 32)}
	err := windows.ReadFile(windows.Handle(fd), b, &n, &at)
	if syserr.IsEndOfFile(err) {
		return 0, nil
	}
	return int(n), err
}

// inode identifies a file by its name, because os.FileInfo has no file number on Windows. Only
// tests that crash the file system use it.
func inode(info fs.FileInfo) uint64 {
	h := fnv.New64a()
	io.WriteString(h, info.Name())
	return h.Sum64()
}
