package wal

import (
	"fmt"
)

// The empty file OFFSET.start is a second copy of the log start, so that deleted records stay
// deleted if the checkpoint is damaged. Because it is only a name, it can be changed on a full
// disk. It may lag behind the log start, but it is never above it.
const startSuffix = ".start"

func (l *Log) startPath(offset int64) string {
	return fmt.Sprintf("%s/%020d%s", l.path, offset, startSuffix)
}

// copyStart raises the start file to a log start that no crash can take back. The caller holds the
// log's mutex. A failure only leaves the checkpoint without its copy.
func (l *Log) copyStart(offset int64, sync bool) {
	err := l.raiseStartFile(min(offset, l.start.Load()))
	if err == nil && sync {
		err = l.dir.fs.SyncDir(l.path)
	}
	if err != nil {
		l.dir.log.Warn("could not save a copy of the log start offset", "log", l.name, "error", err)
	}
}

// raiseStartFile raises the start file to offset, without a sync. The caller holds the log's mutex.
func (l *Log) raiseStartFile(offset int64) error {
	if offset <= l.startFileAt || !l.exists.Load() || l.leaving.Load() {
		return nil
	}
	if l.startFileAt > 0 {
		err := l.dir.fs.Rename(l.startPath(l.startFileAt), l.startPath(offset))
		if !notExist(err) {
			if err == nil {
				l.startFileAt = offset
			}
			return err
		}
	}
	file, err := l.dir.fs.Create(l.startPath(offset))
	if err != nil {
		return err
	}
	l.startFileAt = offset
	return file.Close()
}

// removeStartFile durably removes the start file before the log start falls to offset. The caller
// holds the log's mutex.
func (l *Log) removeStartFile(offset int64) error {
	if l.startFileAt <= offset {
		return nil
	}
	if err := l.dir.fs.Remove(l.startPath(l.startFileAt)); err != nil && !notExist(err) {
		return err
	}
	if err := l.dir.fs.SyncDir(l.path); err != nil {
		return syncError(err)
	}
	l.startFileAt = 0
	return nil
}
