package wal

import (
	"fmt"
	"math/rand/v2"

	"weir/internal/sys/direntry"
	"weir/wal/vfs"
)

// Stray is a log that SetAside has renamed.
type Stray struct {
	Path string
	Size int64 // of all its files, in bytes
}

// SetAside takes a log out of the directory as Remove does, but keeps its files, and returns their
// new path. It does not read them, so the log may be damaged. Renaming the path back while the
// directory is closed restores the log, without its hints and with the log start offset of its
// first segment. The log must not be in use.
func (d *Dir) SetAside(name string) (path string, err error) {
	return d.setAside(name, d.journal.removeLog)
}

func (d *Dir) setAside(name string, dropState func(name string) error) (path string, err error) {
	l, err := d.Log(name)
	if err == nil {
		err = d.offlineForGood()
	}
	if err != nil {
		return "", err
	}
	defer l.flush.blockSyncs()()
	l.mu.Lock()
	defer l.mu.Unlock()
	path = d.path + "/" + direntry.Renamed(name, direntry.StraySuffix, rand.Uint64())
	// The state goes first, for the same reason as in Remove. The rename needs no sync: if a crash
	// undoes it, the log is found again.
	l.flush.forgetLog()
	if err = dropState(name); err == nil {
		l.closeForMove()
		err = vfs.Move(d.fs, l.path, path)
	}
	if err != nil {
		l.leaving.Store(false)
		l.flush.ended.Store(false)
		return "", fmt.Errorf("keep %s as a stray log: %w", l.path, err)
	}
	l.closeForGood()
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.logs, name)
	return path, nil
}

// Strays returns the stray logs of the directory, sorted by path.
func (d *Dir) Strays() ([]Stray, error) { return ListStrays(d.fs, d.path) }

// ListStrays returns the stray logs of a log directory, which need not be open.
func ListStrays(fsys vfs.FS, dir string) ([]Stray, error) {
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("list stray logs: %w", err)
	}
	var strays []Stray
	for _, e := range entries {
		if direntry.KindOf(e) != direntry.StrayLog {
			continue
		}
		stray := Stray{Path: dir + "/" + e.Name()}
		if stray.Size, err = TreeSize(fsys, stray.Path); err != nil {
			return nil, fmt.Errorf("list stray logs: %w", err)
		}
		strays = append(strays, stray)
	}
	return strays, nil
}

// TreeSize returns the size of the files below a directory, which the operator may be removing.
func TreeSize(fsys vfs.FS, dir string) (int64, error) {
	entries, err := fsys.ReadDir(dir)
	if err != nil && !notExist(err) {
		return 0, err
	}
	var total int64
	for _, e := range entries {
		if e.IsDir() {
			size, err := TreeSize(fsys, dir+"/"+e.Name())
			if err != nil {
				return 0, err
			}
			total += size
		} else if info, err := e.Info(); err == nil {
			total += info.Size()
		} else if !notExist(err) {
			return 0, err
		}
	}
	return total, nil
}
