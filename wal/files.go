package wal

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"weir/internal/sys/syserr"
	"weir/wal/vfs"
)

// The files of a log:
//
//	NAME/wal/NNN             data files, in the format of tidwall/wal
//	NAME/NNN.idx             sidecars (sidecar.go)
//	NAME/OFFSET.snapshot     snapshots (snapshot.go)
//	NAME/OFFSET.aborted      aborted transactions (aborted.go)
//	NAME/NNN-OFFSET.base     base markers (truncate.go)
//	NAME/OFFSET.start        a copy of the log start (startfile.go)
//	NAME/cut-MS/             batches that recovery or SetAsideFrom has cut off (cuttail.go)
//	NAME/truncate            an unfinished truncation (truncate.go)

func (l *Log) walPath() string { return l.path + "/" + dataDir }

func (l *Log) segmentPath(index uint64) string { return l.walPath() + "/" + segmentName(index) }

// makeDirs creates the directories and the first file of a new log, so that tidwall/wal never has
// to create them.
func (l *Log) makeDirs(first uint64) error {
	if l.exists.Load() {
		return nil
	}
	if err := l.makeEmptyDirs(); err != nil {
		return err
	}
	if err := l.createFile(first); err != nil {
		return err
	}
	l.exists.Store(true)
	return nil
}

// makeEmptyDirs creates the directories of a new log. The caller creates the first file.
func (l *Log) makeEmptyDirs() error {
	d := l.dir
	if err := d.journal.syncRemoval(l.name); err != nil {
		return err
	}
	for _, path := range [...]string{l.path, l.walPath()} {
		if err := d.fs.MkdirAll(path, 0o755); err != nil {
			return err
		}
	}
	d.createdDirs.Add(1)
	l.dirNew.Store(true)
	return nil
}

// createFile creates an empty data file. It does nothing if the file exists.
func (l *Log) createFile(index uint64) error {
	defer takeBrief(l.dir.fs).release()
	f, err := l.openFile(index, os.O_CREATE)
	if err != nil {
		return err
	}
	return f.Close()
}

// openFile opens a data file for writing. It creates a missing file if create is os.O_CREATE, and
// not if create is 0.
func (l *Log) openFile(index uint64, create int) (vfs.File, error) {
	f, err := l.dir.fs.OpenFile(l.segmentPath(index), os.O_WRONLY|create, 0o644)
	if err == nil && create != 0 {
		l.dirDirty.Store(true)
	}
	return f, err
}

// filesAfter returns the indexes of the data files after index, in order.
func (l *Log) filesAfter(index uint64) ([]uint64, error) {
	entries, err := l.dir.fs.ReadDir(l.walPath())
	if err != nil {
		return nil, err
	}
	var after []uint64
	for _, e := range entries {
		if i, ok := parseSegment(e.Name()); ok && i > index {
			after = append(after, i)
		}
	}
	return after, nil
}

// cutFiles truncates the file of the first segment to pos, and removes the files of the others.
func (l *Log) cutFiles(segs []*segment, first vfs.File, pos int64) error {
	l.dirDirty.Store(true)
	segs[0].pins.isCut.Store(true)
	closeSegments(segs)
	if err := l.dropSidecars(segs); err != nil {
		return err
	}
	for _, s := range slices.Backward(segs[1:]) {
		if err := l.removeDataFile(s.index); err != nil {
			return err
		}
	}
	if len(segs) > 1 {
		if err := l.syncNames(); err != nil {
			return err
		}
	}
	if err := first.Truncate(pos); err != nil {
		return err
	}
	return syncOrNil(first.Sync())
}

// shortenFile truncates a data file durably. Later syncs skip a segment without new entries, and
// invalid bytes that a crash brought back would cost all segments after it.
func (l *Log) shortenFile(index uint64, size int64) error {
	defer takeBrief(l.dir.fs).release()
	f, err := l.openFile(index, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.Truncate(size); err != nil {
		return err
	}
	return syncOrNil(f.Sync())
}

func (l *Log) removeDataFile(index uint64) error {
	l.names.Lock()
	defer l.names.Unlock()
	err := l.dir.fs.Remove(l.segmentPath(index))
	if notExist(err) {
		return nil
	}
	return err
}

// unlinkSegments removes the files of closed segments, oldest first. Before that, it makes the
// names of the remaining files durable.
func (l *Log) unlinkSegments(segs []*segment) error {
	if len(segs) == 0 {
		return nil
	}
	if err := l.syncNames(); err != nil {
		return err
	}
	l.dirDirty.Store(true)
	for _, s := range segs {
		if err := l.removeDataFile(s.index); err != nil {
			return err
		}
		if err := l.dir.fs.Remove(l.sidecarPath(s.index)); err != nil && !notExist(err) {
			return err
		}
	}
	return nil
}

// syncFirstName makes the name of the first data file durable. Otherwise a crash could lose this
// file and keep the next, as if the beginning of the log had been deleted.
func (l *Log) syncFirstName() error {
	if l.firstNameSynced.Load() {
		return nil
	}
	return l.syncNames()
}

// syncNames makes the names of new files, and the removal of old ones, durable.
func (l *Log) syncNames() error {
	d := l.dir
	l.syncing.Lock()
	defer l.syncing.Unlock()
	if l.dirDirty.Swap(false) {
		if err := d.fs.SyncDir(l.walPath()); err != nil {
			l.dirDirty.Store(true)
			return syncError(err)
		}
		l.firstNameSynced.Store(true)
	}
	if l.dirNew.Swap(false) {
		if err := errors.Join(d.fs.SyncDir(l.path), d.syncRoot()); err != nil {
			l.dirNew.Store(true)
			return syncError(err)
		}
	}
	return nil
}

// failUnlessRebuildable is like fail, but for files that can be rebuilt. It takes the directory
// offline only if the disk itself fails.
func (l *Log) failUnlessRebuildable(op string, err error) error {
	var fsync *fsyncError
	if errors.As(err, &fsync) || syserr.IsDevice(err) || notExist(err) && l.leaving.Load() {
		return l.fail(op+" of", err)
	}
	return fmt.Errorf("%s of %s: %w", op, l.path, err)
}

// fail takes the directory offline after a disk error. Errors about files that were removed or
// truncated in the meantime do not count.
func (l *Log) fail(op string, err error) error {
	if errors.Is(err, errGone) {
		return err
	}
	if notExist(err) && l.leaving.Load() {
		return fmt.Errorf("%s: %w", l.path, ErrClosed)
	}
	return l.dir.fail(op+" "+l.path, err)
}
