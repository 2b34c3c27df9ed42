//go:build unix

package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"

	"weir/internal/sys/budget"
	"weir/internal/sys/descriptor"
	"weir/internal/sys/syserr"
)

// systemPath returns name, because only Windows reserves names.
func systemPath(name string) string { return name }

func (osFS) SyncDir(name string) error {
	f, err := descriptor.Await(func() (*os.File, error) { return os.Open(name) })
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Sync()
}

func (osFS) Statfs(name string) (Space, error) {
	var st syscall.Statfs_t
	if err := ignoringEINTR(func() error { return syscall.Statfs(name, &st) }); err != nil {
		return Space{}, &fs.PathError{Op: "statfs", Path: name, Err: err}
	}
	unit := blockSize(&st)
	space := Space{
		Total: int64(st.Blocks) * unit, Usable: int64(st.Bavail) * unit, Reserved: max(int64(st.Bfree)-int64(st.Bavail), 0) * unit,
	}
	if isTmpfs(&st) {
		if charges, ok := budget.ProcessCgroup().ReadCharges(); ok {
			space = space.withinMemory(charges)
		}
	}
	return space, nil
}

// withinMemory reduces the space of a tmpfs to what the memory limit allows. The used space stays
// the same.
func (s Space) withinMemory(c budget.Charges) Space {
	usable := c.TmpfsSpace()
	switch {
	case s.Total == 0: // mounted without a size, it reports no usage either
		return Space{Total: c.Tmpfs + usable, Usable: usable, IsMemory: true}
	case usable < s.Usable:
		used := s.Total - s.Usable
		return Space{Total: used + usable, Usable: usable, IsMemory: true, Uncharged: max(0, used-c.Tmpfs)}
	}
	return s
}

func (osFS) Lock(name string) (io.Closer, error) {
	f, err := descriptor.Await(func() (*os.File, error) { return os.OpenFile(name, os.O_CREATE|os.O_RDWR, 0o644) })
	if err != nil {
		return nil, err
	}
	err = ignoringEINTR(func() error {
		return syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	})
	if err == nil {
		err = lockForJava(f)
	}
	if err == nil {
		return fileLock{f}, nil
	}
	f.Close()
	if syserr.IsLocked(err) {
		return nil, fmt.Errorf("%s: %w", name, ErrLocked)
	}
	return nil, &fs.PathError{Op: "flock", Path: name, Err: err}
}

// fileLock is an open file with a lock of flock(2).
type fileLock struct{ f *os.File }

// Close releases the lock before it closes the file. Closing alone releases the lock only with the
// last copy of the descriptor, and a process that this program starts has copies until its exec.
func (l fileLock) Close() error {
	unlockForJava(l.f)
	err := ignoringEINTR(func() error { return syscall.Flock(int(l.f.Fd()), syscall.LOCK_UN) })
	return errors.Join(err, l.f.Close())
}

// ReadAt reads from an open file at an offset. It returns 0 bytes and no error at the end.
func ReadAt(fd int, b []byte, offset int64) (n int, err error) {
	err = ignoringEINTR(func() error {
		n, err = syscall.Pread(fd, b, offset)
		return err
	})
	return max(n, 0), err
}

func inode(info fs.FileInfo) uint64 { return info.Sys().(*syscall.Stat_t).Ino }

func ignoringEINTR(call func() error) error {
	for {
		if err := call(); !syserr.IsInterrupted(err) {
			return err
		}
	}
}
