package testdisk

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"weir/internal/sys/syserr"
	"weir/wal/vfs"
)

// run is the file system between two crashes. It implements vfs.FS and vfs.Gate.
type run struct {
	disk  *Disk
	ended bool
	locks map[*lock]io.Closer
}

func (r *run) end() {
	r.ended = true
	for _, held := range r.locks {
		held.Close()
	}
	clear(r.locks)
}

var isChange = vfs.Only(vfs.Create, vfs.Write, vfs.Sync, vfs.Truncate, vfs.Rename, vfs.Remove, vfs.Mkdir, vfs.SyncDir)

func pathError(kind vfs.Kind, path string, err error) error {
	return &fs.PathError{Op: string(kind), Path: path, Err: err}
}

// admit returns the injected error of an operation. The caller holds the disk's mutex.
func (r *run) admit(op vfs.Op) error {
	if !r.ended && isChange(op) {
		r.disk.countChange()
	}
	if r.ended {
		return pathError(op.Kind, op.Path, vfs.ErrCrashed)
	}
	const slash = string(filepath.Separator)
	for subdir := range r.disk.failed {
		if strings.HasPrefix(filepath.Clean(op.Path)+slash, filepath.Join(r.disk.tree.path, subdir)+slash) {
			return pathError(op.Kind, op.Path, syserr.ErrDevice)
		}
	}
	return nil
}

// do runs an operation, unless a fault prevents it.
func (r *run) do(kind vfs.Kind, path string, op func(*tree) error) error {
	_, err := get(r, kind, path, func(t *tree) (any, error) { return nil, op(t) })
	return err
}

// get is do for an operation with a result.
func get[T any](r *run, kind vfs.Kind, path string, op func(*tree) (T, error)) (none T, _ error) {
	r.disk.mu.Lock()
	defer r.disk.mu.Unlock()
	if err := r.admit(vfs.Op{Kind: kind, Path: path}); err != nil {
		return none, err
	}
	return op(r.disk.tree)
}

// Enter keeps the disk locked until Leave.
func (r *run) Enter(op vfs.Op) (err error) {
	d := r.disk
	d.mu.Lock()
	switch err = r.admit(op); {
	case err != nil:
	case d.full && op.Kind != vfs.Rename:
		err = pathError(vfs.Write, op.Path, syserr.ErrNoSpace)
	case op.Kind == vfs.Write:
		if n := d.tree.find(op.Path).node(); n != nil {
			n.modified = time.Now()
			err = d.tree.track(n)
		}
	}
	if err != nil {
		d.mu.Unlock()
	}
	return err
}

func (r *run) Leave(op vfs.Op) {
	defer r.disk.mu.Unlock()
	if op.Kind == vfs.Write {
		return
	}
	// Later, a new file could have the name and the inode of one that was just removed.
	if dir := r.disk.tree.find(op.Path).node(); dir != nil {
		_ = r.disk.tree.adoptAll(dir) // a crash repeats it, and reports the error
	}
}

func (r *run) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	kind := vfs.Open
	if flag&(os.O_CREATE|os.O_TRUNC) != 0 {
		kind = vfs.Create
	}
	return get(r, kind, name, func(t *tree) (vfs.File, error) {
		e := t.find(name)
		inner, err := vfs.OS.OpenFile(name, flag&^os.O_TRUNC, perm)
		if err != nil {
			return nil, err
		}
		f := &file{File: inner, run: r, node: e.node(), name: name, appends: flag&os.O_APPEND != 0}
		if f.node == nil {
			f.node = &node{tracked: true, exposed: true, modified: time.Now()}
			if f.node.identity, err = inner.Stat(); e.dir != nil {
				t.record(assignment{e, f.node})
			}
		} else if flag&(os.O_WRONLY|os.O_RDWR) != 0 {
			err = t.track(f.node)
		}
		if err == nil && flag&os.O_TRUNC != 0 {
			err = f.truncate(t, 0)
		}
		if err != nil {
			return nil, errors.Join(err, inner.Close())
		}
		return f, nil
	})
}

