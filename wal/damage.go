package wal

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"weir/internal/sys/syserr"
)

// Invariants for records that were durable and can no longer be read:
//
//  1. Their offsets are never used again, and the intact batches around them stay where they are.
//  2. No reader passes them without an error. It gets the batches before them, then a *Damage.
//  3. The evidence survives a restart: a damaged segment gets no new sidecar and is not compacted.
//
// Readers check that each batch begins where the previous one ends, because the CRC covers neither
// the base offset nor the length. If that fails, the segment is scanned once, which tells a gap
// that compaction has left from damage.

// Hints that the log sets itself. They are saved before the files change, so they survive a kill.
const (
	// HintShortened is 1 if recovery has cut off the end of the log, so that records which were
	// acknowledged may be missing. The caller sets it to 0 when it has acted on that.
	HintShortened = "shortened"
	// damagedHint is the first offset of known damage, or -1. Loading scans its segment again.
	damagedHint = "damaged"
	// lastDamagedHint is the same for the last damaged range.
	lastDamagedHint = "lastDamaged"
)

// Damage is a range of offsets whose records cannot be read. As an error, it wraps ErrCorrupt.
type Damage struct {
	// From is the first unreadable offset, and To the offset at which reading can resume. They are
	// equal if the damaged bytes belong to no batch.
	From, To int64
	File     string // the segment in which the damage begins; it may be missing
	Position int64  // the first invalid byte in the file
	Reason   string
}

func (d *Damage) Error() string {
	if d.From == d.To {
		return fmt.Sprintf("segment %s is damaged at byte %d, before offset %d: %s", d.File,
			d.Position, d.From, d.Reason)
	}
	return fmt.Sprintf("offsets %d to %d cannot be read: segment %s is damaged at byte %d: %s",
		d.From, d.To-1, d.File, d.Position, d.Reason)
}

// Unwrap returns ErrCorrupt.
func (d *Damage) Unwrap() error { return ErrCorrupt }

// Resume returns the first offset after the damage.
func (d *Damage) Resume() int64 { return d.To }

// Damage returns the known damage at or above the log start, in order. Loading finds missing and
// truncated segments, and damage in the files that it scans. Reads find the rest.
func (l *Log) Damage() []Damage {
	v := l.view.Load()
	if v == nil {
		return nil
	}
	start := l.start.Load()
	var all []Damage
	for _, s := range v.segs {
		for _, d := range s.findings().damage {
			if d.To > start || d.From >= start {
				d.From = max(d.From, start)
				all = append(all, d)
			}
		}
	}
	return all
}

// findings is what is known about the offsets that a segment lacks. It is replaced, never changed.
type findings struct {
	gaps bool // the segment has valid gaps, as compaction leaves them
	// damage is in order. It includes missing files after the segment, and for the first segment
	// those before it.
	damage []Damage
}

var (
	contiguous = &findings{}
	withGaps   = &findings{gaps: true}
)

func (s *segment) findings() *findings {
	if f := s.found.Load(); f != nil {
		return f
	}
	return contiguous
}

func (s *segment) isDamaged() bool { return len(s.findings().damage) > 0 }

// allowGaps records that the segment has a valid gap. The caller holds the log's mutex.
func (s *segment) allowGaps() {
	if f := s.findings(); !f.gaps {
		s.found.Store(&findings{gaps: true, damage: f.damage})
	}
}

// addDamage adds damage to a segment that is being loaded.
func (s *segment) addDamage(d Damage) {
	f := s.findings()
	s.found.Store(&findings{gaps: f.gaps, damage: sortedDamage(f.damage, []Damage{d})})
}

func sortedDamage(a, b []Damage) []Damage {
	all := slices.Concat(a, b)
	slices.SortStableFunc(all, func(x, y Damage) int { return cmp.Compare(x.From, y.From) })
	return all
}

// firstDamage returns the first unreadable range that overlaps [from, limit), or nil.
func (f *findings) firstDamage(from, limit int64) *Damage {
	for _, d := range f.damage {
		if max(d.From, from) < min(d.To, limit) {
			return &d
		}
	}
	return nil
}

// suspectError is the error of a reader that has met something invalid, or a gap that no scan has
// confirmed. seen is what the reader knew about the segment.
type suspectError struct {
	segment *segment
	seen    *findings
	err     error
}

func (e *suspectError) Error() string { return e.segment.path() + ": " + e.err.Error() }
func (e *suspectError) Unwrap() error { return e.err }

// readFailed returns the error for a reader of s that knew seen and failed with err.
func (s *segment) readFailed(seen *findings, err error) error {
	if err = s.orGone(err); isDamage(err) {
		return &suspectError{s, seen, err}
	}
	return err
}

// isDamage reports whether the error of a read may concern only its file, not the whole disk.
func isDamage(err error) bool {
	return errors.Is(err, ErrCorrupt) || notExist(err) || syserr.IsDevice(err)
}

