package dirguard

import (
	"cmp"
	"io"
	"io/fs"

	"weir/wal/vfs"
)

// Wrap returns inner with the guard in front of it. It returns inner's files unwrapped.
func (g *Guard) Wrap(inner vfs.FS) vfs.FS {
	// Appends allocate for a Gate, so the result is one only if inner is.
	if gate, ok := inner.(vfs.Gate); ok {
		return &gatedFS{guardedFS{inner, g}, gate}
	}
	return &guardedFS{inner, g}
}

// guardedFS does not embed inner, so that a new method of vfs.FS cannot bypass the guard.
type guardedFS struct {
	inner vfs.FS
	guard *Guard
}

type gatedFS struct {
	guardedFS
	vfs.Gate
}

// Stat and Statfs are not checked: they change nothing, and appends ask for the free space.
func (f *guardedFS) Stat(name string) (fs.FileInfo, error) { return f.inner.Stat(name) }
func (f *guardedFS) Statfs(name string) (vfs.Space, error) { return f.inner.Statfs(name) }

// CheckPath is called by vfs.Direct. Libraries create missing directories.
func (f *guardedFS) CheckPath(name string) error { return f.guard.admit(name, true) }

func (f *guardedFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	return f.open(name, func() (vfs.File, error) { return f.inner.OpenFile(name, flag, perm) })
}

func (f *guardedFS) Create(name string) (vfs.File, error) {
	return f.open(name, func() (vfs.File, error) { return f.inner.Create(name) })
}

// open checks twice, so that a file of a volume that was mounted in between is neither read nor written.
func (f *guardedFS) open(name string, open func() (vfs.File, error)) (vfs.File, error) {
	if err := f.guard.admit(name, false); err != nil {
		return nil, err
	}
	file, err := open()
	if rejected := f.guard.admit(name, false); rejected != nil {
		if err == nil {
			_ = file.Close() // nothing was written to it
		}
		return nil, rejected
	}
	return file, err
}

func (f *guardedFS) ReadDir(name string) ([]fs.DirEntry, error) {
	if err := f.guard.admit(name, false); err != nil {
		return nil, err
	}
	return f.inner.ReadDir(name)
}

func (f *guardedFS) Lock(name string) (io.Closer, error) {
	if err := f.guard.admit(name, false); err != nil {
		return nil, err
	}
	return f.inner.Lock(name)
}

func (f *guardedFS) MkdirAll(name string, perm fs.FileMode) error {
	if err := f.guard.admit(name, true); err != nil {
		return err
	}
	return f.inner.MkdirAll(name, perm)
}

func (f *guardedFS) Remove(name string) error {
	if err := f.guard.admit(name, false); err != nil {
		return err
	}
	return f.inner.Remove(name)
}

func (f *guardedFS) RemoveAll(name string) error {
	if err := f.guard.admit(name, false); err != nil {
		return err
	}
	return f.inner.RemoveAll(name)
}

func (f *guardedFS) Truncate(name string, size int64) error {
	if err := f.guard.admit(name, false); err != nil {
		return err
	}
	return f.inner.Truncate(name, size)
}

func (f *guardedFS) SyncDir(name string) error {
	if err := f.guard.admit(name, false); err != nil {
		return err
	}
	return f.inner.SyncDir(name)
}

func (f *guardedFS) Rename(from, to string) error {
	if err := cmp.Or(f.guard.admit(from, false), f.guard.admit(to, false)); err != nil {
		return err
	}
	return f.inner.Rename(from, to)
}

// TryRename is called by vfs.TryRename.
func (f *guardedFS) TryRename(from, to string) error {
	if err := cmp.Or(f.guard.admit(from, false), f.guard.admit(to, false)); err != nil {
		return err
	}
	return vfs.TryRename(f.inner, from, to)
}
