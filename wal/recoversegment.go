package wal

import (
	"errors"
	"os"
	"slices"

	"weir/wal/vfs"
)

// This file loads one segment, from its sidecar or with a scan. It changes no file.

// tornTail is the first invalid data in the unsynced part of a log. It is in the last loaded
// segment, from the segment's size on.
type tornTail struct {
	size  int64 // of the file
	cause error
}

// loadFile loads a segment. later are the files after it.
func (r *recovery) loadFile(index uint64, later []uint64) error {
	r.follows = r.open == nil && index == max(r.index, 1)
	if !r.follows && (index == r.pos.index || index > r.pos.index && r.open != nil) {
		r.next, r.follows = max(r.next, r.pos.next), index == r.pos.index
	}
	s := r.newSegment(index, r.next)
	r.reading = index
	r.segs = append(r.segs, s)
	hole := r.open
	r.open = nil
	size, err := s.readAttributes(index < r.pos.segment && !r.scanAll)
	if err != nil {
		return err
	}
	if index == r.cut.segment {
		size = min(size, r.cut.pos)
	}
	if !r.loadSidecar(s, size, later) {
		if err := r.scanSegment(s, size, later); err != nil {
			return err
		}
		if pts := s.pts.Load().published(); len(pts) > 0 && !r.follows && !r.resumed {
			s.base = pts[0].offset
			if r.segs[0] == s && r.checkpoint.start > 0 && !r.lacksFirst(index) {
				s.base = min(s.base, r.checkpoint.start) // the file may begin with a gap
			}
		}
	}
	if hole != nil {
		r.segs[len(r.segs)-2].closeHole(*hole, index, s.base)
	}
	r.index, r.next = s.after, s.next.Load()
	return nil
}

// loadSidecar loads a segment below the checkpoint from its sidecar, if that matches the file.
func (r *recovery) loadSidecar(s *segment, size int64, later []uint64) bool {
	r.complete, r.resumed = false, false
	if s.index >= r.pos.segment || r.scanAll {
		return false
	}
	sc, ok := r.log.readSidecarHead(s.index)
	if !ok || sc.size+sc.padding() != size || sc.base < r.next ||
		len(later) > 0 && sc.after > later[0] && !slices.Contains(later, sc.after) {
		return false
	}
	s.setFromSidecar(sc)
	r.covered, r.complete = sc.after, true
	return true
}

// readAttributes returns the size of the file, and sets the time of its creation. If the file is
// not durable, it is scanned next, so it is opened.
func (s *segment) readAttributes(durable bool) (size int64, err error) {
	var info os.FileInfo
	if durable {
		info, err = s.dir.fs.Stat(s.path())
	} else {
		var f *readFile
		if f, err = s.acquire(); err != nil {
			return 0, err
		}
		defer f.release()
		info, err = f.Stat()
	}
	if err != nil {
		return 0, err
	}
	s.createdMs = info.ModTime().UnixMilli()
	return info.Size(), nil
}

// scanSegment scans a segment of the given size. Invalid data is damage where the file was durable,
// and otherwise the torn end of the log.
func (r *recovery) scanSegment(s *segment, size int64, later []uint64) error {
	if size == 0 {
		return nil
	}
	f, err := s.acquire()
	if err != nil {
		return err
	}
	defer f.release()
	if len(later) > 0 {
		defer s.closeFD(false) // only the last file is read next
	}
	durable := int64(0) // the number of bytes that were durable
	if s.index < r.pos.segment {
		durable = size
	} else if s.index == r.pos.segment {
		durable = min(size, r.pos.bytes)
	}
	sc := r.resumeScan(f, s, size)
	if r.resumed = sc != nil; !r.resumed {
		sc = newScanner(f, s.base)
	}
	defer func() {
		s.setFromScan(sc)
		s.syncedTo.Store(min(durable, sc.good))
		s.unsureEnd.Store(s.index >= r.pos.segment)
	}()
	if len(later) > 0 {
		sc.nextFile.entries = later[0] - s.index
		if sc.nextFile.offset, err = r.firstOffset(later[0]); err != nil {
			return err
		}
	}
	if n := len(later); s.index == r.pos.segment && size == r.pos.bytes ||
		n > 0 && later[0] == r.pos.index {
		sc.nextFile.entries, sc.nextFile.offset = r.pos.index-s.index, r.pos.next
	}
	dense := r.checkpoint.hints[denseHint] == 1
	if dense {
		sc.denseFrom, sc.baseKnown = durable, r.follows
	}
	if s == r.segs[0] && !r.follows && !r.resumed {
		err := sc.withWindow(size, func() error { return sc.findBase(r.checkpoint.start, dense) })
		if s.base = sc.next; err != nil {
			return err
		}
	}
	// The checkpoint may belong to another file with this name, so its position counts only if the
	// data is invalid.
	bad := sc.scanUpTo(size)
	if bad == nil {
		return r.findReplaced(s.index+sc.entries, sc.next, later)
	}
	if !errors.Is(bad, ErrCorrupt) {
		return bad
	}
	if s.pad, err = r.padding(s.index+sc.entries, sc, size, later); err != nil || s.pad > 0 {
		durable = size
		return err
	}
	if sc.good < durable {
		if bad = r.scanDamaged(s, sc, durable, size); !errors.Is(bad, ErrCorrupt) {
			return bad
		}
	}
	r.torn = &tornTail{size, bad}
	return nil
}

