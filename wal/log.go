package wal

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"

	"weir/internal/report/nodehealth"
	"weir/internal/sys/descriptor"
	"weir/protocol/record"
	"weir/wal/vfs"
)

const (
	dataDir      = "wal"    // subdirectory for the files of tidwall/wal, and nothing else
	maxFileBytes = 64 << 20 // maximum size of a file, whatever the policy allows
	// The library reads the last file when it is opened. A last file larger than this is not opened
	// again; a new one is started.
	maxReopenBytes = 64 << 10
	// With publicOnly, the last file is kept in memory, so files are smaller.
	maxPublicFileBytes = 16 << 20
	// When the first file reaches this size, its name is synced in the background. Otherwise the
	// start of the second file would have to wait for that.
	rootBytes = 1 << 20
)

// errGone means that a segment was removed after it was looked up.
var errGone = errors.New("segment was deleted")

// Log is the log of one partition. It is safe for concurrent use. Readers, such as Start, End,
// Synced, Size and Read, share no lock with appends. Methods that change the log exclude each
// other. The first use loads the log. The lock order is in doc.go.
type Log struct {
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

	startFileAt int64 // the offset of the start file, or 0; guarded by mu

	// names is held while the data directory is listed or files are removed from it, because
	// listing fails if a file vanishes.
	names sync.Mutex

	// What readers see without a lock: the offsets and the segments.
	start, end, synced, size atomic.Int64
	view                     atomic.Pointer[view]
	loaded                   atomic.Bool

	aborted abortedIndex
	hints   hints

	policy     atomic.Pointer[Policy]
	gone       atomic.Bool
	hot        atomic.Bool
	hintsDirty atomic.Bool

	cleaning sync.Mutex // held during a compaction
	// side is held while sidecars are written, or removed because their files are replaced.
	side sync.Mutex

	mu     sync.Mutex // held while the log is changed, but not during the fsync of Sync
	handle *handle    // nil if closed
	next   uint64     // tidwall/wal's index of the next entry
	repair bool       // the files may contain more than was published
	// Snapshots and aborted transactions above the end are still there, because they could not be
	// removed. Nothing may be appended until they are removed: they would count for the new
	// records.
	staleAbove bool
	// noSnapshot means that loading has found no snapshot, and that none was saved since.
	noSnapshot bool
	dense      bool // the checkpoint may have denseHint

	flush flusher
	// syncAwaited is set by a caller of Sync that has to wait, so that sealing takes no more steps.
	syncAwaited atomic.Bool
}

func newLog(d *Dir, name string) *Log {
	l := &Log{dir: d, name: name, path: d.path + "/" + name}
	l.flush.log = l
	l.flush.idle.L = &l.flush.mu
	return l
}

// Name returns the name of the log in its directory.
func (l *Log) Name() string { return l.name }

// ensureLoaded loads the log at its first use. It returns an error if the log cannot be used.
func (l *Log) ensureLoaded() error {
	if l.gone.Load() {
		return fmt.Errorf("%s: %w", l.path, ErrClosed)
	}
	if err := l.dir.Offline(); err != nil {
		return err
	}
	if l.loaded.Load() {
		return nil
	}
	return l.Load()
}

// Size returns the size of the log's files in bytes. Until the log is loaded, it returns the size
// in the checkpoint.
func (l *Log) Size() int64 {
	if !l.loaded.Load() {
		st, _ := l.dir.journal.stateOf(l.name)
		return st.size
	}
	return l.size.Load()
}

// SetPolicy sets the rules for starting a new file. They apply from the next append.
func (l *Log) SetPolicy(p Policy) { l.policy.Store(&p) }

// SetHint stores a small value under a key, for example the high watermark. The next Dir.Checkpoint
// saves it, and so does Dir.Close if the log has a directory.
func (l *Log) SetHint(key string, value int64) {
	if l.hints.set(key, value) && l.loaded.Load() {
		l.markDirty()
	}
}

// SyncHints calls Dir.Checkpoint, and returns when the hints would also survive a crash of the machine.
// Concurrent callers share one sync.
func (l *Log) SyncHints() error {
	if err := l.dir.Checkpoint(); err != nil {
		return err
	}
	return l.dir.fail("checkpoint", l.dir.journal.sync())
}

// markDirty makes the next Dir.Checkpoint save the state of the log.
func (l *Log) markDirty() {
	if l.hintsDirty.Load() {
		return
	}
	d := l.dir
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.dirty == nil {
		d.dirty = make(map[string]struct{})
	}
	d.dirty[l.name] = struct{}{}
	l.hintsDirty.Store(true) // last, so that a caller that returns early can rely on d.dirty
}

// Hint returns the last value that was set for a key, also after a restart. The log must be loaded.
func (l *Log) Hint(key string) (value int64, ok bool) { return l.hints.get(key) }

