package wal

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/sys/budget"
	"weir/internal/sys/direntry"
	"weir/internal/sys/syserr"
	"weir/internal/sys/workdir"
	"weir/wal/vfs"
)

const (
	lockName     = direntry.Lock
	tmpSuffix    = direntry.TempSuffix
	deleteSuffix = direntry.DeleteSuffix
	maxNameLen   = direntry.MaxName
	// deletedNameLen is the length of what Remove appends to a name: a random part and
	// deleteSuffix.
	deletedNameLen = direntry.RandomLen + len(deleteSuffix)

	indexCacheBytes = 16 << 20 // size of the indexes of sealed segments in memory
	tailBudgetBytes = 256 << 20
	workers         = 8  // number of files that are synced concurrently
	closers         = 64 // the same in Close, where no client has to wait for the disk meanwhile
)

// Dir is a log directory, with its lock, checkpoint, open files and logs. It is safe for concurrent
// use.
type Dir struct {
	path string
	fs   vfs.FS
	opts Options
	log  *slog.Logger
	lock io.Closer

	journal  *journal
	health   health
	space    space
	cutTails cutTails

	// checkpointing is held by Checkpoint, which must also wait for the changes that a concurrent
	// call has taken.
	checkpointing sync.Mutex

	mu     sync.Mutex
	logs   map[string]*Log
	dirty  map[string]struct{} // names of the logs that the next checkpoint saves
	closed bool

	writers   clockCache[*Log]     // files that are open for writing
	readers   clockCache[*segment] // files that are open for reading
	retired   clockCache[*segment] // removed files that are open for planned reads (pin.go)
	indexes   clockCache[*segment] // indexes of sealed segments in memory; the cost is in bytes
	tailBytes atomic.Int64         // with publicOnly: memory that tidwall/wal has for tails

	background workQueue
	loads      *slots // a load needs a buffer and several files

	// createdDirs is the number of directories that were created or renamed for deletion, and 1 for
	// those that existed.
	createdDirs atomic.Int64
	rootSync    sync.Mutex // held while the directory is synced
	syncedDirs  int64      // createdDirs at the last sync
}

// OpenDir locks and opens a log directory, and creates it if necessary. It reads the checkpoint,
// but no logs.
func OpenDir(path string, opts Options) (*Dir, error) {
	if opts.FS == nil {
		opts.FS = vfs.OS
	}
	if opts.Now == nil {
		opts.Now = time.Now
	}
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	if opts.MaxOpen <= 0 {
		opts.MaxOpen = DefaultMaxOpen
	}
	if opts.CutTailRetention == 0 {
		opts.CutTailRetention = defaultCutTailRetention
	}
	path, err := workdir.Abs(path)
	if err != nil {
		return nil, fmt.Errorf("log directory %s: %w", path, err)
	}
	d := &Dir{
		path: path,
		fs:   opts.FS,
		opts: opts,
		log:  opts.Logger.With("dir", path),
		logs: make(map[string]*Log),
	}
	if !canLendBuffers() {
		d.log.Warn("unexpected version of tidwall/wal, appends will be slower", "error", errLibrary)
		d.opts.publicOnly = true
	}
	d.initClocks()
	if opts.Budget != nil {
		d.applyBudget(opts.Budget)
	}
	if err := d.lockAndOpen(); err != nil {
		if d.lock != nil {
			d.lock.Close()
		}
		return nil, err
	}
	return d, nil
}

func (d *Dir) lockAndOpen() error {
	lock, err := d.fs.Lock(d.path + "/" + lockName)
	if notExist(err) {
		if err := makeDurable(d.fs, d.path); err != nil {
			return err
		}
		lock, err = d.fs.Lock(d.path + "/" + lockName)
	}
	if errors.Is(err, vfs.ErrLocked) {
		return fmt.Errorf("%s: %w", d.path, ErrLocked)
	}
	if err != nil {
		return fmt.Errorf("lock: %w", err)
	}
	d.lock = lock
	if err := d.checkWritable(); err != nil {
		return fmt.Errorf("not writable: %w", err)
	}
	journal, damaged, err := openJournal(d.fs, d.path)
	if err != nil {
		return err
	}
	if err := journal.syncInherited(); err != nil {
		journal.close()
		return err
	}
	d.journal = journal
	if damaged {
		d.log.Warn("checkpoint is damaged, the logs whose state it has lost will be scanned",
			"file", journal.path())
	}
	if err := d.space.init(d); err != nil {
		return err
	}
	return d.finishDeletes()
}

