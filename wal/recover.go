package wal

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"weir/internal/buffer"
	"weir/protocol/record"
	"weir/wal/vfs"
)

// Loading a log handles whatever a crash may have left:
//
//   - No files: the log is empty and starts at offset 0.
//   - *.tmp and NNN.clean.tmp (an unfinished compaction) are removed.
//   - NNN-OFFSET.base: all files before NNN are removed. The log starts at OFFSET.
//   - truncate: a truncation within an entry is finished (truncate.go).
//   - A file below the checkpoint with a valid sidecar is not read. Without one, it is scanned.
//     Invalid data in it is skipped, and later files are kept.
//   - A file was compacted (cleanswap.go) if its entries reach beyond the name of the next file, or
//     if zero bytes at its end account for missing entries up to the name of a later file. The
//     files in between are removed, because it has replaced them.
//   - The file of the checkpoint is scanned from the checkpoint, or from its beginning if the
//     checkpoint does not match the file. Later files are scanned.
//   - The first invalid byte at or after the checkpoint ends the log: the file is truncated there,
//     and all later files are removed. But if the next file begins at or below the log start,
//     retention had removed the damaged file, and the log begins with the next one.
//   - A missing file at or after the checkpoint also ends the log. But if the next file begins at
//     or below the log start, retention was interrupted, and the files before the gap are removed
//     instead.
//   - Without a valid checkpoint, all files are scanned.
//   - If the log ends below its start, it is emptied and continues at its start.
//   - Snapshots above the end are removed, because the records before them are lost.
//   - OFFSET.aborted files are valid up to the first one that does not follow the previous one.
//
// Loading does not need to sync anything. Until the next sync, the log is as durable as before.

// Load loads the log from disk, unless it is loaded already. All other methods call it at the first
// use of the log.
func (l *Log) Load() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.loaded.Load() {
		return nil
	}
	if l.gone.Load() {
		return fmt.Errorf("%s: %w", l.path, ErrClosed)
	}
	if err := l.dir.Offline(); err != nil {
		return err
	}
	r := recovery{log: l}
	if err := r.loadLog(); err != nil {
		closeSegments(r.segs)
		l.dropHandle() // the next attempt changes the files behind the handle
		return l.fail("load", err)
	}
	l.loaded.Store(true)
	return nil
}

// foundFiles lists the files in the log's directories.
type foundFiles struct {
	files    []uint64 // indexes of the data files, in order
	sidecars []uint64
	snaps    []int64 // offsets of the snapshots, in order
	aborted  []int64 // offsets in the names of the aborted transaction files, in order
	markers  []baseMarker
	cut      bool // a truncation was not finished
}

// loadLog loads the log. The caller holds its mutex.
func (r *recovery) loadLog() error {
	l := r.log
	fnd, err := l.listFiles()
	if err != nil {
		return err
	}
	r.checkpoint, _ = l.dir.journal.stateOf(l.name)
	if !l.exists.Load() {
		if r.checkpoint.pos.segment != 0 { // the log was removed while the disk was full
			r.checkpoint = state{}
			if err := l.dir.journal.removeLog(l.name); err != nil {
				return err
			}
		}
		l.setSegments([]*segment{newSegment(l, 1, 0)})
		l.next = 1
		return r.startBeyond()
	}
	r.pos = r.checkpoint.pos
	if err := r.applyMarker(&fnd); err != nil {
		return err
	}
	var cut pendingCut
	if fnd.cut {
		if cut, err = l.readCut(); err != nil {
			return err
		}
		if err := r.applyCut(cut, &fnd); err != nil {
			return err
		}
	}
	if err := r.loadFiles(fnd.files); err != nil {
		return err
	}
	l.setSegments(r.segs)
	l.next = r.index
	r.applyCheckpoint()
	if err := l.removeSidecars(fnd.sidecars, r.segs); err != nil {
		return err
	}
	if fnd.cut {
		if err := r.finishCut(cut); err != nil {
			return err
		}
		// The start may be in the entry that was cut.
		l.start.Store(max(l.start.Load(), min(r.checkpoint.start, l.end.Load())))
	}
	l.noSnapshot = len(fnd.snaps) == 0
	if err := l.dropSnapshotsAbove(l.end.Load(), fnd.snaps); err != nil {
		return err
	}
	if err := l.loadAborted(fnd.aborted); err != nil {
		return err
	}
	return r.startBeyond()
}

