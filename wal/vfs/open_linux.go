package vfs

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// open opens a file or directory. Two things make this cheap, which counts when clients use
// thousands of logs:
//
//   - Reading does not change the access time. Otherwise the first read after each write would
//     write to the disk too, and could wait for the file system's journal.
//   - os.OpenFile would first try whether the file can be polled, with four more system calls.
func open(name string, flag int, perm fs.FileMode) (*os.File, error) {
	mode := flag | syscall.O_CLOEXEC
	if flag == os.O_RDONLY {
		mode |= syscall.O_NOATIME
	}
	var fd int
	err := ignoringEINTR(func() (err error) {
		fd, err = syscall.Open(name, mode, uint32(perm.Perm()))
		return err
	})
	if errors.Is(err, fs.ErrPermission) { // only the owner of a file may keep its access time
		return os.OpenFile(name, flag, perm)
	}
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	return os.NewFile(uintptr(fd), name), nil
}