// makeDurable creates a directory and its missing parents, and syncs their names, so that a crash
// cannot lose the directory.
func makeDurable(fsys vfs.FS, path string) error {
	if _, err := fsys.Stat(path); !notExist(err) {
		return err
	}
	parent := filepath.Dir(path)
	if err := makeDurable(fsys, parent); err != nil {
		return err
	}
	if err := fsys.MkdirAll(path, 0o755); err != nil {
		return err
	}
	return fsys.SyncDir(parent)
}

// checkWritable creates and removes a file.
func (d *Dir) checkWritable() error {
	name := d.path + "/" + direntry.WriteProbe
	f, err := d.fs.Create(name)
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), d.fs.Remove(name))
}

// finishDeletes removes temporary files. It also removes deleted logs that a crash has left, in the
// background, and lets detached cut tails expire.
func (d *Dir) finishDeletes() error {
	entries, err := d.fs.ReadDir(d.path)
	if err != nil {
		return fmt.Errorf("log directory: %w", err)
	}
	var deleted []string
	for _, e := range entries {
		name := d.path + "/" + e.Name()
		switch direntry.KindOf(e) {
		case direntry.CutTail:
			ms, _ := direntry.ParseCutTail(e.Name())
			if _, err := d.fs.Stat(name + "/" + dataDir); notExist(err) { // a log may have such a name
				d.cutTails.add(name, ms)
			}
		case direntry.DeletedLog:
			deleted = append(deleted, e.Name())
		case direntry.Temporary:
			if err := d.fs.Remove(name); err != nil {
				return fmt.Errorf("remove leftover: %w", err)
			}
		}
	}
	if err := d.forgetDeleted(deleted, entries); err != nil {
		return err
	}
	for _, name := range deleted {
		d.unlinkLater(d.path + "/" + name)
	}
	return nil
}

// forgetDeleted removes the states of the logs that now have the names in deleted, if a crash has
// lost the records of their removal. entries are those of the directory.
func (d *Dir) forgetDeleted(deleted []string, entries []fs.DirEntry) error {
	for _, name := range d.statesOfDeleted(deleted, entries) {
		if err := d.journal.removeLog(name); err != nil {
			return err
		}
	}
	return nil
}

// statesOfDeleted returns the names of the states that forgetDeleted removes.
func (d *Dir) statesOfDeleted(deleted []string, entries []fs.DirEntry) (names []string) {
	if len(deleted) == 0 {
		return nil
	}
	stems := make(map[string]bool, len(deleted))
	for _, name := range deleted {
		stems[name[:max(0, len(name)-deletedNameLen)]] = true
	}
	absent := d.journal.logSizes()
	for _, e := range entries {
		delete(absent, e.Name())
	}
	for name := range absent {
		if stems[name[:min(len(name), maxNameLen-deletedNameLen)]] {
			names = append(names, name)
		}
	}
	return names
}

// unlinkLater removes the directory of a deleted log in the background. Its name goes last, when
// the removal of its state is durable: a state without any directory means that the log was lost.
// The renaming is synced first, or a power failure could bring a part of the log back.
func (d *Dir) unlinkLater(path string) {
	d.createdDirs.Add(1)
	d.background.add(func() {
		err := syncOrNil(d.syncRoot())
		if err == nil {
			if err = d.journal.syncRemovals(); isSpace(err) { // the checkpoint needs the space of the segments
				err = errors.Join(d.fs.RemoveAll(path+"/"+dataDir), d.journal.syncRemovals())
			}
		}
		if _, failed := errors.AsType[*fsyncError](err); failed {
			err = d.fail("remove "+path, err)
		}
		if err == nil {
			err = d.fs.RemoveAll(path)
		}
		if err != nil {
			d.log.Warn("could not remove a deleted log, will retry at the next start", "path", path,
				"error", err)
		}
	})
}