// finishCut finishes a truncation that a crash has interrupted.
func (r *recovery) finishCut(cut pendingCut) error {
	l := r.log
	if len(cut.kept) < record.HeaderSize || record.Batch(cut.kept).BaseOffset() < l.end.Load() {
		cut.kept = nil // the batches are from a file that no longer exists
	}
	return cut.finishCut(l)
}

// startBeyond empties a log that ends below its start, as Kafka does. A crash has lost unsynced
// records that were deleted anyway. The log continues at its start; otherwise consumers and
// committed offsets would be ahead of the log.
func (r *recovery) startBeyond() error {
	l := r.log
	if r.checkpoint.start <= l.end.Load() {
		return nil
	}
	l.dir.log.Warn("log ends below its start and continues there, empty", "log", l.name, "start",
		r.checkpoint.start, "end", l.end.Load())
	if err := l.resetTo(r.checkpoint.start); err != nil {
		return l.fail("reset", err)
	}
	return removeStaleAbove(l, r.checkpoint.start)
}

// applyCheckpoint applies the log start, the hints and the durable end of the checkpoint.
func (r *recovery) applyCheckpoint() {
	l := r.log
	first := r.segs[0].base
	end := l.end.Load()
	start := min(max(first, r.checkpoint.start), end)
	l.start.Store(start)
	l.synced.Store(min(max(start, r.pos.next), end))
	l.hints.setMissing(r.checkpoint.hints)
	l.flush.mu.Lock()
	l.flush.saved = r.checkpoint
	l.flush.saved.pos = r.pos
	if m := l.marker.Load(); m != nil && r.pos.segment < m.index {
		l.flush.saved.pos = m.position()
	}
	l.flush.mu.Unlock()
	l.dirDirty.Store(true)
	l.dirNew.Store(true)
	l.firstNameSynced.Store(r.pos.segment != 0)
	if slices.ContainsFunc(r.segs[:len(r.segs)-1], func(s *segment) bool {
		return !s.hasSidecar.Load()
	}) {
		l.flush.sealLater()
	}
}

// listFiles lists the files in both directories. It removes temporary files, and lets tidwall/wal
// finish a truncation.
func (f *files) listFiles() (fnd foundFiles, err error) {
	fsys := f.dir.fs
	data, err := fsys.ReadDir(f.walPath())
	if notExist(err) {
		return fnd, nil
	}
	if err != nil {
		return fnd, err
	}
	f.exists.Store(true)
	own, err := fsys.ReadDir(f.path)
	if err != nil {
		return fnd, err
	}
	if restored, err := f.restoreReplaced(own); err != nil {
		return fnd, err
	} else if restored {
		return f.listFiles()
	}
	for _, e := range data {
		if index, ok := parseSegment(e.Name()); ok {
			fnd.files = append(fnd.files, index)
		}
	}
	for _, e := range own {
		name := e.Name()
		if strings.HasSuffix(name, tmpSuffix) {
			if err := fsys.Remove(f.path + "/" + name); err != nil {
				return fnd, err
			}
		} else if m, ok := parseMarker(name); ok {
			fnd.markers = append(fnd.markers, m)
		} else if index, ok := parseSegment(strings.TrimSuffix(name, sidecarSuffix)); ok &&
			strings.HasSuffix(name, sidecarSuffix) {
			fnd.sidecars = append(fnd.sidecars, index)
		} else if at, ok := parseOffset(strings.TrimSuffix(name, snapshotSuffix)); ok &&
			strings.HasSuffix(name, snapshotSuffix) {
			fnd.snaps = append(fnd.snaps, at)
		} else if first, ok := parseOffset(strings.TrimSuffix(name, abortedSuffix)); ok &&
			strings.HasSuffix(name, abortedSuffix) {
			fnd.aborted = append(fnd.aborted, first)
		}
		fnd.cut = fnd.cut || name == cutName
	}
	return fnd, nil
}

