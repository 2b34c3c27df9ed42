package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
)

// ErrReadOnly is wrapped by the error of ReadOnly for an operation that would change a file.
var ErrReadOnly = errors.New("opened read-only")

// ReadOnly is like OS, but changes nothing. Its locks exclude those of OS but not each other, and
// need no permission to write. A file that does not exist cannot be locked.
var ReadOnly FS = readOnlyFS{}

type readOnlyFS struct{ osFS }

func rejectChange(op, name string) error {
	return &fs.PathError{Op: op, Path: name, Err: ErrReadOnly}
}

func (r readOnlyFS) OpenFile(name string, flag int, perm fs.FileMode) (File, error) {
	if flag != os.O_RDONLY {
		return nil, rejectChange("open", name)
	}
	return r.osFS.OpenFile(name, flag, perm)
}

func (readOnlyFS) Create(name string) (File, error)          { return nil, rejectChange("create", name) }
func (readOnlyFS) Rename(from, _ string) error               { return rejectChange("rename", from) }
func (readOnlyFS) Remove(name string) error                  { return rejectChange("remove", name) }
func (readOnlyFS) RemoveAll(name string) error               { return rejectChange("remove", name) }
func (readOnlyFS) MkdirAll(name string, _ fs.FileMode) error { return rejectChange("mkdir", name) }
func (readOnlyFS) Truncate(name string, _ int64) error       { return rejectChange("truncate", name) }

func (readOnlyFS) Lock(name string) (io.Closer, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	if err := lockShared(f); err != nil {
		f.Close()
		return nil, fmt.Errorf("lock %s: %w", name, err)
	}
	return heldLock(f), nil
}