func (r *run) Create(name string) (vfs.File, error) {
	return r.OpenFile(name, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o644)
}

func (r *run) Rename(from, to string) error {
	return r.do(vfs.Rename, from, func(t *tree) error {
		source, target := t.find(from), t.find(to)
		if err := r.admit(vfs.Op{Kind: vfs.Stat, Path: to}); err != nil {
			return err
		}
		if err := t.beforeRemoval(target.node()); err != nil {
			return err
		}
		if err := os.Rename(from, to); err != nil || source.dir == nil || target.dir == nil {
			return err
		}
		if source.dir != target.dir { // a durable file must not vanish with a new directory
			for e := target.dir.at; e.dir != nil; e = e.dir.at {
				t.commitEntry(e)
			}
		}
		t.record(assignment{source, nil}, assignment{target, source.node()})
		return nil
	})
}

func (r *run) Remove(name string) error {
	return r.do(vfs.Remove, name, func(t *tree) error {
		e := t.find(name)
		if err := t.beforeRemoval(e.node()); err != nil {
			return err
		}
		if err := os.Remove(name); err != nil || e.dir == nil {
			return err
		}
		t.record(assignment{e, nil})
		return nil
	})
}

// RemoveAll removes one file after the other, so a crash can interrupt it.
func (r *run) RemoveAll(name string) error {
	entries, _ := r.ReadDir(name) // Remove reports an error that matters
	for _, e := range entries {
		if err := r.RemoveAll(filepath.Join(name, e.Name())); err != nil {
			return err
		}
	}
	if err := r.Remove(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (r *run) MkdirAll(name string, perm fs.FileMode) error {
	name = filepath.Clean(name)
	if _, err := r.Stat(filepath.Dir(name)); errors.Is(err, fs.ErrNotExist) {
		if err := r.MkdirAll(filepath.Dir(name), perm); err != nil {
			return err
		}
	}
	return r.do(vfs.Mkdir, name, func(t *tree) error {
		e := t.find(name)
		if e.dir == nil || e.node() != nil {
			return os.MkdirAll(name, perm)
		}
		if r.disk.full {
			return pathError(vfs.Mkdir, name, syserr.ErrNoSpace)
		}
		err := os.Mkdir(name, perm)
		if err == nil {
			t.record(assignment{e, newDir()})
		}
		return err
	})
}

func (r *run) ReadDir(name string) ([]fs.DirEntry, error) {
	return get(r, vfs.ReadDir, name, func(*tree) ([]fs.DirEntry, error) { return os.ReadDir(name) })
}

func (r *run) Stat(name string) (fs.FileInfo, error) {
	return get(r, vfs.Stat, name, func(t *tree) (fs.FileInfo, error) {
		return t.find(name).node().withTime(os.Stat(name))
	})
}

func (r *run) Truncate(name string, size int64) error {
	f, err := r.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Truncate(size)
}

func (r *run) SyncDir(name string) error {
	return r.do(vfs.SyncDir, name, func(t *tree) error {
		if dir := t.find(name).node(); dir != nil {
			t.syncDir(dir)
			return nil
		}
		_, err := os.Stat(name)
		return err
	})
}

func (r *run) Statfs(name string) (vfs.Space, error) {
	return get(r, vfs.Statfs, name, func(*tree) (vfs.Space, error) {
		_, err := os.Stat(name)
		return r.disk.spaceOf(name), err
	})
}

func (r *run) Lock(name string) (io.Closer, error) {
	return get(r, vfs.Lock, name, func(*tree) (io.Closer, error) {
		held, err := vfs.OS.Lock(name)
		if err != nil {
			return nil, err
		}
		l := &lock{r}
		r.locks[l] = held
		return l, nil
	})
}

// lock is a file lock that a crash releases.
type lock struct{ run *run }

func (l *lock) Close() error {
	l.run.disk.mu.Lock()
	defer l.run.disk.mu.Unlock()
	held, ok := l.run.locks[l]
	if !ok {
		return nil
	}
	delete(l.run.locks, l)
	return held.Close()
}
