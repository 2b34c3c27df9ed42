package vfs

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"weir/internal/sys/syserr"
)

// WindowsRules returns a file system for tests on Linux that refuses what Windows refuses:
//
//   - A directory cannot be renamed while a file in it is open.
//   - A rename cannot replace an open file.
//   - An open file can be renamed or removed only if it was opened through this file system, as OS
//     does on Windows. Libraries open files without that permission.
//   - A file can be synced only if it was opened for writing.
//   - A file that was opened for appending can be truncated only by its name.
//
// It finds the files of libraries among the descriptors of the process.
func WindowsRules(inner FS) FS {
	return &windowsRules{FS: inner, shared: map[uintptr]fileID{}}
}

type windowsRules struct {
	FS
	mu sync.Mutex
	// shared has the files that may be renamed and removed while they are open, by descriptor. An
	// entry may be outdated, because Unwrap lets others close a file.
	shared map[uintptr]fileID
}

func (w *windowsRules) OpenFile(name string, flag int, perm fs.FileMode) (File, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f, err := w.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		f.Close()
		return nil, err
	}
	w.shared[f.Fd()] = idOf(info.Sys().(*syscall.Stat_t))
	return &ruledFile{File: f, rules: w, name: name, flag: flag}, nil
}

func (w *windowsRules) Create(name string) (File, error) {
	return w.OpenFile(name, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o644)
}

func (w *windowsRules) Rename(from, to string) error {
	return retryInUse(func() error { return w.tryRename(from, to) })
}

func (w *windowsRules) tryRename(from, to string) error {
	info, err := os.Lstat(from)
	if err != nil {
		return err
	}
	w.mu.Lock() // this process opens and closes no other file meanwhile
	defer w.mu.Unlock()
	err = w.checkClosed(from, info.IsDir())
	if err == nil {
		err = w.checkClosed(to, true)
	}
	if err != nil {
		return &os.LinkError{Op: "rename", Old: from, New: to, Err: err}
	}
	return TryRename(w.FS, from, to)
}

func (w *windowsRules) Remove(name string) error { return w.remove(name, w.FS.Remove) }

func (w *windowsRules) RemoveAll(name string) error { return w.remove(name, w.FS.RemoveAll) }

func (w *windowsRules) remove(name string, remove func(string) error) error {
	return retryInUse(func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if err := w.checkClosed(name, false); err != nil {
			return &fs.PathError{Op: "remove", Path: name, Err: err}
		}
		return remove(name)
	})
}

// checkClosed returns an error if this process has opened a file at or below path. Without all,
// files that others may remove do not count. Directories are open only while they are read or
// synced, and do not count either.
func (w *windowsRules) checkClosed(path string, all bool) error {
	names := map[fileID]string{}
	err := filepath.WalkDir(path, func(name string, e fs.DirEntry, err error) error {
		var st syscall.Stat_t
		if err == nil && !e.IsDir() && syscall.Lstat(name, &st) == nil {
			names[idOf(&st)] = name
		}
		return nil // what cannot be listed cannot be changed either, with a better error
	})
	if err != nil || len(names) == 0 {
		return err
	}
	slots, err := descriptorSlots()
	for fd := range slots {
		var st syscall.Stat_t
		if syscall.Fstat(fd, &st) != nil {
			continue
		}
		id := idOf(&st)
		if name, ok := names[id]; ok && (all || w.shared[uintptr(fd)] != id) {
			return fmt.Errorf("%s: %w", name, syserr.ErrInUse)
		}
	}
	return err
}

type fileID struct{ device, inode uint64 }

func idOf(st *syscall.Stat_t) fileID { return fileID{uint64(st.Dev), st.Ino} }

// descriptorSlots returns the size of the process's table of file descriptors. Trying each slot is
// several times cheaper than listing /proc/self/fd.
func descriptorSlots() (slots int, err error) {
	status, err := os.ReadFile("/proc/self/status")
	if err == nil {
		_, rest, _ := strings.Cut(string(status), "FDSize:")
		_, err = fmt.Sscan(rest, &slots)
	}
	return slots, err
}

type ruledFile struct {
	File
	rules *windowsRules
	name  string
	flag  int
}

func (f *ruledFile) Sync() error {
	if f.flag&(os.O_WRONLY|os.O_RDWR) == 0 {
		return &fs.PathError{Op: "sync", Path: f.name, Err: fs.ErrPermission}
	}
	return f.File.Sync()
}

func (f *ruledFile) Truncate(size int64) error {
	if f.flag&os.O_APPEND != 0 {
		return &fs.PathError{Op: "truncate", Path: f.name, Err: fs.ErrPermission}
	}
	return f.File.Truncate(size)
}

func (f *ruledFile) Close() error {
	f.rules.mu.Lock()
	defer f.rules.mu.Unlock()
	delete(f.rules.shared, f.Fd())
	return f.File.Close()
}

func (f *ruledFile) unwrap() *os.File { return Unwrap(f.File) }