func (d *Dir) initClocks() {
	half := int64(max(1, d.opts.MaxOpen/2))
	d.writers = clockCache[*Log]{
		max:   half,
		hot:   func(l *Log) *atomic.Bool { return &l.hot },
		evict: (*Log).evictHandle,
	}
	d.readers = clockCache[*segment]{
		max:   half,
		hot:   func(s *segment) *atomic.Bool { return &s.hot },
		evict: (*segment).evictFD,
	}
	d.retired = clockCache[*segment]{max: max(half/8, 16), hot: d.readers.hot, evict: (*segment).evictRetired}
	d.indexes = clockCache[*segment]{
		max:   indexCacheBytes,
		hot:   func(s *segment) *atomic.Bool { return &s.hot },
		evict: (*segment).evictPoints,
	}
	d.background.max = workers
	d.createdDirs.Store(1)
	if d.opts.tailBudget <= 0 {
		d.opts.tailBudget = tailBudgetBytes
	}
}

func (d *Dir) applyBudget(b *budget.Budget) {
	s := sharesOf(b)
	d.writers.share, d.readers.share, d.indexes.share = &s.files, &s.files, &s.indexes
	d.retired.share, d.retired.max = &s.files, min(d.retired.max, int64(b.Segments.Size()/4))
	memory := b.Limits.Shared() / 32
	d.opts.tailBudget = min(d.opts.tailBudget, int64(memory))
	loads := memory / scanWindow
	if files := b.Limits.Files; files > 0 {
		d.fs = briefFS{d.fs, newSlots(min(files/32, 512), &s.files)}
		loads = min(loads, files/64, 256)
	}
	d.loads = newSlots(loads, &s.files)
}

// Path returns the absolute path of the directory.
func (d *Dir) Path() string { return d.path }

func (d *Dir) nowMs() int64 { return d.opts.Now().UnixMilli() }

// Log returns the log with the given name, which must be a single path component. A new log has no
// files until its first append.
func (d *Dir) Log(name string) (*Log, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return nil, ErrClosed
	}
	if l := d.logs[name]; l != nil {
		return l, nil
	}
	l := newLog(d, name)
	d.logs[name] = l
	return l, nil
}

func checkName(name string) error {
	// Remove appends a suffix of 18 bytes to the name, and shortens the name if necessary.
	switch {
	case name == "" || name == "." || name == ".." || len(name) > maxNameLen ||
		strings.ContainsAny(name, "/\x00"):
		return fmt.Errorf("log name %q: not a file name", name)
	case strings.HasSuffix(name, deleteSuffix) || strings.HasSuffix(name, tmpSuffix) ||
		name == journalName || name == lockName || direntry.IsRenamed(name, direntry.StraySuffix):
		return fmt.Errorf("log name %q: reserved", name)
	}
	return nil
}

// Names returns the names of the logs with files, in any order.
func (d *Dir) Names() ([]string, error) {
	if err := d.offlineForGood(); err != nil {
		return nil, err
	}
	entries, err := d.fs.ReadDir(d.path)
	if err != nil {
		return nil, fmt.Errorf("list logs: %w", err)
	}
	known := d.journal.logSizes()
	names := make([]string, 0, len(entries))
	for _, e := range entries {
		name := e.Name()
		if !e.IsDir() || checkName(name) != nil {
			continue
		}
		if _, ok := known[name]; !ok {
			if _, err := d.fs.Stat(d.path + "/" + name + "/" + dataDir); notExist(err) {
				continue // not a log of this package; an unreadable log fails when it is loaded
			}
		}
		names = append(names, name)
	}
	return names, nil
}

// Remove deletes a log. Callers no longer see it when Remove returns; its files are removed in the
// background. It does nothing if the log does not exist. It works on a full disk.
func (d *Dir) Remove(name string) error {
	l, err := d.Log(name)
	if err != nil {
		return err
	}
	if err := d.offlineForGood(); err != nil {
		return err
	}
	release := l.flush.blockSyncs()
	defer release()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.gone.Load() {
		return nil
	}
	// Remove the state from the checkpoint first. After a crash, a log without a state is scanned,
	// but a state without a log would hide records of a new log with the same name.
	l.flush.forgetLog()
	if err := d.journal.removeLog(name); err != nil {
		l.flush.ended.Store(false)
		return d.fail("remove "+name, err)
	}
	to := d.path + "/" + direntry.Renamed(name, deleteSuffix, rand.Uint64())
	l.retire()
	l.closeForMove()
	err = vfs.TryRename(d.opts.FS, l.path, to)
	if vfs.IsInUse(err) || syserr.IsCrossDevice(err) {
		l.closeForGood()
		synced := d.journal.syncRemovals()
		if err = l.removeInPlace(); err == nil && !isSpace(synced) {
			err = synced
		}
	} else if err == nil {
		d.unlinkLater(to)
	}
	if err != nil && !notExist(err) {
		l.leaving.Store(false)
		l.flush.ended.Store(false)
		return d.fail("remove "+name, err)
	}
	l.closeForGood()
	d.mu.Lock()
	delete(d.logs, name)
	d.mu.Unlock()
	return nil
}

