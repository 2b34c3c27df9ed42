package vfs

import (
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"weir/internal/sys/descriptor"
)

// OS is the file system of the operating system. While the process is out of descriptors, its
// operations wait. Only opening a file for reading gives up, after two seconds, because a reader may
// itself hold the files that it waits for.
var OS FS = osFS{}

const readOpenTimeout = 2 * time.Second

type osFS struct{}

func (osFS) OpenFile(name string, flag int, perm fs.FileMode) (File, error) {
	timeout := descriptor.Forever
	if flag&(os.O_WRONLY|os.O_RDWR) == 0 {
		timeout = readOpenTimeout
	}
	f, err := descriptor.AwaitFor(timeout, func() (*os.File, error) { return open(systemPath(name), flag, perm) })
	if err != nil {
		return nil, err
	}
	return osFile{f}, nil
}

func (o osFS) Create(name string) (File, error) {
	return o.OpenFile(name, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o644)
}

func (o osFS) Rename(from, to string) error {
	return retryInUse(func() error { return o.tryRename(from, to) })
}

func (osFS) tryRename(from, to string) error { return os.Rename(systemPath(from), systemPath(to)) }

func (osFS) Remove(name string) error {
	return retryInUse(func() error { return os.Remove(systemPath(name)) })
}

func (osFS) RemoveAll(name string) error {
	// On Windows, a removed file can stay in its directory until it is closed. os.IsExist includes
	// "directory not empty".
	isOpen := func(err error) bool { return IsInUse(err) || os.IsExist(err) }
	return descriptor.Retry(func() error {
		return retryWhile(isOpen, func() error { return os.RemoveAll(systemPath(name)) })
	})
}

func (osFS) Stat(name string) (fs.FileInfo, error) { return os.Stat(systemPath(name)) }

func (osFS) Truncate(name string, size int64) error {
	return retryInUse(func() error { return os.Truncate(systemPath(name), size) })
}

func (osFS) MkdirAll(name string, perm fs.FileMode) error {
	name = systemPath(name)
	// Most new directories have a parent. os.MkdirAll would look for both first.
	if err := os.Mkdir(name, perm); err == nil {
		return nil
	}
	return os.MkdirAll(name, perm)
}

func (osFS) ReadDir(name string) ([]fs.DirEntry, error) {
	f, err := descriptor.Await(func() (*os.File, error) { return open(systemPath(name), os.O_RDONLY, 0) })
	if err != nil {
		return nil, err
	}
	defer f.Close()
	entries, err := f.ReadDir(-1)
	slices.SortFunc(entries, func(a, b fs.DirEntry) int {
		return strings.Compare(a.Name(), b.Name())
	})
	return entries, err
}

type osFile struct{ *os.File }

// Unwrap returns the file of the operating system behind f, for libraries that need one. Writes to
// it cannot fail on request. It returns nil if f is from another implementation of FS.
func Unwrap(f File) *os.File {
	switch f := f.(type) {
	case osFile:
		return f.File
	case *faultFile:
		return Unwrap(f.File)
	case unsyncedFile:
		return Unwrap(f.File)
	case interface{ unwrap() *os.File }:
		return f.unwrap()
	}
	return nil
}

func (f osFile) Sync() error {
	if err := syncData(f.File); err != nil {
		return &fs.PathError{Op: syncCall, Path: f.Name(), Err: err}
	}
	return nil
}
