package wal

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"

	"weir/wal/vfs"
)

// stateOf returns a copy of a log's state.
func (j *journal) stateOf(name string) (state, bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	st := j.states[name]
	if st == nil {
		return state{}, false
	}
	out := *st
	out.hints = maps.Clone(st.hints)
	return out, true
}

// logSizes returns the names and sizes of all logs with a state.
func (j *journal) logSizes() map[string]int64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	out := make(map[string]int64, len(j.states))
	for name, st := range j.states {
		out[name] = st.size
	}
	return out
}

// writeStates writes states, except those that are older than a truncation, a removal or another
// state of their log. They survive a crash of the process immediately, and a crash of the machine
// after sync.
func (j *journal) writeStates(sts map[string]state) error {
	if len(sts) == 0 {
		return nil
	}
	var rec []byte
	j.mu.Lock()
	defer j.mu.Unlock()
	for name, st := range sts {
		if st.source != nil &&
			(st.source.ended.Load() || st.source.generation.Load() != st.generation) {
			continue
		}
		if old := j.states[name]; old != nil && st.source != nil && st.serial < old.serial {
			continue
		}
		st.hints = maps.Clone(st.hints)
		if st.source != nil {
			st.source.addProposedStart(&st)
		}
		st.source = nil
		j.dropState(name)
		j.states[name] = &st
		head := len(rec)
		rec = appendState(rec, name, &st)
		j.liveBytes += int64(len(rec) - head)
	}
	if len(rec) == 0 {
		return nil
	}
	return j.appendRecord(rec)
}

// syncInherited makes the records durable that openJournal has read. A killed process may have left
// a lowered position or a removal in the page cache. If files were changed on that basis, a power
// failure would restore the older state, and the log would look damaged.
func (j *journal) syncInherited() error {
	f, err := j.fs.OpenFile(j.path(), os.O_WRONLY, 0)
	if notExist(err) {
		return nil
	}
	if err == nil {
		err = errors.Join(f.Sync(), f.Close())
	}
	if err != nil {
		return fmt.Errorf("sync checkpoint: %w", err)
	}
	return nil
}

// checkPresent returns an error if the file was removed from the directory.
func (j *journal) checkPresent() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.file == nil {
		return nil
	}
	_, err := j.fs.Stat(j.path())
	return err
}

// removeLog removes the state of a log. Before a log with the same name is created, call
// syncRemoval.
func (j *journal) removeLog(name string) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.states[name] == nil {
		return nil
	}
	j.dropState(name)
	j.removed[name] = j.written + 1
	err := j.appendRecord(appendRemoved(nil, name))
	if isSpace(err) {
		// The disk is full, and removing the log frees space.
		j.closeFile()
		return nil
	}
	return err
}

// syncRemoval makes the removal of a log durable, if there was one. Only the first record of a new
// log with the same name waits for this.
func (j *journal) syncRemoval(name string) error {
	j.mu.Lock()
	_, removed := j.removed[name]
	j.mu.Unlock()
	if !removed {
		return nil
	}
	return j.sync()
}

// syncRemovals makes the removals of all logs durable.
func (j *journal) syncRemovals() error {
	j.mu.Lock()
	n := len(j.removed)
	j.mu.Unlock()
	if n == 0 {
		return nil
	}
	return j.sync()
}

// appendRecord appends a record. It rewrites the file if it cannot append to it, or if the file has
// grown too large. The states must contain the record already.
func (j *journal) appendRecord(rec []byte) error {
	j.written++
	if j.file == nil || j.size+int64(len(rec)) > 2*j.liveBytes+journalSlack {
		return j.rewriteFile()
	}
	n, err := j.file.Write(rec)
	if err == nil {
		j.size += int64(n)
		return nil
	}
	if n > 0 {
		// Cut off the incomplete record, which would hide the records after it.
		if cut := j.fs.Truncate(j.path(), j.size); cut != nil {
			j.closeFile()
		}
	}
	j.missing = true
	return fmt.Errorf("write checkpoint: %w", err)
}

// rewriteFile durably replaces the file with one that contains only the current states. Both files
// are closed for the rename, because Windows refuses it otherwise.
func (j *journal) rewriteFile() error {
	j.missing = true // until everything has succeeded
	tmp := j.path() + tmpSuffix
	f, err := j.fs.Create(tmp)
	if err != nil {
		return fmt.Errorf("rewrite checkpoint: %w", err)
	}
	var all []byte
	for name, st := range j.states {
		all = appendState(all, name, st)
	}
	_, err = f.Write(all)
	if err == nil {
		err = f.Sync()
	}
	f.Close()
	if err != nil {
		return fmt.Errorf("rewrite checkpoint: %w", err)
	}
	j.closeFile()
	if err := j.fs.Rename(tmp, j.path()); err != nil {
		return fmt.Errorf("rewrite checkpoint: %w", err)
	}
	if j.file, err = j.fs.OpenFile(j.path(), os.O_WRONLY|os.O_APPEND, 0); err != nil {
		j.file = nil
		return fmt.Errorf("rewrite checkpoint: %w", err)
	}
	j.size = int64(len(all))
	j.liveBytes = int64(len(all))
	if err := j.fs.SyncDir(j.dir); err != nil {
		return fmt.Errorf("rewrite checkpoint: %w", syncError(err))
	}
	j.missing = false
	clear(j.removed)
	return nil
}

// sync returns when all records that were written before the call are durable. Concurrent callers
// share one sync.
func (j *journal) sync() error {
	j.mu.Lock()
	want := j.written
	j.mu.Unlock()
	j.syncMu.Lock()
	defer j.syncMu.Unlock()
	if j.synced >= want {
		return nil
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.file == nil || j.missing {
		if err := j.rewriteFile(); err != nil {
			return err
		}
	}
	// Records can be written during the sync, so that removals of logs do not wait for it.
	file, written := j.file, j.written
	j.inUse.Lock()
	j.mu.Unlock()
	err := file.Sync()
	j.inUse.Unlock()
	j.mu.Lock()
	if err != nil {
		return fmt.Errorf("sync checkpoint: %w", syncError(err))
	}
	j.synced = written
	maps.DeleteFunc(j.removed, func(_ string, record uint64) bool { return record <= written })
	return nil
}

func (j *journal) close() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.closeFile()
}

// closeFile closes the file. The next record then rewrites it.
func (j *journal) closeFile() {
	j.inUse.Lock()
	defer j.inUse.Unlock()
	if j.file != nil {
		j.file.Close()
		j.file = nil
	}
}

// readAll returns the contents of a file.
func readAll(fsys vfs.FS, name string) ([]byte, error) {
	defer takeBrief(fsys).release()
	f, err := fsys.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	data := make([]byte, info.Size())
	n, err := f.ReadAt(data, 0)
	if err == io.EOF {
		err = nil
	}
	return data[:n], err
}

// writeWhole replaces a file through a temporary file. If sync is set, the contents are durable.
// The name is durable only after the directory is synced.
func writeWhole(fsys vfs.FS, name string, data []byte, sync bool) error {
	defer takeBrief(fsys).release()
	tmp := name + tmpSuffix
	f, err := fsys.Create(tmp)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err == nil && sync {
		if err = f.Sync(); err != nil {
			err = syncError(err)
		}
	}
	closing := f.Close()
	if err == nil {
		err = closing
	}
	if err == nil {
		err = fsys.Rename(tmp, name)
	}
	if err != nil {
		fsys.Remove(tmp)
	}
	return err
}
