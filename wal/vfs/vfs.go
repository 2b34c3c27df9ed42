package vfs

import (
	"errors"
	"io"
	"io/fs"

	"weir/internal/sys/syserr"
)

// ErrLocked is wrapped by the error of FS.Lock if another process holds the lock.
var ErrLocked = errors.New("locked")

// IsInUse reports whether a file could not be renamed or removed because it is open, or a directory
// because a file in it is. That happens on Windows, and in directories that Windows shares with
// Linux. A missing permission looks the same.
func IsInUse(err error) bool { return syserr.IsInUse(err) }

// FS is the interface to a file system. Paths are those of the operating system. An FS is safe for
// concurrent use.
type FS interface {
	// OpenFile opens name with the flags of package os.
	OpenFile(name string, flag int, perm fs.FileMode) (File, error)
	// Create creates a file and opens it for writing. An existing file is truncated.
	Create(name string) (File, error)
	// Rename renames a file or directory, and replaces an existing file. The change is durable
	// after SyncDir of both parent directories.
	Rename(from, to string) error
	// Remove removes a file or an empty directory. The removal is durable after SyncDir.
	Remove(name string) error
	// RemoveAll removes a file or directory with everything in it. It does nothing if name does not
	// exist.
	RemoveAll(name string) error
	// MkdirAll creates a directory and its missing parents.
	MkdirAll(name string, perm fs.FileMode) error
	// ReadDir returns the entries of a directory, sorted by name.
	ReadDir(name string) ([]fs.DirEntry, error)
	// Stat returns the attributes of a file. It follows symbolic links.
	Stat(name string) (fs.FileInfo, error)
	// Truncate sets a file's size in bytes.
	Truncate(name string, size int64) error
	// SyncDir makes the names in a directory durable.
	SyncDir(name string) error
	// Statfs returns the space of the file system that contains name.
	Statfs(name string) (Space, error)
	// Lock gets an exclusive advisory lock on the file name, which it creates if necessary. It does
	// not wait. Close releases the lock.
	Lock(name string) (io.Closer, error)
}

// File is an open file.
type File interface {
	io.ReaderAt
	io.Writer
	io.Closer
	// Sync makes all bytes of the file and its size durable (fdatasync), no matter who has written
	// them.
	Sync() error
	// Truncate sets the size of the file in bytes. Windows refuses this for a file that was opened
	// with O_APPEND: use FS.Truncate for such a file.
	Truncate(size int64) error
	// Stat returns the file's attributes.
	Stat() (fs.FileInfo, error)
	// Fd returns the file descriptor, for sendfile(2). It is valid until Close.
	Fd() uintptr
}

// Space is the space of a file system, in bytes.
type Space struct {
	Total    int64 // size of the file system
	Usable   int64 // how much this process can still write
	Reserved int64 // free, but only for privileged users
	// IsMemory is set if a memory limit determines Total and Usable, because it counts the files of a
	// tmpfs. A write beyond Usable then succeeds, until the kernel kills the process.
	IsMemory bool
	// Uncharged is the used part of Total that does not count toward that limit: the files of other cgroups.
	Uncharged int64
}
