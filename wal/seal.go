package wal

import "errors"

// sealLater seals the log in the background. Only one goroutine per log does this.
func (f *flusher) sealLater() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.sealAgain = true
	if !f.sealing {
		f.sealing = true
		f.log.dir.background.add(f.sealAll)
	}
}

func (f *flusher) sealAll() {
	for {
		f.mu.Lock()
		if !f.sealAgain {
			f.sealing = false
			f.mu.Unlock()
			return
		}
		f.sealAgain = false
		f.mu.Unlock()
		err := f.log.sealSegments()
		if err != nil && !errors.Is(err, errGone) && !errors.Is(err, ErrClosed) &&
			!errors.Is(err, ErrOffline) {
			f.log.dir.log.Warn("could not seal a segment", "log", f.log.name, "error", err)
		}
	}
}

// sealSegments syncs all segments before the tail, writes missing sidecars, and moves the
// checkpoint to the tail. If the checkpoint cannot be moved, a crash only causes a longer scan.
func (l *Log) sealSegments() error {
	generation := l.flush.generation.Load()
	segs := l.view.Load().segs
	tail := segs[len(segs)-1]
	l.syncAwaited.Store(false) // before this goroutine is busy, so that it misses no waiter
	release := l.flush.blockSyncs()
	err := l.checkUsable()
	if err == nil && tail.isGone() {
		err = errGone // the log was truncated in the meantime
	}
	if err == nil {
		err = l.syncInSteps(segs)
	}
	if err == nil {
		err = l.syncBelow(tail.base)
	}
	release()
	if err != nil {
		return err
	}
	if err := l.writeSidecars(segs[:len(segs)-1]); err != nil {
		return l.failUnlessRebuildable("write sidecar", err)
	}
	return l.flush.moveCheckpoint(generation, position{
		segment: tail.index,
		bytes:   0,
		index:   tail.index,
		next:    tail.base,
	})
}

// moveCheckpoint moves the checkpoint of the log to pos, up to which the log is durable. It does
// nothing if the log was truncated since generation.
func (f *flusher) moveCheckpoint(generation int64, pos position) error {
	l := f.log
	f.mu.Lock()
	defer f.mu.Unlock()
	old := f.saved.pos
	if generation != f.generation.Load() || !old.isBefore(pos) {
		return nil
	}
	f.saved.pos = pos
	if err := l.dir.journal.writeStates(map[string]state{l.name: f.stateLocked()}); err != nil {
		f.saved.pos = old // the next call tries again
		return l.failUnlessRebuildable("checkpoint", err)
	}
	return nil
}

// checkpointState returns the state for the checkpoint: the last durable position, and the current
// hints and log start.
func (f *flusher) checkpointState() state {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.stateLocked()
}

func (f *flusher) stateLocked() state {
	l := f.log
	if f.saved.pos.isBefore(f.synced) {
		f.saved.pos = f.synced
	}
	st := f.saved
	segs := l.view.Load().segs // before the start, which retention raises first
	st.start = l.start.Load()
	st.hints = withHint(l.hints.clone(), firstHint, firstHintOf(segs, st.start))
	st.serial = l.dir.journal.serials.Add(1)
	st.size = l.size.Load()
	st.source = f
	st.generation = f.generation.Load()
	return st
}

// firstHintOf returns the value of firstHint for a log that starts at the offset start.
func firstHintOf(segs []*segment, start int64) int64 {
	first := segs[findSegment(segs, start)].index
	if segs[0].findings().firstDamage(start, segs[0].base) != nil {
		first-- // files are missing before it
	}
	return int64(first)
}

// needsSave reports whether a clean stop must save anything for the log.
func (l *Log) needsSave() bool {
	if !l.loaded.Load() || l.gone.Load() || !l.exists.Load() {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.flush.mu.Lock()
	defer l.flush.mu.Unlock()
	return l.hintsDirty.Load() || l.repair || l.flush.saved.pos != l.endPosition()
}

// saveAll makes the whole log durable, so that the next start does not have to scan it. Nobody may
// append at the same time.
func (l *Log) saveAll() error {
	defer l.flush.blockSyncs()()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.repairFiles(); err != nil {
		return l.fail("stop", err)
	}
	if err := l.syncBelow(l.end.Load()); err != nil {
		return err
	}
	segs := l.view.Load().segs
	if segs[len(segs)-1].size.Load() <= maxReopenBytes {
		segs = segs[:len(segs)-1] // scanning a small tail is faster than reading a sidecar
	}
	if err := l.writeSidecars(segs); err != nil {
		return l.failUnlessRebuildable("write sidecar", err)
	}
	l.flush.mu.Lock()
	defer l.flush.mu.Unlock()
	l.flush.saved.pos = l.endPosition()
	l.hintsDirty.Store(false)
	return nil
}

// lowerCheckpoint durably moves the checkpoint back to pos if it is above. It also prevents
// concurrent calls of moveCheckpoint from raising it again. The next compaction begins at dirty or
// below.
func (f *flusher) lowerCheckpoint(pos position, dirty int64) error {
	l := f.log
	f.mu.Lock()
	f.generation.Add(1)
	f.dirtyFrom(dirty)
	old := f.saved.pos
	above := pos.isBefore(old)
	if pos.isBefore(f.synced) {
		f.synced = pos
	}
	var st state
	if above {
		f.saved.pos = pos
		st = f.stateLocked()
	}
	f.mu.Unlock()
	if !above {
		return nil
	}
	err := l.dir.journal.writeStates(map[string]state{l.name: st})
	if err == nil {
		err = l.dir.journal.sync()
	}
	if err != nil {
		f.mu.Lock()
		f.saved.pos = old // the next call tries again
		f.mu.Unlock()
	}
	return err
}

// saveState durably writes the current state to the checkpoint.
func (l *Log) saveState() error {
	j := l.dir.journal
	if err := j.writeStates(map[string]state{l.name: l.flush.checkpointState()}); err != nil {
		return err
	}
	return j.sync()
}

// endDense durably records that the log may have gaps, before it gets the first. The caller holds
// the log's mutex.
func (l *Log) endDense() error {
	if !l.dense {
		return nil
	}
	l.hints.set(denseHint, 0)
	if err := l.saveState(); err != nil {
		return err
	}
	l.dense = false
	return nil
}

// storeCleanEnd stores the end of a compaction, unless the log was truncated since generation.
func (f *flusher) storeCleanEnd(generation int64, end int64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if generation != f.generation.Load() {
		return false
	}
	f.log.hints.set(cleanHint, end)
	return true
}

// dirtyFrom makes the next compaction begin at offset or below. The caller holds f.mu.
func (f *flusher) dirtyFrom(offset int64) {
	if end, ok := f.log.hints.get(cleanHint); ok && end > offset {
		f.log.hints.set(cleanHint, offset)
	}
}

// endPosition returns the position of the end of the log. The caller holds the log's mutex.
func (l *Log) endPosition() position {
	tail := l.tail()
	return position{segment: tail.index, bytes: tail.size.Load(), index: l.next, next: l.end.Load()}
}
