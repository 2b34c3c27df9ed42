package wal

import (
	"errors"
	"io/fs"
	"strings"

	"weir/wal/vfs"
)

// NTFS cannot rename a directory while a file in it is open, nor replace an open file. That also
// holds for Linux programs in a directory that Windows shares, as with Docker Desktop and WSL. A
// consumer can keep a file open for as long as it takes to send records. In these cases, the files
// of a log are changed one after the other.

// replacedSuffix is the suffix of a data file that compaction replaces while a reader uses it.
const replacedSuffix = ".replaced"

// moveLog renames the directory of a log. The caller holds the log's mutex.
func (d *Dir) moveLog(l *Log, to string) error {
	l.closeForMove()
	return d.fs.Rename(l.path, to)
}

// closeForMove closes the files of a log that no reader uses. The caller holds the log's mutex.
func (l *Log) closeForMove() {
	l.leaving.Store(true)
	if l.handle != nil && !l.handle.closeFile() {
		l.closeHandle()
	}
	if v := l.view.Load(); v != nil {
		for _, s := range v.segs {
			s.closeFD(false)
		}
	}
}

// removeInPlace removes the files of a log under their own names. The newest records go first, so a
// crash leaves the beginning of the log.
func (l *Log) removeInPlace() error {
	after, err := l.filesAfter(0)
	for i := len(after) - 1; i >= 0 && err == nil; i-- {
		err = l.removeDataFile(after[i])
	}
	return errors.Join(err, l.dir.fs.RemoveAll(l.path))
}

// replaceDataFile gives a compacted file the name of a data file. If a reader uses the old file, it
// gets another name first. After a crash in between, the log has the old file (restoreReplaced).
func (l *Log) replaceDataFile(compacted string, index uint64) error {
	fsys := l.dir.fs
	name := l.segmentPath(index)
	err := vfs.TryRename(l.dir.opts.FS, compacted, name)
	if !vfs.IsInUse(err) {
		return err
	}
	old := l.path + "/" + segmentName(index) + replacedSuffix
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
func (l *Log) restoreReplaced(own []fs.DirEntry) (bool, error) {
	restored := false
	for _, e := range own {
		segment, found := strings.CutSuffix(e.Name(), replacedSuffix)
		if !found {
			continue
		}
		old, name := l.path+"/"+e.Name(), l.walPath()+"/"+segment
		_, err := l.dir.fs.Stat(name)
		switch {
		case err == nil:
			err = l.dir.fs.Remove(old)
		case notExist(err):
			err = l.dir.fs.Rename(old, name)
			restored = true
		}
		if err != nil {
			return false, err
		}
	}
	return restored, nil
}
