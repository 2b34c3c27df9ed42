package wal

import (
	"time"

	"weir/internal/report/nodehealth"
)

// A sync queues all unsynced data of a file at the disk. The file system's own reads and writes then
// wait behind that data, and appends to any log wait for those: on ext4, even a write to the page
// cache needs the journal, for the modification time. So sealing first writes a segment back in
// steps, which keep the disk busy and its queue short (docs/contributing/decisions/0039-write-back-in-steps.md).
const (
	// The background workers of a directory divide maxStep, so that the queue has about two of them
	// however many logs are being sealed.
	maxStep = 2 << 20
	minStep = maxStep / workers
	// maxWriteBack limits a segment's share of the time that the workers spend in steps. If another writer
	// keeps the queue long, each step waits for all of it, and more steps would only delay the sync.
	maxWriteBack = time.Second
)

// backWriter is implemented by the files of vfs.OS on Linux.
type backWriter interface {
	// WriteBack starts to write n bytes at off to the disk, and waits for the bytes before off. It
	// makes nothing durable. A later Sync does not report its error again.
	WriteBack(off, n int64) error
}

// syncInSteps syncs the large segments before the last of segs, oldest first. The caller must be
// busy, so that no other sync can succeed between a failed step and the directory going offline.
func (l *Log) syncInSteps(segs []*segment) error {
	first := len(segs) - 1
	for first > 0 && !segs[first-1].isDurable() {
		first--
	}
	for i := first; i < len(segs)-1; i++ {
		s := segs[i]
		if s.size.Load()-s.syncedTo.Load() <= maxStep {
			continue
		}
		if err := s.writeBack(); err != nil {
			return l.fail("sync", syncError(err))
		}
		if err := l.syncBelow(segs[i+1].base); err != nil {
			return err
		}
	}
	return nil
}

// writeBack writes the unsynced part of the segment to the disk, with up to two steps in its queue.
// It stops when a caller of Sync waits. The sync that follows writes the rest.
func (s *segment) writeBack() error {
	f, err := s.acquire()
	if err != nil {
		return nil //nolint:nilerr // the sync opens the file again, and decides what the error means
	}
	defer f.release()
	w, ok := f.File.(backWriter)
	if !ok {
		return nil
	}
	var spent time.Duration
	for off := s.syncedTo.Load(); off < s.size.Load() && spent < maxWriteBack && !s.log.syncAwaited.Load(); {
		sharing := max(1, s.dir.background.busyWorkers()) // compaction and repair seal without a worker
		step := minStep * int64(max(1, workers/sharing))
		began, op := s.dir.opts.Now(), s.dir.opts.Disk.Begin(nodehealth.Sync)
		err := w.WriteBack(off, step)
		op.End()
		if err != nil {
			return err
		}
		off += step
		spent += s.dir.opts.Now().Sub(began) / time.Duration(sharing)
	}
	return nil
}