// Append appends whole batches as one entry. Their offsets must be set, and set.Base must be End().
// Append does not keep a reference to recs. After an error nothing was appended, and End has not
// moved. An error that wraps ENOSPC but not ErrOffline means that only the directory's reserve of
// free space is left.
func (l *Log) Append(recs []byte, set record.Set) error {
	gaps, err := checkSet(recs, set)
	if err != nil {
		return fmt.Errorf("%s: %w", l.path, err)
	}
	if err := l.ensureLoaded(); err != nil {
		return err
	}
	if b := l.dir.opts.Budget; b != nil && len(recs) > unreservedCopy {
		// Before the write is timed, so that the wait does not look like a hung disk.
		lease, _ := b.Work.ReserveAny(context.Background(), len(recs)) // only a context can make it fail
		defer lease.Release()
	}
	need, policy := int64(len(recs)+maxPrefix), l.policy.Load()
	if err := l.dir.space.beginAppend(l.dir, need, policy != nil && policy.UsesReserve); err != nil {
		l.dir.opts.Disk.NoSpace(need)
		return err
	}
	defer l.dir.space.endAppend(need)
	defer l.dir.opts.Disk.Begin(nodehealth.Write).End()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.gone.Load() {
		return fmt.Errorf("%s: %w", l.path, ErrClosed)
	}
	if end := l.end.Load(); set.Base != end {
		return fmt.Errorf("%s: append at offset %d, but the log ends at %d", l.path, set.Base, end)
	}
	if gaps {
		if err := l.endDense(); err != nil {
			return l.fail("checkpoint of", err)
		}
	}
	return l.appendLocked(recs, set.MaxTimestamp)
}

func (l *Log) appendLocked(recs []byte, maxTimestamp int64) error {
	if l.tail().isFull(l.policy.Load(), int64(len(recs)), maxTimestamp) {
		if err := l.startFile(); err != nil {
			return l.fail("roll", err)
		}
	}
	if err := l.openForAppend(); err != nil {
		return l.fail("open", err)
	}
	l.hot.Store(true)
	tail := l.tail()
	pos := tail.size.Load()
	size := int64(prefixLen(len(recs)) + len(recs))
	l.handle.ahead.prepareWrite(l.dir, pos, size, tail.maxSize(l.policy.Load()))
	if err := l.writeEntry(tail, recs); err != nil {
		l.dropHandle()
		return l.fail("append to", err)
	}
	if pos == 0 {
		tail.firstTs = maxTimestamp
	}
	tail.publishEntry(pos, size, recs)
	l.next++
	tail.after = l.next
	l.size.Add(size)
	l.end.Store(tail.next.Load())
	if pos < rootBytes && pos+size >= rootBytes && !l.firstNameSynced.Load() {
		l.flush.sealLater()
	}
	if l.dir.opts.publicOnly {
		l.limitTails(size)
	}
	return nil
}

// writeEntry lets the library write the next entry, which bypasses the file system.
func (l *Log) writeEntry(tail *segment, recs []byte) error {
	op := vfs.Op{Kind: vfs.Write}
	if _, ok := l.dir.opts.FS.(vfs.Gate); ok { // the path costs an allocation
		op.Path = tail.path()
	}
	return vfs.Direct(l.dir.opts.FS, op, func() error { return l.handle.append(l.next, recs) })
}

// maxSize returns the size at which the segment is rolled.
func (s *segment) maxSize(p *Policy) int64 {
	limit := int64(maxFileBytes)
	if s.dir.opts.publicOnly {
		limit = maxPublicFileBytes
	}
	if p != nil && p.SegmentBytes > 0 {
		limit = min(limit, p.SegmentBytes)
	}
	if n := s.dir.space.segmentBytes; n > 0 {
		limit = min(limit, n)
	}
	return limit
}

// isFull reports whether the next n bytes belong into a new file. Like Kafka, it limits the size of
// a file and the time between the first and the last record.
func (s *segment) isFull(p *Policy, n, maxTimestamp int64) bool {
	size := s.size.Load()
	if size == 0 {
		return false
	}
	if size > s.maxSize(p)-n {
		return true
	}
	if p == nil || p.SegmentMs <= 0 {
		return false
	}
	after := p.SegmentMs - s.jitter(min(p.JitterMs, p.SegmentMs))
	if s.firstTs >= 0 {
		return maxTimestamp-s.firstTs > after
	}
	return s.dir.nowMs()-s.createdMs > after
}

// openForAppend prepares the handle for a write at the end of the tail.
func (l *Log) openForAppend() error {
	if l.handle != nil && !l.repair {
		if l.handle.wal != nil {
			return nil
		}
		tail := l.tail()
		l.dir.writers.admit(l)
		f, err := l.openEnd(tail.index, tail.size.Load(), 0)
		if err != nil {
			l.dropHandle()
			return err
		}
		l.handle.reopen(l.next, f)
		return nil
	}
	l.dropHandle()
	if err := l.repairFiles(); err != nil {
		return err
	}
	if l.tail().size.Load() > maxReopenBytes {
		return l.startFile()
	}
	return l.openHandle()
}