// scanDamaged continues a scan that has met invalid data in the first durable bytes of s. It
// returns the error of scanning the rest.
func (r *recovery) scanDamaged(s *segment, sc *scanner, durable, size int64) error {
	atCheckpoint := s.index == r.pos.segment && durable == r.pos.bytes
	following := sc.following
	if atCheckpoint {
		sc.following = r.pos.next
	}
	if err := sc.scanDurable(durable); err != nil {
		return err
	}
	if atCheckpoint {
		sc.endDamage(r.pos.next)
		sc.entries = r.pos.index - s.index
	}
	damage := sc.damageIn(s.path())
	if sc.inDamage() {
		r.open, damage = &damage[len(damage)-1], damage[:len(damage)-1]
	}
	for _, d := range damage {
		s.addDamage(d)
	}
	sc.following = following
	return sc.scanUpTo(size)
}

// resumeScan returns a scanner at the checkpoint, if the sidecar that a clean stop has written for
// the tail ends there. Otherwise it returns nil.
func (r *recovery) resumeScan(f vfs.File, s *segment, size int64) *scanner {
	if s.index != r.pos.segment || r.pos.bytes == 0 || r.pos.bytes > size || r.scanAll ||
		!slices.Contains(r.found.sidecars, s.index) {
		return nil
	}
	info, pts, ok := r.log.readSidecar(s.index)
	_, compacted := r.checkpoint.hints[cleanHint]
	if !ok || info.old && compacted || info.size != r.pos.bytes || info.padding() != 0 ||
		info.after != r.pos.index || info.next != r.pos.next || info.base < s.base || len(pts) == 0 {
		return nil
	}
	sc := newScanner(f, info.next)
	sc.points, sc.good, sc.entries = pts, info.size, info.entries
	// The timestamp of the first entry is not in the sidecar. segment.ms then counts from the
	// newest one.
	sc.firstTs, sc.maxTs = info.maxTs, info.maxTs
	last := pts[len(pts)-1]
	sc.idx = indexer{
		last: last.pos, wasLarge: last.kind != smallPoint, maxBefore: info.maxTs,
		entries: uint32(info.entries),
	}
	// Unless a valid entry follows, the sidecar may belong to another file with the same name.
	if probe := *sc; size > info.size && probe.withWindow(size, probe.scanEntry) != nil {
		return nil
	}
	s.base = info.base
	return sc
}

// padding returns the number of zeros of a compacted file that follow the scanned data: one for
// each entry that is missing from after up to the name of a later file. A file that lost its end
// cannot look like this, because an entry has more than one byte.
func (r *recovery) padding(after uint64, sc *scanner, size int64, later []uint64) (int64, error) {
	pad := size - sc.good
	i := slices.Index(later, after+uint64(pad))
	if i < 0 || sc.good == 0 {
		return 0, nil
	}
	// The files in between were replaced too. Their last batch is then in this one.
	if i > 0 {
		if first, err := r.firstOffset(later[0]); err != nil || first >= sc.next {
			return 0, err
		}
	}
	if at, err := skipZeros(sc.file, sc.good, size); err != nil || at < size {
		return 0, err
	}
	r.covered = later[i]
	return pad, nil
}

// findReplaced finds out whether a file that ends before the entry after and the offset next is a
// compacted file that replaced some of the later files. If all entries of those files remain, there
// are no zeros at its end.
func (r *recovery) findReplaced(after uint64, next int64, later []uint64) error {
	if i := slices.Index(later, after); i <= 0 {
		return nil
	}
	first, err := r.firstOffset(later[0])
	if err == nil && first < next {
		r.covered = after
	}
	return err
}

// setFromSidecar sets the fields of s from its sidecar.
func (s *segment) setFromSidecar(sc sidecarInfo) {
	s.base = sc.base
	s.after = sc.after
	s.pad = sc.padding()
	s.next.Store(sc.next)
	s.maxTs.Store(sc.maxTs)
	s.size.Store(sc.size)
	s.syncedTo.Store(sc.size)
	s.hasSidecar.Store(true)
	s.oldSidecar.Store(sc.old)
	s.pts.Store(nil)
}

// setFromScan sets the fields of s from a scan.
func (s *segment) setFromScan(sc *scanner) {
	s.firstTs = sc.firstTs
	s.idx = sc.idx
	s.after = s.index + sc.entries + uint64(s.pad)
	s.pts.Store(newPoints(sc.points))
	s.next.Store(sc.next)
	s.maxTs.Store(sc.maxTs)
	s.size.Store(sc.good)
	if sc.gaps {
		s.allowGaps()
	}
}
