package wal

import (
	"errors"
	"fmt"
	"os"
)

// Rename gives a log a new, unused name. The log is durable when Rename returns, and after a crash
// it has one of the two names. Log returns a new object for the new name, and the old object is
// closed. The log must not be changed during the call.
func (d *Dir) Rename(from, to string) error {
	l, err := d.Log(from)
	if err == nil {
		_, err = d.Log(to)
	}
	if err == nil {
		err = l.ensureLoaded()
	}
	if err != nil {
		return err
	}
	if !l.exists.Load() {
		return fmt.Errorf("rename %s: %w", l.path, os.ErrNotExist)
	}
	if _, err := d.fs.Stat(d.path + "/" + to); !notExist(err) {
		return fmt.Errorf("rename %s to %s: %w", l.path, to, errors.Join(os.ErrExist, err))
	}
	if err := l.saveAll(); err != nil {
		return err
	}
	defer l.flush.blockSyncs()()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkUsable(); err != nil {
		return err
	}
	if err := d.renameLog(l, to); err != nil {
		l.SetHint(renamingHint, 0)
		return d.fail("rename "+l.path+" to "+to, err)
	}
	return nil
}

// renameLog renames l. The caller has synced l and prevents other changes and syncs.
func (d *Dir) renameLog(l *Log, to string) error {
	// Save the state under the new name first. Otherwise records below the log start could
	// reappear.
	l.hints.set(renamingHint, 1)
	st := l.flush.checkpointState()
	if err := d.journal.writeStates(map[string]state{l.name: st, to: st}); err != nil {
		return err
	}
	if err := d.journal.sync(); err != nil {
		return err
	}
	if err := d.moveLog(l, d.path+"/"+to); err != nil {
		l.leaving.Store(false)
		return err
	}
	if err := d.fs.SyncDir(d.path); err != nil {
		return markLasting(syncError(err))
	}
	l.flush.forgetLog()
	if err := d.journal.removeLog(l.name); err != nil {
		return markLasting(err)
	}
	st.source = nil
	delete(st.hints, renamingHint)
	if err := d.journal.writeStates(map[string]state{to: st}); err != nil {
		return markLasting(err)
	}
	l.closeForGood()
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.logs, l.name)
	delete(d.logs, to) // a Log for this name may exist, but it has no files
	return nil
}

// forgetLog prevents concurrent changes of the checkpoint from adding the log again.
func (f *flusher) forgetLog() {
	f.mu.Lock()
	f.generation.Add(1)
	f.ended.Store(true)
	f.mu.Unlock()
}