// Room returns the size of the file system and how much can still be written to it. Unlike Usage,
// it looks at no logs, so it costs the same in a directory with many of them.
func (d *Dir) Room() (total, usable int64, err error) {
	st, err := d.fs.Statfs(d.path)
	if err != nil {
		return 0, 0, fmt.Errorf("log directory: %w", err)
	}
	return st.Total, st.Usable, nil
}

// Checkpoint saves the hints, log start offsets and synced positions that have changed, in a
// single write. They survive a crash of the process, but not necessarily one of the machine.
// Checkpoint also removes the cut tails that have expired.
func (d *Dir) Checkpoint() error {
	d.cutTails.expire(d)
	if err := d.Offline(); err != nil {
		return err
	}
	if err := d.checkPresent(); err != nil {
		return d.fail("checkpoint", err)
	}
	d.checkpointing.Lock()
	defer d.checkpointing.Unlock()
	logs, changed := d.takeDirtyLogs(), make(map[string]state)
	for _, l := range logs {
		if l.hintsDirty.Swap(false) {
			changed[l.name] = l.flush.checkpointState()
		}
	}
	if err := d.journal.writeStates(changed); err != nil {
		for _, l := range logs {
			if _, ok := changed[l.name]; ok {
				l.markDirty()
			}
		}
		return d.fail("checkpoint", err)
	}
	return nil
}

// checkPresent returns an error if the directory or its checkpoint was removed. Open files could
// still be written to, but everything written would be lost.
func (d *Dir) checkPresent() error {
	if _, err := d.fs.Stat(d.path); err != nil {
		return err
	}
	return d.journal.checkPresent()
}

// takeDirtyLogs returns the logs for which markDirty was called since the last call.
func (d *Dir) takeDirtyLogs() (logs []*Log) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for name := range d.dirty {
		if l := d.logs[name]; l != nil {
			logs = append(logs, l)
		}
	}
	d.dirty = nil
	return logs
}

func (d *Dir) allLogs() []*Log {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := make([]*Log, 0, len(d.logs))
	for _, l := range d.logs {
		all = append(all, l)
	}
	return all
}

// Close syncs all logs, many at a time, moves the checkpoint to their ends, and releases the lock.
// The next start then scans nothing. The directory and its logs cannot be used afterwards, even if
// Close returns an error.
func (d *Dir) Close() error {
	d.mu.Lock()
	if d.closed {
		d.mu.Unlock()
		return nil
	}
	d.closed = true
	d.mu.Unlock()
	d.health.stop()
	d.background.wait()
	err := d.Offline()
	if err == nil {
		err = d.closeLogs()
	}
	for _, l := range d.allLogs() {
		l.mu.Lock()
		l.closeForGood()
		l.mu.Unlock()
	}
	d.background.wait()
	d.journal.close()
	return errors.Join(err, d.lock.Close())
}

// syncRoot makes the names of the directories of all logs durable. Logs share a sync, because each
// would cost the same as one for all of them.
func (d *Dir) syncRoot() error {
	want := d.createdDirs.Load()
	d.rootSync.Lock()
	defer d.rootSync.Unlock()
	if d.syncedDirs >= want {
		return nil
	}
	made := d.createdDirs.Load()
	if err := d.fs.SyncDir(d.path); err != nil {
		return err
	}
	d.syncedDirs = made
	return nil
}

func (d *Dir) closeLogs() error {
	d.background.setMax(closers)
	var mu sync.Mutex
	var errs []error
	states := make(map[string]state)
	for _, l := range d.allLogs() {
		if !l.needsSave() {
			continue
		}
		d.background.add(func() {
			err := l.saveAll()
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				errs = append(errs, err)
				return
			}
			states[l.name] = l.flush.checkpointState()
		})
	}
	d.background.wait()
	if err := d.journal.writeStates(states); err != nil {
		errs = append(errs, err)
	}
	if err := d.journal.sync(); err != nil {
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
