package wal

import (
	"fmt"
)

// The empty file OFFSET.start is a second copy of the log start, so that deleted records stay
// deleted if the checkpoint is damaged. Because it is only a name, it can be changed on a full
// disk. It may lag behind the log start, but it is never above it.
const startSuffix = ".start"

func (f *files) startPath(offset int64) string {
	return fmt.Sprintf("%s/%020d%s", f.path, offset, startSuffix)
}

// copyStart raises the start file to a log start that no crash can take back. The caller holds the
// log's mutex. A failure only leaves the checkpoint without its copy.
func (l *Log) copyStart(offset int64, sync bool) {
	err := l.raiseStartFile(min(offset, l.start.Load()))
	if err == nil && sync {
		err = l.dir.fs.SyncDir(l.path)
	}
	if err != nil {
		l.dir.log.Warn("could not save a copy of the log start", "log", l.name, "error", err)
	}
}

// raiseStartFile raises the start file to offset, without a sync. The caller holds the log's mutex.
func (f *files) raiseStartFile(offset int64) error {
	if offset <= f.startFileAt || !f.exists.Load() || f.leaving.Load() {
		return nil
	}
	if f.startFileAt > 0 {
		err := f.dir.fs.Rename(f.startPath(f.startFileAt), f.startPath(offset))
		if !notExist(err) {
			if err == nil {
				f.startFileAt = offset
			}
			return err
		}
	}
	file, err := f.dir.fs.Create(f.startPath(offset))
	if err != nil {
		return err
	}
	f.startFileAt = offset
	return file.Close()
}

// removeStartFile durably removes the start file before the log start falls to offset. The caller
// holds the log's mutex.
func (f *files) removeStartFile(offset int64) error {
	if f.startFileAt <= offset {
		return nil
	}
	if err := f.dir.fs.Remove(f.startPath(f.startFileAt)); err != nil && !notExist(err) {
		return err
	}
	if err := f.dir.fs.SyncDir(f.path); err != nil {
		return syncError(err)
	}
	f.startFileAt = 0
	return nil
}
