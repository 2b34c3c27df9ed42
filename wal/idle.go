package wal

// CheckpointTail syncs and indexes the active segment, and moves the checkpoint to its end, as a clean
// stop does. It does so only if a load after a kill would scan at least minBytes of the segment, and
// reports whether that was the case. It is for idle logs: it gives up if records are appended during the
// sync, and an append waits while the index is written.
func (l *Log) CheckpointTail(minBytes int64) (wasDue bool, err error) {
	if err := l.ensureLoaded(); err != nil {
		return false, err
	}
	if l.tail().size.Load() < minBytes {
		return false, nil
	}
	defer l.flush.blockSyncs()()
	if err := l.checkUsable(); err != nil {
		return false, err
	}
	l.mu.Lock()
	end := l.endPosition()
	l.mu.Unlock()
	if end.bytes-l.resumesAt(end.segment) < max(minBytes, 1) {
		return false, nil
	}
	if err := l.syncBelow(end.next); err != nil {
		return true, err
	}
	l.mu.Lock() // the index of the active segment changes with each append
	defer l.mu.Unlock()
	if l.endPosition() != end { // an index implies that its segment is durable
		return true, nil
	}
	if err := l.writeSidecars(l.view.Load().segs); err != nil {
		return true, l.failUnlessRebuildable("write sidecar", err)
	}
	return true, l.flush.moveCheckpoint(l.flush.generation.Load(), end)
}

// resumesAt returns the position at which a load would begin to scan the active segment: see resumeScan.
func (l *Log) resumesAt(segment uint64) int64 {
	pos := l.flush.durablePosition()
	if sc, ok := l.readSidecarHead(segment); ok && pos.segment == segment && pos.bytes == sc.size {
		return pos.bytes
	}
	return 0
}

// durablePosition returns the position that the checkpoint has, or will have after Dir.Checkpoint.
func (f *flusher) durablePosition() position {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.saved.pos.isBefore(f.synced) {
		return f.synced
	}
	return f.saved.pos
}
