package wal

import (
	"io"
	"math"
	"os"
	"slices"

	"weir/protocol/record"
)

// This file decides which segments belong to a log, and which offsets are lost between them. It
// changes no file.

// loadFiles loads the segments in order. It stops where the unsynced part of the log is incomplete.
func (r *recovery) loadFiles(files []uint64) error {
	if r.pos.segment == 0 {
		r.findSynced(files)
	}
	for i, index := range files {
		if len(r.segs) > 0 && index < r.covered {
			r.obsolete = append(r.obsolete, index)
			continue
		}
		if len(r.segs) > 0 && (index != r.index || r.torn != nil || r.open != nil) {
			deleted, err := r.belowStart(files[i:])
			switch {
			case err != nil:
				return err
			case deleted:
				r.dropLoaded()
			case r.torn != nil || index > r.pos.segment && !r.lacksSynced():
				r.aside = files[i:]
				r.endLog()
				return nil
			default:
				r.openHole()
			}
		}
		if err := r.loadFile(index, files[i+1:]); err != nil {
			return err
		}
	}
	r.endLog()
	return nil
}

// findSynced replaces a position that the checkpoint has lost. A sidecar is written only when its
// segment and all earlier ones are durable. Nothing else confirms it, so all segments are scanned.
func (r *recovery) findSynced(files []uint64) {
	l := r.log
	r.scanAll = true
	for _, index := range slices.Backward(files) {
		if !slices.Contains(r.found.sidecars, index) {
			continue
		}
		sc, ok := l.readSidecarHead(index)
		if !ok {
			continue
		}
		if info, err := l.dir.fs.Stat(l.segmentPath(index)); err != nil || // any error: the scan begins earlier, and reads the segment
			info.Size() != sc.size+sc.padding() {
			continue
		}
		r.pos = position{segment: index, bytes: sc.size, index: sc.after, next: sc.next}
		if slices.Contains(files, sc.after) {
			r.pos.segment, r.pos.bytes = sc.after, 0
		}
		return
	}
}

// lacksSynced reports whether entries that were durable are missing after the loaded segments.
func (r *recovery) lacksSynced() bool { return r.open != nil || r.index < r.pos.index }

// openHole records that entries are missing after the last loaded segment.
func (r *recovery) openHole() {
	if r.open != nil {
		return
	}
	last := r.segs[len(r.segs)-1]
	r.open = &Damage{From: r.next, File: r.log.segmentPath(r.index), Reason: "the file is missing"}
	if !r.complete {
		r.open.File, r.open.Position = last.path(), last.size.Load()
		r.open.Reason = "the file is truncated, or the next one is missing"
	}
}

// closeHole ends the damage d at the end of s. The log continues with the entry index, at the
// offset next.
func (s *segment) closeHole(d Damage, index uint64, next int64) {
	d.To = max(d.From, next)
	if d.From < d.To || d.Position < s.size.Load() && d.File == s.path() {
		s.addDamage(d)
	}
	s.after = index
	s.next.Store(d.To)
}

// endLog completes the list of segments. The log never ends below its durable position, and its
// tail is an undamaged file.
func (r *recovery) endLog() {
	n := len(r.segs)
	if n == 0 {
		r.index, r.next = max(r.index, r.pos.index, 1), max(r.next, r.pos.next)
	} else if r.lacksSynced() {
		r.openHole()
		r.index = max(r.pos.index, r.segs[n-1].index+1)
		r.segs[n-1].closeHole(*r.open, r.index, r.pos.next)
		r.next = r.segs[n-1].next.Load()
	}
	if n == 0 || r.segs[n-1].isDamaged() || r.segs[n-1].index < r.pos.segment &&
		r.segs[n-1].index < r.index {
		r.segs = append(r.segs, newSegment(r.log, r.index, r.next))
		r.newTail = true
	}
	if first := r.segs[0]; r.lacksFirst(first.index) && r.checkpoint.start < first.base {
		first.addDamage(Damage{
			From: r.checkpoint.start, To: first.base, File: r.log.segmentPath(r.firstIndex()),
			Reason: "the file is missing",
		})
	}
}

// firstIndex returns the segment with the log start, according to the checkpoint.
func (r *recovery) firstIndex() uint64 {
	if first, ok := r.checkpoint.hints[firstHint]; ok {
		return uint64(first)
	}
	return r.checkpoint.pos.segment
}

// lacksFirst reports whether the log had durable segments before the one that is now its first.
func (r *recovery) lacksFirst(index uint64) bool {
	if m := r.log.marker.Load(); m != nil && m.index == index {
		return false // they were deleted, although the checkpoint may not know yet
	}
	// An old checkpoint does not have the first segment, but no deletion removes the directory.
	return r.checkpoint.pos.segment != 0 && (r.firstIndex() < index || !r.log.exists.Load())
}

// firstOffset returns the first offset in a segment, or math.MaxInt64 if the file does not begin
// with a plausible header.
func (r *recovery) firstOffset(index uint64) (int64, error) {
	if bad := r.badSectors[index]; bad != nil && (*bad)[0] == 0 {
		return math.MaxInt64, nil
	}
	f, err := r.log.dir.fs.OpenFile(r.log.segmentPath(index), os.O_RDONLY, 0)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	var b [maxPrefix + record.HeaderSize]byte
	got, err := f.ReadAt(b[:], 0)
	if err != nil && err != io.EOF {
		r.reading = index
		return 0, err
	}
	if h := entryHeader(b[:got]); h != nil {
		return h.BaseOffset(), nil
	}
	return math.MaxInt64, nil
}

// belowStart reports whether the log start is not in the segments that were loaded so far, but in
// the later ones. A crash can restore files that retention has removed, or parts of them.
func (r *recovery) belowStart(later []uint64) (bool, error) {
	if r.next > r.checkpoint.start {
		return false, nil
	}
	if first, ok := r.checkpoint.hints[firstHint]; ok && later[0] <= uint64(first) {
		return true, nil
	}
	for _, index := range later {
		if offset, err := r.firstOffset(index); err != nil || offset != math.MaxInt64 {
			return err == nil && offset <= r.checkpoint.start, err
		}
	}
	return false, nil
}

// dropLoaded lets the log begin with the file after the loaded segments.
func (r *recovery) dropLoaded() {
	for _, s := range r.segs {
		r.obsolete = append(r.obsolete, s.index)
	}
	closeSegments(r.segs)
	r.segs, r.torn, r.open = nil, nil, nil
	r.next, r.index, r.covered = 0, 0, 0
}