func parseSegment(name string) (index uint64, ok bool) {
	if len(name) != 20 {
		return 0, false
	}
	index, err := strconv.ParseUint(name, 10, 64)
	return index, err == nil && index > 0
}

// recovery is the state of one Load.
type recovery struct {
	log        *Log
	checkpoint state
	pos        position
	segs       []*segment
	index      uint64 // index of the next entry
	next       int64  // next offset

	// The current file begins at next. If follows is not set, the offset of the first batch
	// determines where the file begins.
	follows bool
	// Files with an index below covered were replaced by the newest segment.
	covered uint64
}

// loadFile loads a data file. later are the files after it. whole is false if the file was not
// valid up to its end.
func (r *recovery) loadFile(index uint64, later []uint64, durable bool) (whole bool, err error) {
	l := r.log
	var after uint64
	if len(later) > 0 {
		after = later[0]
	}
	s := newSegment(l, index, r.next)
	size, err := s.readAttributes(durable)
	if err != nil {
		return false, err
	}
	r.segs = append(r.segs, s)
	if durable {
		if sc, ok := l.readSidecarHead(index); ok && sc.size+sc.padding() == size &&
			sc.base >= r.next &&
			(sc.after == after || slices.Contains(later, sc.after)) {
			s.setFromSidecar(sc)
			r.index = sc.after
			r.next = sc.next
			r.covered = sc.after
			return true, nil
		}
	}
	from := int64(0)
	if index == r.pos.segment && r.pos.bytes > 0 && r.pos.bytes <= size {
		if sc, pts, ok := l.readSidecar(index); ok && !(sc.old && r.wasCompacted()) &&
			sc.size == r.pos.bytes && sc.padding() == 0 && sc.after == r.pos.index &&
			sc.next == r.pos.next && sc.base >= r.next {
			s.resumeFromSidecar(sc, pts)
			from = r.pos.bytes
		}
	}
	whole, err = r.scanFile(s, from, size, durable, later)
	if err == nil && !whole && from > 0 && s.size.Load() == from {
		// There is no valid data after the checkpoint. The checkpoint may belong to another file
		// with the same name, so scan the whole file.
		s2 := newSegment(l, index, r.next)
		s2.createdMs = s.createdMs
		s.closeFD(true)
		r.segs[len(r.segs)-1] = s2
		s = s2
		whole, err = r.scanFile(s, 0, size, durable, later)
	}
	if err != nil {
		return false, err
	}
	r.addScanned(s, after, durable)
	return whole, nil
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

// wasCompacted reports whether a compaction of the log has ever completed.
func (r *recovery) wasCompacted() bool {
	_, ok := r.checkpoint.hints[cleanHint]
	return ok
}

// addScanned makes a scanned segment the last one of the log so far.
func (r *recovery) addScanned(s *segment, after uint64, durable bool) {
	r.index = s.after
	r.next = s.next.Load()
	switch {
	case durable:
		s.syncedTo.Store(s.size.Load())
		if after != 0 && s.pad == 0 && r.covered <= s.index {
			r.index, s.after = after, after
		}
	case s.index == r.pos.segment && s.size.Load() >= r.pos.bytes && r.pos.next <= r.next:
		s.syncedTo.Store(r.pos.bytes)
	case s.index == r.pos.segment:
		r.pos = position{segment: s.index, index: s.index, next: s.base}
	}
}

// scanFile scans s from the position from. It truncates the file at the first invalid byte, unless
// the file is durable.
func (r *recovery) scanFile(
	s *segment, from, size int64, durable bool, later []uint64,
) (whole bool, err error) {
	if from == size {
		return true, nil
	}
	f, err := s.acquire()
	if err != nil {
		return false, err
	}
	defer f.release()
	if len(later) > 0 {
		defer s.closeFD(false) // only the last file is read next
	}
	base := r.next
	if from > 0 {
		base = s.next.Load()
	}
	sc := scanner{file: f, base: base, idx: s.idx, points: s.pts.Load().published()}
	bad := sc.scanRange(from, size)
	s.setFromScan(&sc, from)
	if from == 0 && len(sc.points) > 0 && !r.follows {
		s.base = sc.points[0].offset
		if r.segs[0] == s && r.checkpoint.start > 0 {
			s.base = min(s.base, r.checkpoint.start) // the file may begin with a gap
		}
	}
	if bad == nil {
		return true, r.findReplaced(s, later)
	}
	if !errors.Is(bad, ErrCorrupt) {
		return false, bad
	}
	if cleaned, err := r.isPadded(s, f, size, later); err != nil || cleaned {
		return cleaned, err
	}
	if durable {
		r.log.dir.log.Error("data file is damaged, the rest of the file is lost", "file", s.path(),
			"at", sc.good, "error", bad)
		return false, nil
	}
	if from > 0 && sc.good == from {
		return false, nil // the caller scans again from the beginning
	}
	r.log.dir.log.Warn("truncating an incomplete data file", "file", s.path(), "at", sc.good,
		"size", size, "error", bad)
	return false, r.log.dir.fs.Truncate(s.path(), sc.good)
}

// isPadded reports whether the data of s is followed by the zeros of a compacted file: one for each
// entry that is missing up to the name of a later file. If so, it updates s. A file that lost its
// end cannot look like this, because an entry has more than one byte.
func (r *recovery) isPadded(s *segment, file vfs.File, size int64, later []uint64) (bool, error) {
	pad := size - s.size.Load()
	i := slices.Index(later, s.after+uint64(pad))
	if i < 0 || s.size.Load() == 0 {
		return false, nil
	}
	// The files in between were replaced too. Their last batch is then in s.
	if i > 0 {
		if first, err := r.firstOffset(later[0]); err != nil || first >= s.next.Load() {
			return false, err
		}
	}
	buf := buffer.Get(scanWindow)
	defer buf.Release()
	for at := s.size.Load(); at < size; {
		n := min(int64(scanWindow), size-at)
		if _, err := file.ReadAt(buf.B[:n], at); err != nil {
			return false, err
		}
		if len(bytes.TrimLeft(buf.B[:n], "\x00")) > 0 {
			return false, nil
		}
		at += n
	}
	s.pad = pad
	s.after = later[i]
	s.syncedTo.Store(s.size.Load())
	r.covered = s.after
	return true, nil
}

// findReplaced finds out whether s is a compacted file that replaced some of the later files. If
// all entries of those files remain, there are no zeros at its end.
func (r *recovery) findReplaced(s *segment, later []uint64) error {
	if i := slices.Index(later, s.after); i <= 0 {
		return nil
	}
	first, err := r.firstOffset(later[0])
	if err == nil && first < s.next.Load() {
		r.covered = s.after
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

// resumeFromSidecar sets the fields of s from the sidecar of a tail, so that the segment can grow.
func (s *segment) resumeFromSidecar(sc sidecarInfo, pts []point) {
	s.setFromSidecar(sc)
	s.hasSidecar.Store(false)
	s.oldSidecar.Store(false)
	s.pts.Store(newPoints(pts))
	s.idx.maxBefore = sc.maxTs
	s.idx.entries = uint32(sc.entries)
	// The timestamp of the first entry is not in the sidecar. segment.ms then counts from the
	// newest one.
	s.firstTs = sc.maxTs
	if n := len(pts); n > 0 {
		s.idx.last = pts[n-1].pos
		s.idx.wasLarge = pts[n-1].kind != smallPoint
	}
}

// setFromScan sets the fields of s from a scan.
func (s *segment) setFromScan(sc *scanner, from int64) {
	if from == 0 {
		s.firstTs = sc.firstTs
		s.after = s.index
	}
	s.idx = sc.idx
	s.pts.Store(newPoints(sc.points))
	s.after += sc.entries
	s.next.Store(sc.next)
	s.maxTs.Store(sc.maxTs)
	s.size.Store(sc.good)
}
