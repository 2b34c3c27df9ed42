package wal

// BeginAt lets an empty log begin at an offset. If the log has no files, BeginAt creates none. The
// first Append makes the offset durable, and until then a restart forgets it.
func (l *Log) BeginAt(start int64) error {
	if err := l.ensureLoaded(); err != nil {
		return err
	}
	if !l.beginWithoutFiles(start) {
		return l.Reset(start)
	}
	return nil
}

// beginWithoutFiles reports whether the log has no files, and then begins at an offset.
func (l *Log) beginWithoutFiles(start int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.exists.Load() || start < 0 {
		return false
	}
	// A first file with the index 1 would begin at offset 0. For others, their first batch tells
	// where they begin.
	l.setSegments([]*segment{newSegment(l, 2, start)})
	l.next = 2
	return true
}