func (l *Log) openHandle() error {
	tail := l.tail()
	create := 0
	if !l.exists.Load() {
		if err := l.makeEmptyDirs(); err != nil {
			return err
		}
		create = os.O_CREATE
	}
	h, err := l.newHandle(tail.index, tail.size.Load(), create)
	if err != nil {
		l.repair = true
		return err
	}
	l.exists.Store(true)
	l.handle = h
	return nil
}

// newHandle opens the last file, which has the given name and size. create is as in openFile.
func (l *Log) newHandle(index uint64, size int64, create int) (_ *handle, err error) {
	if l.handle != nil {
		l.closeHandle() // a log counts as one file
	}
	l.dir.writers.admit(l)
	defer func() {
		if err != nil {
			l.dir.writers.remove(l)
		}
	}()
	f, err := l.openEnd(index, size, create)
	if err != nil {
		return nil, err
	}
	if !l.dir.opts.publicOnly {
		return lendingHandle(l.next, f), nil
	}
	f.Close()
	l.names.Lock()
	defer l.names.Unlock()
	return descriptor.Await(func() (*handle, error) { return openHandle(l.walPath(), l.next) })
}

// startFile starts a new file after the tail. The old file is synced in the background.
func (l *Log) startFile() error {
	if err := l.repairFiles(); err != nil {
		return err
	}
	old := l.view.Load()
	tail := old.segs[len(old.segs)-1]
	if err := l.syncFirstName(); err != nil {
		return err
	}
	h, err := l.newHandle(l.next, 0, os.O_CREATE)
	if err != nil {
		l.repair = true
		return err
	}
	l.handle = h
	s := newSegment(l, l.next, tail.next.Load())
	s.cum.Store(tail.cum.Load() + tail.size.Load())
	l.view.Store(&view{segs: append(old.segs[:len(old.segs):len(old.segs)], s)})
	l.flush.sealLater()
	return nil
}

// dropHandle closes the handle because the files may differ from its state. The next append repairs
// the files first.
func (l *Log) dropHandle() {
	if l.handle == nil {
		return
	}
	l.repair = true
	l.closeHandle()
	l.dir.writers.remove(l)
}

func (l *Log) closeHandle() {
	h := l.handle
	l.handle = nil
	if h.lend {
		h.close()
	} else {
		l.dir.tailBytes.Add(-h.tailBytes)
		l.dir.background.add(h.close) // without lend, closing syncs the file
	}
}

// repairFiles truncates the files to what was published. A failed write may leave a part of an
// entry, and a failed roll an empty file.
func (l *Log) repairFiles() error {
	if !l.repair {
		return nil
	}
	tail := l.tail()
	if l.exists.Load() {
		after, err := l.filesAfter(tail.index)
		if err != nil {
			return err
		}
		for i := len(after) - 1; i >= 0; i-- {
			if err := l.dir.fs.Remove(l.segmentPath(after[i])); err != nil {
				return err
			}
			l.dirDirty.Store(true)
		}
		if err := l.shortenFile(tail.index, tail.size.Load()); err != nil {
			return err
		}
	}
	if l.staleAbove {
		if err := l.removeStaleAbove(l.end.Load()); err != nil {
			return err
		}
		l.staleAbove = false
	}
	l.repair = false
	return nil
}

// removeAboveEnd removes the snapshots and aborted transactions above the new end of the log, now
// or before the next append.
func (l *Log) removeAboveEnd() error {
	err := l.removeStaleAbove(l.end.Load())
	if err != nil {
		l.staleAbove, l.repair = true, true
	}
	return err
}

// evictHandle closes the write handle for clockCache. It never waits.
func (l *Log) evictHandle() bool {
	if !l.mu.TryLock() {
		return false
	}
	defer l.mu.Unlock()
	if l.handle != nil && !l.handle.closeFile() {
		l.closeHandle()
	}
	return true
}

// limitTails limits the memory that tidwall/wal uses for the tails of all logs, in publicOnly mode.
func (l *Log) limitTails(n int64) {
	l.handle.tailBytes += n
	d := l.dir
	for d.tailBytes.Add(n) > d.opts.tailBudget {
		n = 0
		if !d.writers.evictOne(l) {
			l.closeHandle()
			d.writers.remove(l)
			return
		}
	}
}

// closeForGood makes the log unusable. The caller holds the mutex.
func (l *Log) closeForGood() {
	l.gone.Store(true)
	if l.handle != nil {
		l.closeHandle()
		l.dir.writers.remove(l)
	}
	if v := l.view.Load(); v != nil {
		closeSegments(v.segs)
	}
}

func prefixLen(n int) int {
	k := 1
	for ; n >= 0x80; n >>= 7 {
		k++
	}
	return k
}

func notExist(err error) bool { return errors.Is(err, fs.ErrNotExist) }
