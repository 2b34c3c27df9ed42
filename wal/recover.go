package wal

import (
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"weir/protocol/record"
)

// Loading a log has two steps: inspect reads the files and decides, and repair changes them. The
// position in the checkpoint divides the log (docs/contributing/decisions/0019-corruption.md):
//
//   - Below it, everything was durable. Invalid, truncated and missing segments are damage: nothing
//     is cut, and the log does not end below the position. A segment with a matching sidecar is not
//     read.
//   - From it on, everything is scanned. The first invalid byte or missing segment ends the log,
//     and the intact batches after it are kept as a cut tail (cuttail.go).
//   - Without a position, the newest sidecar takes its place, and all segments are scanned.
//
// Only these files are removed:
//
//   - *.tmp, which are incomplete.
//   - Segments before NNN, if there is a file NNN-OFFSET.base. The log starts at OFFSET.
//   - Segments after the one in the file "truncate", which is then finished (truncate.go).
//   - Segments that a compacted one has replaced (cleanswap.go): its entries, or the zeros that
//     stand for them, reach beyond their names.
//   - Segments below the log start that a crash has restored in part. If the whole log is below its
//     start, it continues there, empty.
//   - Snapshots and aborted transactions above the end, and sidecars without a segment.
//
// Until the next sync, the log is as durable as before.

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
	defer l.dir.loads.take().release()
	for r := (recovery{log: l}); ; r = (recovery{log: l, badSectors: r.badSectors}) {
		err := r.loadLog()
		if err == nil {
			break
		}
		closeSegments(r.segs)
		l.dropHandle() // the next attempt changes the files behind the handle
		if !r.skipBadSectors(err) {
			return l.fail("load", err)
		}
	}
	l.loaded.Store(true)
	return nil
}

// recovery is the state of one Load.
type recovery struct {
	log        *Log
	found      foundFiles
	checkpoint state
	pos        position // up to which the log was durable
	scanAll    bool     // pos is not from the checkpoint
	cut        pendingCut

	reading    uint64              // the segment that inspect is reading, or 0
	badSectors map[uint64]*[]int64 // by segment

	segs  []*segment
	index uint64 // index of the next entry
	next  int64  // next offset
	// Files with an index below covered were replaced by the last segment.
	covered uint64
	// The last segment begins where the one before it ends. Otherwise its first batch determines
	// where it begins.
	follows  bool
	resumed  bool    // its scan began at the checkpoint
	complete bool    // its sidecar shows that it has its full size
	open     *Damage // it ends in damage, which the next segment ends

	// What repair has to do.
	obsolete []uint64 // segments to remove
	torn     *tornTail
	aside    []uint64 // segments after the torn tail, or after a missing one that was not synced
	newTail  bool     // the last of segs has no file yet
}

// foundFiles lists the files in the log's directories.
type foundFiles struct {
	files    []uint64 // indexes of the data files, in order
	sidecars []uint64
	snaps    []int64 // offsets of the snapshots, in order
	aborted  []int64 // offsets in the names of the aborted transaction files, in order
	starts   []int64 // offsets in the names of start files, in order
	cutTails []int64 // times in the names of cut tails
	markers  []baseMarker
	cut      bool     // a truncation was not finished
	leftover []string // paths of files that are no longer needed
}

// loadLog loads the log. The caller holds its mutex.
func (r *recovery) loadLog() error {
	l := r.log
	if err := r.inspect(); err != nil {
		return err
	}
	if r.reading = 0; r.segs == nil {
		return r.loadEmpty()
	}
	if err := r.repair(); err != nil {
		return err
	}
	l.setSegments(r.segs)
	l.next = r.index
	r.applyCheckpoint()
	if err := l.removeSidecars(r.found.sidecars, r.segs); err != nil {
		return err
	}
	if r.found.cut {
		if err := r.finishCut(r.cut); err != nil {
			return err
		}
		// The start may be in the entry that was cut.
		l.start.Store(max(l.start.Load(), min(r.checkpoint.start, l.end.Load())))
	}
	l.noSnapshot = len(r.found.snaps) == 0
	if err := l.dropSnapshotsAbove(l.end.Load(), r.found.snaps); err != nil {
		return err
	}
	if err := l.loadAborted(r.found.aborted); err != nil {
		return err
	}
	if err := r.startBeyond(); err != nil {
		return err
	}
	return r.reportDamage()
}

