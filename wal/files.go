package wal

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"weir/wal/vfs"
)

// files are the files of a log:
//
//	NAME/wal/NNN             data files, in the format of tidwall/wal
//	NAME/NNN.idx             sidecars (sidecar.go)
//	NAME/OFFSET.snapshot     snapshots (snapshot.go)
//	NAME/OFFSET.aborted      aborted transactions (aborted.go)
//	NAME/NNN-OFFSET.base     base markers (truncate.go)
//	NAME/OFFSET.start        a copy of the log start (startfile.go)
//	NAME/cut-MS/             batches that recovery has cut off (cuttail.go)
//	NAME/truncate            an unfinished truncation (truncate.go)
type files struct {
	dir  *Dir
	name string
	path string

	exists   atomic.Bool // the log has its directories
	leaving  atomic.Bool // the directories are being renamed or removed, or were
	dirDirty atomic.Bool // names in the data directory have changed since the last sync
	dirNew   atomic.Bool // the directories themselves have not been synced
	// The name of the first data file is durable, so another file may be created.
	firstNameSynced atomic.Bool
	// syncing is held while names are synced. A caller that then finds no changed names knows that
	// all names are durable.
	syncing sync.Mutex

	// marker is nil if the first segment determines where the log begins.
	marker atomic.Pointer[baseMarker]

	startFileAt int64 // the offset of the start file, or 0; guarded by the log's mutex

	// names is held while the data directory is listed or files are removed from it, because
	// listing fails if a file vanishes.
	names sync.Mutex
}

func (f *files) walPath() string { return f.path + "/" + dataDir }

func (f *files) segmentPath(index uint64) string { return f.walPath() + "/" + segmentName(index) }

// makeDirs creates the directories and the first file of a new log, so that tidwall/wal never has
// to create them.
func (f *files) makeDirs(first uint64) error {
	if f.exists.Load() {
		return nil
	}
	if err := f.makeEmptyDirs(); err != nil {
		return err
	}
	if err := f.createFile(first); err != nil {
		return err
	}
	f.exists.Store(true)
	return nil
}

// makeEmptyDirs creates the directories of a new log. The caller creates the first file.
func (f *files) makeEmptyDirs() error {
	d := f.dir
	if err := d.journal.syncRemoval(f.name); err != nil {
		return err
	}
	for _, path := range [...]string{f.path, f.walPath()} {
		if err := d.fs.MkdirAll(path, 0o755); err != nil {
			return err
		}
	}
	d.createdDirs.Add(1)
	f.dirNew.Store(true)
	return nil
}

// createFile creates an empty data file. It does nothing if the file exists.
func (fl *files) createFile(index uint64) error {
	f, err := fl.openFile(index, os.O_CREATE)
	if err != nil {
		return err
	}
	return f.Close()
}

// openFile opens a data file for writing. It creates a missing file if create is os.O_CREATE, and
// not if create is 0.
func (fl *files) openFile(index uint64, create int) (vfs.File, error) {
	f, err := fl.dir.fs.OpenFile(fl.segmentPath(index), os.O_WRONLY|create, 0o644)
	if err == nil && create != 0 {
		fl.dirDirty.Store(true)
	}
	return f, err
}

// filesAfter returns the indexes of the data files after index, in order.
func (f *files) filesAfter(index uint64) ([]uint64, error) {
	entries, err := f.dir.fs.ReadDir(f.walPath())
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
func (fl *files) cutFiles(segs []*segment, first vfs.File, pos int64) error {
	fl.dirDirty.Store(true)
	closeSegments(segs)
	if err := fl.dropSidecars(segs); err != nil {
		return err
	}
	for _, s := range slices.Backward(segs[1:]) {
		if err := fl.removeDataFile(s.index); err != nil {
			return err
		}
	}
	if len(segs) > 1 {
		if err := fl.syncNames(); err != nil {
			return err
		}
	}
	if err := first.Truncate(pos); err != nil {
		return err
	}
	return syncOrNil(first.Sync())
}

func (f *files) removeDataFile(index uint64) error {
	f.names.Lock()
	defer f.names.Unlock()
	err := f.dir.fs.Remove(f.segmentPath(index))
	if notExist(err) {
		return nil
	}
	return err
}

// unlinkSegments removes the files of closed segments, oldest first. Before that, it makes the
// names of the remaining files durable.
func (f *files) unlinkSegments(segs []*segment) error {
	if len(segs) == 0 {
		return nil
	}
	if err := f.syncNames(); err != nil {
		return err
	}
	f.dirDirty.Store(true)
	for _, s := range segs {
		if err := f.removeDataFile(s.index); err != nil {
			return err
		}
		if err := f.dir.fs.Remove(f.sidecarPath(s.index)); err != nil && !notExist(err) {
			return err
		}
	}
	return nil
}

// syncFirstName makes the name of the first data file durable. Otherwise a crash could lose this
// file and keep the next, as if the beginning of the log had been deleted.
func (f *files) syncFirstName() error {
	if f.firstNameSynced.Load() {
		return nil
	}
	return f.syncNames()
}

// syncNames makes the names of new files, and the removal of old ones, durable.
func (f *files) syncNames() error {
	d := f.dir
	f.syncing.Lock()
	defer f.syncing.Unlock()
	if f.dirDirty.Swap(false) {
		if err := d.fs.SyncDir(f.walPath()); err != nil {
			f.dirDirty.Store(true)
			return syncError(err)
		}
		f.firstNameSynced.Store(true)
	}
	if f.dirNew.Swap(false) {
		if err := errors.Join(d.fs.SyncDir(f.path), d.syncRoot()); err != nil {
			f.dirNew.Store(true)
			return syncError(err)
		}
	}
	return nil
}

// failUnlessRebuildable is like fail, but for files that can be rebuilt. It takes the directory
// offline only if the disk itself fails.
func (f *files) failUnlessRebuildable(op string, err error) error {
	var fsync *fsyncError
	if errors.As(err, &fsync) || errors.Is(err, syscall.EIO) || notExist(err) && f.leaving.Load() {
		return f.fail(op+" of", err)
	}
	return fmt.Errorf("%s of %s: %w", op, f.path, err)
}

// fail takes the directory offline after a disk error. Errors about files that were removed or
// truncated in the meantime do not count.
func (f *files) fail(op string, err error) error {
	if errors.Is(err, errGone) {
		return err
	}
	if notExist(err) && f.leaving.Load() {
		return fmt.Errorf("%s: %w", f.path, ErrClosed)
	}
	return f.dir.fail(op+" "+f.path, err)
}
