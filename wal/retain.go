package wal

// Retain deletes whole files, oldest first, like Kafka does with segments. A file is deleted if the
// files after it have at least r.Bytes, if its newest record is older than r.Ms, or if it is below
// the log start. A file with an offset at or above r.Upto is kept. If the last file is deleted too,
// an empty one replaces it. Retain works on a full disk. It reports whether the log start has
// moved.
func (l *Log) Retain(r Retention) (removed bool, err error) {
	if err := l.ensureRetainable(); err != nil {
		return false, err
	}
	before := l.start.Load()
	// The first call may rebuild an outdated index. Appends do not have to wait for that.
	r.expiredSegments(l.view.Load().segs, before, l.size.Load(), l.dir.nowMs())
	l.mu.Lock()
	if l.gone.Load() { // removed in the meantime
		l.mu.Unlock()
		return false, nil
	}
	segs := l.view.Load().segs
	n := r.expiredSegments(segs, l.start.Load(), l.size.Load(), l.dir.nowMs())
	var marker *baseMarker
	if n == len(segs) {
		if err := l.startFile(); err != nil {
			l.dir.log.Warn("retention keeps the active segment because a new one cannot be created",
				"log", l.name,
				"error", l.failUnlessRebuildable("roll", err))
			n--
		} else {
			tail := l.tail()
			marker = &baseMarker{tail.index, tail.base}
		}
	}
	if n == 0 {
		l.mu.Unlock()
		return false, nil
	}
	if marker != nil {
		// From now on, only the marker determines the start of the log.
		if err := l.putMarker(*marker); err != nil {
			l.mu.Unlock()
			return false, l.fail("retention of", err)
		}
	}
	gone := l.cutFront(n)
	if marker != nil {
		l.flush.mu.Lock()
		l.flush.saved.pos = marker.position()
		l.flush.mu.Unlock()
	}
	start := l.start.Load()
	l.mu.Unlock()
	// Make the start durable before removing files, because a crash may restore removed files.
	err = l.saveState()
	if err != nil {
		if !isSpace(err) {
			return true, l.fail("retention of", err)
		}
		l.dir.log.Warn("log start offset could not be written to the checkpoint", "log", l.name, "error",
			err)
	}
	l.mu.Lock()
	l.trimAborted()
	l.copyStart(start, err != nil) // without either, the removed files would count as missing
	l.mu.Unlock()
	return l.start.Load() > before, l.fail("retention of", l.unlinkSegments(gone))
}

// Expired returns the offset below which Retain would now delete the segments of a loaded log.
func (l *Log) Expired(r Retention) int64 {
	segs := l.view.Load().segs
	if n := r.expiredSegments(segs, l.start.Load(), l.size.Load(), l.dir.nowMs()); n < len(segs) {
		return segs[n].base
	}
	return segs[len(segs)-1].next.Load()
}

// ensureRetainable is like ensureLoaded, but accepts a directory that is offline because it is full,
// since retention frees its space.
func (l *Log) ensureRetainable() error {
	if !l.loaded.Load() || l.gone.Load() {
		return l.ensureLoaded()
	}
	return l.dir.offlineForGood()
}

// expiredSegments returns the number of segments to delete. A segment without records is deleted
// together with the first later segment that expires.
func (r Retention) expiredSegments(segs []*segment, start, total, now int64) (n int) {
	for i, s := range segs {
		size := s.size.Load()
		last := i == len(segs)-1
		upper := s.next.Load()
		if !last {
			upper = segs[i+1].base
		}
		if upper > r.Upto || last && size == 0 {
			return n
		}
		bySize := r.Bytes >= 0 && total-size >= r.Bytes
		byTime := r.Ms >= 0 && (now-s.newestMs() > r.Ms || r.HasCopy && now-s.agesFromMs() > r.Ms)
		byStart := !last && upper <= start
		switch {
		case bySize || byTime || byStart:
			n = i + 1
		case r.Ms < 0 || s.newestRecordMs() != noRecords:
			return n
		}
		total -= size
	}
	return n
}

// newestMs returns the largest timestamp of the segment's records. If no record has a timestamp, it
// returns the time of the last write.
func (s *segment) newestMs() int64 {
	if ts := s.newestRecordMs(); ts >= 0 {
		return ts
	}
	return s.writtenMs()
}

// agesFromMs is like newestMs, but returns the time of the last write instead of a future timestamp.
// Otherwise, one producer with a wrong clock would keep all later segments on the local disk.
//
// Differs from Kafka:
//   - with tiered storage, local retention and the delay of uploads count from a segment's last write
//     if its newest timestamp is in the future (KAFKA-20609).
func (s *segment) agesFromMs() int64 {
	if ts := s.newestMs(); ts <= s.dir.nowMs() {
		return ts
	}
	return s.writtenMs()
}

// writtenMs returns the time of the last write, or the current time if that is unknown.
func (s *segment) writtenMs() int64 {
	info, err := s.dir.fs.Stat(s.path())
	if err != nil {
		return s.dir.nowMs()
	}
	return info.ModTime().UnixMilli()
}