// inspect reads the files of the log. It leaves r.segs nil if the log has never had a durable file.
func (r *recovery) inspect() (err error) {
	l := r.log
	if r.found, err = l.listFiles(); err != nil {
		return err
	}
	r.checkpoint, _ = l.dir.journal.stateOf(l.name)
	if !l.exists.Load() && (r.checkpoint.pos.segment == 0 || r.checkpoint.hints[renamingHint] == 1) {
		return nil
	}
	delete(r.checkpoint.hints, renamingHint)
	r.pos = r.checkpoint.pos
	files := r.applyMarker(r.found.files)
	if n := len(r.found.starts); n > 0 {
		l.startFileAt = r.found.starts[n-1]
		r.checkpoint.start = max(r.checkpoint.start, l.startFileAt)
		for _, old := range r.found.starts[:n-1] {
			r.found.leftover = append(r.found.leftover, l.startPath(old))
		}
	}
	if r.found.cut {
		if files, err = r.applyCut(files); err != nil {
			return err
		}
	}
	return r.loadFiles(files)
}

// loadEmpty loads a log without files.
func (r *recovery) loadEmpty() error {
	l := r.log
	if r.checkpoint.hints[renamingHint] == 1 { // the files have the other name
		r.checkpoint = state{}
		if err := l.dir.journal.removeLog(l.name); err != nil {
			return err
		}
	}
	l.setSegments([]*segment{newSegment(l, 1, 0)})
	l.next = 1
	l.dense = true
	l.hints.set(denseHint, 1)
	// The files may have been lost before their first sync. Then only the caller's hints show that.
	delete(r.checkpoint.hints, cleanHint)
	l.hints.setMissing(r.checkpoint.hints)
	return r.startBeyond()
}

// repair changes the files as inspect has decided.
func (r *recovery) repair() error {
	l := r.log
	if err := r.removeFiles(r.obsolete); err != nil {
		return err
	}
	for _, path := range r.found.leftover {
		if err := l.dir.fs.Remove(path); err != nil {
			return err
		}
	}
	if r.torn != nil || len(r.aside) > 0 {
		if err := r.cutTail(); err != nil {
			return err
		}
	} else if err := r.cut.truncateFile(l); err != nil {
		return err
	}
	for _, ms := range r.found.cutTails {
		l.dir.cutTails.add(l.cutTailPath(ms), ms)
	}
	if !r.newTail {
		return nil
	}
	if !l.exists.Load() {
		return l.makeDirs(r.index)
	}
	return l.createFile(r.index)
}

// removeFiles removes segments, last first, so that the remaining ones are always consecutive.
func (r *recovery) removeFiles(files []uint64) error {
	l := r.log
	for _, index := range slices.Backward(files) {
		l.dir.log.Warn("removing a segment that does not belong to the log", "log", l.name,
			"file", index)
		if err := l.dir.fs.Remove(l.segmentPath(index)); err != nil && !notExist(err) {
			return err
		}
	}
	return nil
}

