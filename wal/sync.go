package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"

	"weir/internal/report/nodehealth"
	"weir/internal/sys/descriptor"
)

// flusher makes a log durable. It implements group commit, seals files, and keeps the log's state
// for the checkpoint. Only one goroutine can be busy, which means that it syncs files or prevents
// others from doing so. The other goroutines wait. Afterwards their records may already be durable,
// or one of them syncs for all.
type flusher struct {
	log  *Log
	mu   sync.Mutex
	idle sync.Cond
	busy bool

	// The fields below are also guarded by mu.
	saved state // last state in the checkpoint
	// synced is the position of the last Sync. The next Dir.Checkpoint saves it.
	synced    position
	sealing   bool // a goroutine is sealing, or will be
	sealAgain bool // there are new segments to seal

	// generation increases, under mu, with every truncation. Positions from an earlier generation
	// are no longer valid.
	generation atomic.Int64
	ended      atomic.Bool // the log was removed or renamed: its state is not saved any more

	// proposedStart is the highest offset of a StartProposal since the last truncation. It changes
	// under the log's mutex.
	proposedStart atomic.Int64
	// snapshots is held while a snapshot is synced, replaced or removed, because Windows cannot
	// replace or remove an open file.
	snapshots sync.Mutex
}

// Sync returns when all records below upTo are durable, or with an error if that is impossible.
// Concurrent callers share an fsync. Appends continue during the fsync, because it uses another
// file descriptor. An error of fsync takes the directory offline until a restart.
func (l *Log) Sync(upTo int64) error {
	f := &l.flush
	if err := l.ensureLoaded(); err != nil {
		return err
	}
	f.mu.Lock()
	for {
		if l.synced.Load() >= min(upTo, l.end.Load()) {
			f.mu.Unlock()
			return nil
		}
		if err := l.checkUsable(); err != nil {
			f.mu.Unlock()
			return err
		}
		if !f.busy {
			break
		}
		l.syncAwaited.Store(true)
		f.idle.Wait()
	}
	f.busy = true
	f.mu.Unlock()
	defer f.allowSyncs()
	l.mu.Lock()
	pos := l.endPosition()
	l.mu.Unlock()
	if err := l.syncBelow(pos.next); err != nil {
		return err
	}
	f.noteSynced(pos)
	return nil
}

// noteSynced lets the next Dir.Checkpoint save a position that has just become durable.
func (f *flusher) noteSynced(pos position) {
	f.mu.Lock()
	f.synced = pos
	f.mu.Unlock()
	f.log.markDirty()
}

func (l *Log) checkUsable() error {
	if l.gone.Load() {
		return fmt.Errorf("%s: %w", l.path, ErrClosed)
	}
	return l.dir.Offline()
}

// blockSyncs waits until nobody syncs, and prevents syncs until release is called. It counts as a
// lock in the lock order (doc.go).
func (f *flusher) blockSyncs() (release func()) {
	f.mu.Lock()
	for f.busy {
		f.idle.Wait()
	}
	f.busy = true
	f.mu.Unlock()
	return f.allowSyncs
}

func (f *flusher) allowSyncs() {
	f.mu.Lock()
	f.busy = false
	f.idle.Broadcast()
	f.mu.Unlock()
}

// syncBelow makes everything below end durable: first the segments, oldest first, then the names of
// files. The caller must be busy, and must have read end from the log before the call, so that the
// view contains its segment.
func (l *Log) syncBelow(end int64) error {
	segs := l.view.Load().segs
	first := len(segs)
	for first > 0 && (!segs[first-1].isDurable() || first < len(segs) && segs[first-1].unsureEnd.Load()) {
		first--
	}
	for _, s := range segs[first:] {
		if s.base >= end {
			break
		}
		if err := s.syncFile(); err != nil {
			return l.fail("sync", err)
		}
	}
	if err := l.syncNames(); err != nil {
		return l.fail("sync", err)
	}
	l.synced.Store(max(l.synced.Load(), end))
	return nil
}

// isDurable reports whether the segment, and so all earlier ones, need no sync. It returns false
// for an empty segment, which says nothing about earlier ones.
func (s *segment) isDurable() bool {
	size := s.size.Load()
	return size > 0 && s.syncedTo.Load() >= size
}

// syncFile makes all published entries of the segment durable. It does nothing if retention has
// removed the segment in the meantime.
func (s *segment) syncFile() error {
	size := s.size.Load()
	if size == 0 {
		return nil
	}
	f, err := descriptor.Await(s.acquire) // a sync may be part of a change
	if errors.Is(err, errGone) || notExist(err) && s.isDamaged() {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.release()
	defer s.dir.opts.Disk.Begin(nodehealth.Sync).End()
	err = f.Sync()
	if errors.Is(err, fs.ErrPermission) {
		err = s.syncAsWriter()
	}
	if err != nil {
		return syncError(err)
	}
	s.syncedTo.Store(size)
	s.unsureEnd.Store(false)
	return nil
}

// syncAsWriter syncs the file on Windows, which syncs only files that are open for writing.
func (s *segment) syncAsWriter() error {
	f, err := s.log.openFile(s.index, 0)
	if err != nil {
		return s.orGone(err)
	}
	defer f.Close()
	return f.Sync()
}