// investigate scans the segment, unless another reader has done so. It returns nil if there are new
// findings, with which the reader can try again.
func (e *suspectError) investigate() error {
	s, l := e.segment, e.segment.log
	l.mu.Lock()
	if s == l.tail() {
		defer l.mu.Unlock() // appends change the index
	} else {
		l.mu.Unlock()
	}
	return e.investigateLocked()
}

// investigateLocked is like investigate. If the segment is the tail, the caller holds l.mu.
func (e *suspectError) investigateLocked() error {
	s := e.segment
	s.load.Lock()
	defer s.load.Unlock()
	if s.findings() == e.seen {
		if _, err := s.rescan(); err != nil {
			return s.orGone(err)
		}
	}
	if s.findings() == e.seen {
		return e
	}
	return nil
}

// rescan verifies every batch of the segment, replaces its index and its findings, and logs new
// damage. The caller holds s.load, and l.mu if the segment is the tail.
func (s *segment) rescan() ([]point, error) {
	sc, err := s.scanFile(nil)
	if err != nil {
		return nil, err
	}
	size, next := s.size.Load(), s.next.Load()
	old := s.findings()
	// The scan cannot see the files that are missing before and after this one.
	missing := slices.DeleteFunc(slices.Clone(old.damage), func(d Damage) bool {
		return d.From >= s.base && (d.Position < size && d.File == s.path() || d.From < sc.next)
	})
	found := &findings{damage: sortedDamage(missing, sc.damageIn(s.path()))}
	if len(found.damage) == 0 && s.badSectors.Load() != nil {
		found.damage = []Damage{{From: next, To: next, File: s.path(), Position: size, Reason: unreadable}}
	}
	found.gaps = sc.gaps || sc.next < next && found.firstDamage(sc.next, next) == nil
	if len(found.damage) > 0 {
		s.dir.indexes.remove(s) // no sidecar has this index, so it stays in memory
	}
	// Readers load the findings first. So one that knows the damage also has the points after it.
	previous := s.pts.Swap(newPoints(sc.points))
	s.idx.last, s.idx.wasLarge, s.idx.prefixes = sc.idx.last, sc.idx.wasLarge, 0
	s.maxTs.Store(sc.maxTs)
	if found.gaps != old.gaps || !slices.Equal(found.damage, old.damage) ||
		previous != nil && !slices.Equal(previous.published(), sc.points) {
		s.found.Store(found)
	}
	for _, d := range found.damage {
		if !slices.Contains(old.damage, d) {
			s.log.logDamage(d)
			s.log.noteDamage()
		}
	}
	return sc.points, nil
}

const unreadable = "a sector cannot be read"

// scanFile scans all batches of the segment, and calls onBatch for the intact ones unless it is
// nil. A missing file and bad sectors are damage.
func (s *segment) scanFile(onBatch func(at int64, b batchInfo)) (*scanner, error) {
	size, next := s.size.Load(), s.next.Load()
	f, err := s.acquire()
	if notExist(err) && !s.log.leaving.Load() {
		if _, err := s.dir.fs.Stat(s.log.walPath()); err != nil {
			return nil, err // the disk may be gone
		}
		sc := newScanner(nil, s.base)
		sc.markDamage("the file is missing")
		sc.endDamage(next)
		return sc, nil
	} else if err != nil {
		return nil, err
	}
	defer f.release()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	sc := newScanner(f, s.base)
	sc.following, sc.onBatch = next, onBatch
	if err := sc.scanDurable(min(size, info.Size())); f.skipBadSectors(err) {
		return s.scanFile(onBatch)
	} else if err != nil {
		return nil, fmt.Errorf("scan %s: %w", s.path(), err)
	}
	if sc.good < size {
		sc.markDamage(fmt.Sprintf("the file has %d of %d bytes", info.Size(), size))
	}
	sc.endDamage(next)
	if s.badSectors.Load() != nil {
		for i := range sc.damage {
			sc.damage[i].Reason = unreadable
		}
	}
	return sc, nil
}

func (l *Log) logDamage(d Damage) {
	l.dir.log.Error("segment is damaged: reads of these offsets fail until they are repaired; other offsets "+
		"are unaffected",
		"log", l.name, "file", d.File, "position", d.Position, "from", d.From, "to", d.To,
		"reason", d.Reason)
}

// noteDamage saves where the known damage begins, so that the next start knows of it, and reports
// it.
func (l *Log) noteDamage() {
	all := l.Damage()
	from, last := int64(-1), int64(-1)
	if len(all) > 0 {
		from, last = all[0].From, all[len(all)-1].From
	}
	if _, had := l.hints.get(damagedHint); had || from >= 0 {
		if changed := l.hints.set(damagedHint, from); l.hints.set(lastDamagedHint, last) || changed {
			l.markDirty()
		}
	}
	if len(all) > 0 && l.dir.opts.OnDamage != nil {
		l.dir.opts.OnDamage(l.name, slices.ContainsFunc(all, func(d Damage) bool { return d.From < d.To }))
	}
}

// intactEnd returns the offset up to which the log has no known damage.
func (l *Log) intactEnd() int64 {
	if all := l.Damage(); len(all) > 0 {
		return all[0].From
	}
	return math.MaxInt64
}
