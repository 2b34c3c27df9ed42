package vfs

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"weir/internal/sys/syserr"
)

// Move is like fsys.Rename, but also moves a directory that is part of a container's image, which
// overlayfs cannot rename. It then creates the target, which must not exist, and moves the entries in
// descending order of their names. That is not atomic: after a crash, each file is in one of the two
// directories, and the source has the first segments of a log.
func Move(fsys FS, from, to string) error {
	err := fsys.Rename(from, to)
	if !syserr.IsCrossDevice(err) {
		return err
	}
	info, failed := fsys.Stat(from)
	if failed != nil || !info.IsDir() {
		return errors.Join(err, failed)
	}
	if _, failed := fsys.Stat(to); !errors.Is(failed, fs.ErrNotExist) {
		return errors.Join(err, failed)
	}
	if err := fsys.MkdirAll(to, info.Mode().Perm()); err != nil {
		return err
	}
	if err := fsys.SyncDir(filepath.Dir(to)); err != nil {
		return err
	}
	// An index that is being written in the background can appear or vanish meanwhile.
	for range maxMovePasses {
		if err = moveEntries(fsys, from, to); err != nil {
			return err
		}
		if err = fsys.Remove(from); err == nil {
			return nil
		}
	}
	return err
}

const maxMovePasses = 10

func moveEntries(fsys FS, from, to string) error {
	entries, err := fsys.ReadDir(from)
	if err != nil {
		return err
	}
	for _, e := range slices.Backward(entries) {
		err := Move(fsys, filepath.Join(from, e.Name()), filepath.Join(to, e.Name()))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return fsys.SyncDir(to)
}
