package wal

// Segment describes a data file that no longer grows.
type Segment struct {
	Start, End int64 // the first offset, and the offset after the last
	Size       int64 // in bytes
	NewestMs   int64 // the largest timestamp, or the time of the last write if there is none
	AgesFromMs int64 // NewestMs, or the time of the last write if NewestMs is in the future
}

// FinishedSegments returns the data files of a log that no longer grow, from the one that contains
// the offset from.
func FinishedSegments(l *Log, from int64) ([]Segment, error) {
	if err := l.ensureLoaded(); err != nil {
		return nil, err
	}
	segs := l.view.Load().segs
	var out []Segment
	for i := findSegment(segs, from); i < len(segs)-1; i++ {
		s := segs[i]
		if end := segs[i+1].base; end > from && s.size.Load() > 0 {
			out = append(out, Segment{
				Start:      max(s.base, l.start.Load()),
				End:        end,
				Size:       s.size.Load(),
				NewestMs:   s.newestMs(),
				AgesFromMs: s.agesFromMs(),
			})
		}
	}
	return out, nil
}

// LastSegment returns the data file of a log that still grows. Its size is 0 if it has no records.
func LastSegment(l *Log) (Segment, error) {
	if err := l.ensureLoaded(); err != nil {
		return Segment{}, err
	}
	s := l.tail()
	return Segment{
		Start:      max(s.base, l.start.Load()),
		End:        s.next.Load(),
		Size:       s.size.Load(),
		NewestMs:   s.newestMs(),
		AgesFromMs: s.agesFromMs(),
	}, nil
}

// FinishLastSegment starts a new data file, so that the last one no longer grows. It does nothing
// if the log does not end at the offset end, or if the last file has no records.
func FinishLastSegment(l *Log, end int64) error {
	if err := l.ensureLoaded(); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.gone.Load() || l.end.Load() != end || l.tail().size.Load() == 0 {
		return nil
	}
	if err := l.startFile(); err != nil {
		return l.failUnlessRebuildable("roll", err)
	}
	return nil
}