// reportDamage logs the damage that loading has found, and looks again at damage that a reader
// found before the restart.
func (r *recovery) reportDamage() error {
	l := r.log
	for _, d := range l.Damage() {
		l.logDamage(d)
	}
	for _, hint := range [...]string{damagedHint, lastDamagedHint} {
		at, ok := r.checkpoint.hints[hint]
		segs := l.view.Load().segs
		s := segs[findSegment(segs, max(at, l.start.Load()))]
		if !ok || at < 0 || s.isDamaged() || s.size.Load() == 0 {
			continue
		}
		s.load.Lock()
		_, err := s.rescan()
		s.load.Unlock()
		if err != nil {
			return err
		}
	}
	l.noteDamage()
	return nil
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
	// After BeginAt, only the checkpoint has the start of a log without records. It has lost nothing.
	if l.size.Load() > 0 || r.checkpoint.size > 0 {
		l.dir.log.Warn("log ends below its start offset; continuing at the start offset with an empty log",
			"log", l.name, "start",
			r.checkpoint.start, "end", l.end.Load())
	}
	if err := l.resetTo(r.checkpoint.start); err != nil {
		return l.fail("reset", err)
	}
	return l.removeStaleAbove(r.checkpoint.start)
}

// applyCheckpoint applies the log start, the hints and the durable end of the checkpoint.
func (r *recovery) applyCheckpoint() {
	l := r.log
	first := r.segs[0].base
	if damage := r.segs[0].findings().damage; len(damage) > 0 {
		first = min(first, damage[0].From)
	}
	end := l.end.Load()
	start := min(max(first, r.checkpoint.start), end)
	l.start.Store(start)
	l.synced.Store(min(max(start, r.pos.next), end))
	l.hints.setMissing(r.checkpoint.hints)
	l.dense = r.checkpoint.hints[denseHint] == 1
	l.flush.mu.Lock()
	l.flush.saved = r.checkpoint
	if tail := l.tail(); r.pos.segment == tail.index && r.pos.bytes > tail.size.Load() {
		// The position belongs to another file with this name, and would cover unsynced appends.
		l.flush.saved.pos = position{segment: tail.index, index: tail.index, next: tail.base}
	}
	if m := l.marker.Load(); m != nil && r.checkpoint.pos.segment < m.index {
		l.flush.saved.pos = m.position()
	}
	l.flush.mu.Unlock()
	l.dirDirty.Store(true)
	l.dirNew.Store(true)
	l.firstNameSynced.Store(r.pos.segment != 0 && !r.newTail)
	if slices.ContainsFunc(r.segs[:len(r.segs)-1], func(s *segment) bool {
		return !s.hasSidecar.Load()
	}) {
		l.flush.sealLater()
	}
}

// listFiles lists the files in both directories.
func (l *Log) listFiles() (fnd foundFiles, err error) {
	fsys := l.dir.fs
	data, err := fsys.ReadDir(l.walPath())
	if notExist(err) {
		return fnd, nil
	}
	if err != nil {
		return fnd, err
	}
	l.exists.Store(true)
	own, err := fsys.ReadDir(l.path)
	if err != nil {
		return fnd, err
	}
	if restored, err := l.restoreReplaced(own); err != nil {
		return fnd, err
	} else if restored {
		return l.listFiles()
	}
	for _, e := range data {
		if index, ok := parseSegment(e.Name()); ok {
			fnd.files = append(fnd.files, index)
		}
	}
	for _, e := range own {
		name := e.Name()
		stem, suffix := strings.TrimSuffix(name, path.Ext(name)), path.Ext(name)
		offset, isOffset := parseOffset(stem)
		switch {
		case suffix == tmpSuffix:
			fnd.leftover = append(fnd.leftover, l.path+"/"+name)
		case name == cutName:
			fnd.cut = true
		case suffix == sidecarSuffix && isOffset:
			fnd.sidecars = append(fnd.sidecars, uint64(offset))
		case suffix == snapshotSuffix && isOffset:
			fnd.snaps = append(fnd.snaps, offset)
		case suffix == abortedSuffix && isOffset:
			fnd.aborted = append(fnd.aborted, offset)
		case suffix == startSuffix && isOffset:
			fnd.starts = append(fnd.starts, offset)
		}
		if m, ok := parseMarker(name); ok {
			fnd.markers = append(fnd.markers, m)
		} else if ms, ok := parseCutTail(e); ok {
			fnd.cutTails = append(fnd.cutTails, ms)
		}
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
