package wal

import (
	"errors"
	"io/fs"
	"strings"

	"weir/wal/vfs"
)

// Windows refuses to rename a directory while a file in it is open, and to replace an open file. A
// consumer can keep a file open for as long as it takes to send records. In these cases, the files
// of a log are changed one after the other.

// replacedSuffix is the suffix of a data file that compaction replaces while a reader uses it.
const replacedSuffix = ".replaced"

// moveLog renames the directory of a log, and closes its files for that. The caller holds the log's
// mutex.
func (d *Dir) moveLog(l *Log, to string) error {
	l.leaving.Store(true)
	if l.handle != nil && !l.handle.closeFile() {
		l.closeHandle()
	}
	if v := l.view.Load(); v != nil {
		for _, s := range v.segs {
			s.closeFD(false)
		}
	}
	return d.fs.Rename(l.path, to)
}

// removeInPlace removes the files of a log under their own names. The newest records go first, so a
// crash leaves the beginning of the log.
func (f *files) removeInPlace() error {
	after, err := f.filesAfter(0)
	for i := len(after) - 1; i >= 0 && err == nil; i-- {
		err = f.removeDataFile(after[i])
	}
	return errors.Join(err, f.dir.fs.RemoveAll(f.path))
}

// replaceDataFile gives a compacted file the name of a data file. If a reader uses the old file, it
// gets another name first. After a crash in between, the log has the old file (restoreReplaced).
func (f *files) replaceDataFile(compacted string, index uint64) error {
	fsys := f.dir.fs
	name := f.segmentPath(index)
	err := fsys.Rename(compacted, name)
	if !vfs.IsInUse(err) {
		return err
	}
	old := f.path + "/" + segmentName(index) + replacedSuffix
	if err := fsys.Rename(name, old); err != nil {
		return err
	}
	if err := fsys.Rename(compacted, name); err != nil {
		return errors.Join(err, fsys.Rename(old, name))
	}
	return fsys.Remove(old)
}

// restoreReplaced gives data files their names back after a crash in replaceDataFile. own are the
// entries of the log's directory. It reports whether it has restored a file.
func (f *files) restoreReplaced(own []fs.DirEntry) (bool, error) {
	restored := false
	for _, e := range own {
		segment, found := strings.CutSuffix(e.Name(), replacedSuffix)
		if !found {
			continue
		}
		old, name := f.path+"/"+e.Name(), f.walPath()+"/"+segment
		_, err := f.dir.fs.Stat(name)
		switch {
		case err == nil:
			err = f.dir.fs.Remove(old)
		case notExist(err):
			err = f.dir.fs.Rename(old, name)
			restored = true
		}
		if err != nil {
			return false, err
		}
	}
	return restored, nil
}
