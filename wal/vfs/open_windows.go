package vfs

import (
	"io/fs"
	"os"

	"golang.org/x/sys/windows"
)

// open opens a file so that it can be renamed and removed while it is open. os.OpenFile does not
// allow that.
func open(name string, flag int, perm fs.FileMode) (*os.File, error) {
	var f *os.File
	err := retryInUse(func() (err error) {
		f, err = openShared(name, flag)
		return err
	})
	return f, err
}

func openShared(name string, flag int) (*os.File, error) {
	path, err := windows.UTF16PtrFromString(name)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	attributes := uint32(windows.FILE_ATTRIBUTE_NORMAL)
	if flag&(os.O_WRONLY|os.O_RDWR) == 0 {
		attributes |= windows.FILE_FLAG_BACKUP_SEMANTICS // it may be a directory
	}
	handle, err := windows.CreateFile(path, accessFor(flag),
		windows.FILE_SHARE_READ|windows.FILE_SHARE_WRITE|windows.FILE_SHARE_DELETE, nil,
		dispositionFor(flag), attributes, 0)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	f := os.NewFile(uintptr(handle), name)
	if flag&os.O_TRUNC != 0 {
		if err := f.Truncate(0); err != nil {
			f.Close()
			return nil, err
		}
	}
	return f, nil
}

func accessFor(flag int) uint32 {
	switch {
	// Without the permission to write elsewhere, each write goes to the end of the file.
	case flag&os.O_APPEND != 0 && flag&os.O_TRUNC == 0:
		return windows.FILE_APPEND_DATA | windows.FILE_WRITE_ATTRIBUTES | windows.SYNCHRONIZE
	case flag&os.O_RDWR != 0:
		return windows.GENERIC_READ | windows.GENERIC_WRITE
	case flag&(os.O_WRONLY|os.O_CREATE) != 0:
		return windows.GENERIC_WRITE
	}
	return windows.GENERIC_READ
}

func dispositionFor(flag int) uint32 {
	switch {
	case flag&os.O_CREATE == 0:
		return windows.OPEN_EXISTING
	case flag&os.O_EXCL != 0:
		return windows.CREATE_NEW
	}
	return windows.OPEN_ALWAYS
}
