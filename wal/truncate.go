package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"

	"weir/protocol/record"
)

// tidwall/wal's TruncateBack rewrites the whole last file, needs free space, and does not sync the
// directory. So this package truncates the files itself while the library is closed. After a crash
// at any point, the log can be loaded, and is at worst longer than requested:
//
//	1  durably lower the checkpoint to the cut, so that later records are scanned after a crash
//	2  if offset is within an entry, durably save the remaining batches of the entry in the file
//	   "truncate"
//	3  remove later files, last first, and truncate the file
//	4  after step 2: append and sync those batches, and remove the file "truncate"
const cutName = "truncate"

// TruncateTo removes all records at and above offset. End() is then offset, or the base offset of
// the batch that contains it. Start() never rises: if only a gap would remain, the log ends at its
// start. The truncation is durable when TruncateTo returns, so removed records cannot reappear
// between later ones. A log never ends in damage afterwards: that is removed too.
func (l *Log) TruncateTo(offset int64) error { return l.truncate(offset, false) }

func (l *Log) truncate(offset int64, keep bool) error {
	if err := l.ensureLoaded(); err != nil {
		return err
	}
	defer l.flush.blockSyncs()()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkUsable(); err != nil {
		return err
	}
	if offset >= l.end.Load() {
		return nil
	}
	err := l.truncateAt(offset, keep)
	if suspect, ok := errors.AsType[*suspectError](err); ok && suspect.investigateLocked() == nil {
		err = l.truncateAt(offset, keep)
	}
	if errors.Is(err, errTailTooLarge) {
		return err
	} else if err != nil {
		return l.fail("truncate", err)
	}
	l.noteDamage()
	return l.removeAboveEnd()
}

// cutPoint describes where to truncate a log.
type cutPoint struct {
	segIndex int    // index of the segment
	pos      int64  // position of the first entry to remove
	entries  uint32 // number of remaining entries in the segment
	maxTs    int64  // largest remaining timestamp
	// points is the index of the segment. It is kept here, because it can be evicted from memory
	// when the file and its sidecar no longer have it.
	points []point
	kept   []byte // remaining batches of the entry at pos
	end    int64  // the new log end offset
}

// position returns the position of the cut in the segment s.
func (c cutPoint) position(s *segment) position {
	next := c.end
	if len(c.kept) > 0 {
		next = record.Batch(c.kept).BaseOffset() // these batches are appended again
	}
	return position{segment: s.index, bytes: c.pos, index: s.index + uint64(c.entries), next: next}
}

func (l *Log) truncateAt(offset int64, keep bool) (err error) {
	if err := l.repairFiles(); err != nil {
		return err
	}
	for _, d := range slices.Backward(l.Damage()) {
		if d.From < offset && offset <= d.To {
			offset = d.From
		}
	}
	segs := l.view.Load().segs
	// Damage may begin below the log start, where no cut at offset would remove it.
	resets := offset <= segs[0].base || offset <= l.start.Load() && segs[findSegment(segs, offset-1)].isDamaged()
	c := cutPoint{end: segs[0].base}
	if !resets {
		if c, err = findCut(segs, offset); err != nil {
			return err
		}
		if c.segIndex == 0 && c.pos == 0 && len(c.kept) == 0 { // no file would determine the start of the log
			resets, offset = true, min(c.end, l.start.Load())
		}
	}
	moved := false
	if keep {
		moved, err = l.keepTail(segs, c)
	}
	if err == nil && resets {
		err = l.resetTo(offset)
	} else if err == nil {
		err = l.cutAt(segs, c)
	}
	if err != nil && moved {
		return markLasting(err)
	}
	return err
}

func (l *Log) cutAt(segs []*segment, c cutPoint) error {
	s := segs[c.segIndex]
	if err := l.flush.lowerCheckpoint(c.position(s), s.base); err != nil {
		return err
	}
	if err := l.removeStartFile(c.end); err != nil {
		return err
	}
	file, err := l.dir.fs.OpenFile(s.path(), os.O_WRONLY, 0) // before anything is changed
	if err != nil {
		return err
	}
	defer file.Close()
	pending := pendingCut{segment: s.index, pos: c.pos, kept: c.kept}
	if len(c.kept) > 0 {
		if err := l.writeCut(pending); err != nil {
			return err
		}
	}
	if l.handle != nil {
		l.closeHandle()
		l.dir.writers.remove(l)
	}
	if err := l.cutFiles(segs[c.segIndex:], file, c.pos); err != nil {
		return markLasting(err)
	}
	// The checkpoint may have a proposed start, which the truncation withdraws.
	lowered := l.flush.proposedStart.Swap(0) > l.start.Load() || l.start.Load() > c.end
	c.publishSegments(l, segs)
	if lowered {
		err := l.saveState()
		if err != nil {
			return markLasting(err)
		}
	}
	if len(c.kept) == 0 {
		return nil
	}
	if err := pending.finishCut(l); err != nil {
		return markLasting(err)
	}
	l.tail().next.Store(c.end) // offset may be in a gap after the remaining batches
	l.end.Store(c.end)
	return nil
}

// findCut finds the first batch that ends above offset.
func findCut(segs []*segment, offset int64) (c cutPoint, err error) {
	c.segIndex = findSegment(segs, offset)
	s := segs[c.segIndex]
	c.end = offset
	found := s.findings()
	cur, err := newCursor(s, s.size.Load(), found, offset, math.MaxInt64)
	if err != nil {
		return c, err
	}
	defer cur.close()
	pts, k := cur.pts, cur.span
	c.points, c.maxTs = pts, noRecords
	if len(pts) == 0 {
		return c, nil
	}
	for k > 0 && pts[k].kind.isInner() && !pts[k-1].isDamaged() {
		k--
	}
	if pts[k].isDamaged() {
		c.pos, c.entries, c.maxTs = pts[k].pos, pts[k].entry, pts[k].maxBefore
		return c, nil
	}
	cur.span = k
	cur.seq.gaps = found.gaps || len(found.damage) > 0 // missing files may follow
	maxTs, before := pts[k].maxBefore, pts[k].maxBefore
	for {
		h, err := cur.nextHeader()
		if err != nil || h == nil {
			c.pos, c.entries, c.maxTs = cur.size, cur.entries, maxTs
			return c, s.readFailed(found, err)
		}
		at := cur.pos - int64(h.Size())
		if at == cur.start {
			before = maxTs // largest timestamp of the previous entries
		}
		if h.NextOffset() <= offset {
			if h.Count() > 0 {
				maxTs = max(maxTs, h.MaxTimestamp())
			}
			continue
		}
		c.end = min(offset, h.BaseOffset())
		if cur.start == 0 { // the batch follows damage, and its entry is unknown
			c.pos, c.entries, c.maxTs = at, cur.entries, maxTs
			return c, nil
		}
		c.pos = cur.entry
		c.entries = cur.entries - 1
		c.maxTs = before
		if at > cur.start {
			c.kept = make([]byte, at-cur.start)
			_, err = cur.file.ReadAt(c.kept, cur.start)
		}
		return c, err
	}
}

// publishSegments makes the remaining segments visible to readers. Readers of the old segments get
// errGone.
func (c cutPoint) publishSegments(l *Log, segs []*segment) {
	old := segs[c.segIndex]
	s := newSegment(l, old.index, old.base)
	next := c.position(old).next
	if c.pos > 0 {
		s.firstTs, s.createdMs = old.firstTs, old.createdMs
	} else if len(c.kept) == 0 { // a gap before the kept batches stays part of the segment
		s.base = next
	}
	s.cum.Store(old.cum.Load())
	s.after = old.index + uint64(c.entries)
	s.syncedTo.Store(0)
	s.idx = indexer{last: -1, maxBefore: c.maxTs, entries: c.entries}
	n := 0
	for n < len(c.points) && c.points[n].pos < c.pos {
		n++
	}
	if n > 0 {
		s.idx.last = c.points[n-1].pos
		s.idx.wasLarge = c.points[n-1].kind != smallPoint
	}
	s.pts.Store(newPoints(slices.Clone(c.points[:n])))
	s.found.Store(c.findings(old, c.points[:n]))
	s.maxTs.Store(c.maxTs)
	s.next.Store(next)
	s.size.Store(c.pos)
	l.synced.Store(min(l.synced.Load(), next))
	l.start.Store(min(l.start.Load(), c.end))
	l.next = s.after
	l.end.Store(c.end)
	l.size.Store(s.cum.Load() - segs[0].cum.Load() + c.pos)
	l.view.Store(&view{segs: append(segs[:c.segIndex:c.segIndex], s)})
}

// findings returns what remains of the findings of s after the cut. pts is the remaining index.
func (c cutPoint) findings(s *segment, pts []point) *findings {
	old := s.findings()
	damage := slices.DeleteFunc(slices.Clone(old.damage), func(d Damage) bool {
		return d.From >= c.end
	})
	if i := slices.IndexFunc(pts, point.isDamaged); i >= 0 && len(damage) == 0 {
		damage = []Damage{{
			From: pts[i].offset, To: pts[i].offset, File: s.path(), Position: pts[i].pos,
			Reason: "a truncation has removed a damaged part of the entry",
		}}
	}
	return &findings{gaps: old.gaps, damage: damage}
}

// pendingCut is the content of the file "truncate": CRC-32C of the rest (4 bytes), segment (8),
// position (8), remaining batches. Integers are little-endian.
type pendingCut struct {
	segment uint64
	pos     int64
	kept    []byte
}

func (l *Log) writeCut(p pendingCut) error {
	b := make([]byte, 20, 20+len(p.kept))
	binary.LittleEndian.PutUint64(b[4:], p.segment)
	binary.LittleEndian.PutUint64(b[12:], uint64(p.pos))
	b = append(b, p.kept...)
	binary.LittleEndian.PutUint32(b, crc32.Checksum(b[4:], castagnoli))
	if err := writeWhole(l.dir.fs, l.path+"/"+cutName, b, true); err != nil {
		return err
	}
	if err := l.dir.fs.SyncDir(l.path); err != nil {
		// The next start would repeat the truncation, and remove what was appended since.
		if left := l.dir.fs.Remove(l.path + "/" + cutName); left != nil {
			return markLasting(left)
		}
		return syncError(err)
	}
	return nil
}

// readCut reads the truncation that a crash has interrupted. If the file is invalid, the result has
// no segment.
func (l *Log) readCut() (p pendingCut, err error) {
	b, err := readAll(l.dir.fs, l.path+"/"+cutName)
	if err != nil {
		return p, err
	}
	if len(b) < 20 || crc32.Checksum(b[4:], castagnoli) != binary.LittleEndian.Uint32(b) {
		l.dir.log.Warn("ignoring an incomplete truncation", "log", l.name)
		return p, nil
	}
	return pendingCut{
		binary.LittleEndian.Uint64(b[4:]), int64(binary.LittleEndian.Uint64(b[12:])), b[20:],
	}, nil
}

// applyCut reads the truncation that a crash has interrupted, and returns the files that remain.
func (r *recovery) applyCut(files []uint64) (_ []uint64, err error) {
	if r.cut, err = r.log.readCut(); err != nil {
		return nil, err
	}
	i, ok := slices.BinarySearch(files, r.cut.segment)
	if !ok {
		r.cut.segment = 0
		return files, nil
	}
	r.obsolete = append(r.obsolete, files[i+1:]...)
	if r.pos.segment > r.cut.segment || r.pos.segment == r.cut.segment && r.pos.bytes > r.cut.pos {
		r.pos, r.checkpoint.pos = position{}, position{}
	}
	return files[:i+1], nil
}

// truncateFile repeats the end of step 3 of a truncation, if p has a segment.
func (p pendingCut) truncateFile(l *Log) error {
	if p.segment == 0 {
		return nil
	}
	info, err := l.dir.fs.Stat(l.segmentPath(p.segment))
	if err != nil || info.Size() < p.pos { // at p.pos, a kill may have prevented the sync
		return err
	}
	return l.shortenFile(p.segment, p.pos)
}

// finishCut performs step 4 of a truncation.
func (p pendingCut) finishCut(l *Log) error {
	if len(p.kept) > 0 {
		if err := p.appendKept(l); err != nil {
			return err
		}
	}
	if err := l.syncBelow(l.end.Load()); err != nil {
		return err
	}
	if err := l.dir.fs.Remove(l.path + "/" + cutName); err != nil {
		return err
	}
	if err := l.dir.fs.SyncDir(l.path); err != nil {
		return syncError(err)
	}
	// The remaining batches are durable again. If the write fails, Dir.Checkpoint repeats it.
	l.flush.noteSynced(l.endPosition())
	_ = l.dir.journal.writeStates(map[string]state{l.name: l.flush.checkpointState()})
	return nil
}

// appendKept appends the remaining batches of a truncated entry as a new entry.
func (p pendingCut) appendKept(l *Log) error {
	maxTs := int64(-1)
	for rest := p.kept; len(rest) >= record.HeaderSize; {
		h := record.Batch(rest)
		if err := checkHeader(h, int64(len(rest)), 0); err != nil {
			return err
		}
		maxTs = max(maxTs, h.MaxTimestamp())
		rest = rest[h.Size():]
	}
	return l.appendLocked(p.kept, maxTs)
}

// baseMarker is an empty file NNN-OFFSET.base. It means that the log starts at OFFSET with the
// data file NNN, and that older files are invalid. It is needed if no batch on disk determines the
// start. Because it is only a name, it can be created on a full disk. Reset takes effect when the
// marker is durable.
type baseMarker struct {
	index uint64
	base  int64
}

const markerSuffix = ".base"

// position returns the position for the checkpoint of a log that the marker has emptied. Loading
// ignores a checkpoint from before the marker, with its log start.
func (m baseMarker) position() position {
	return position{
		segment: m.index,
		bytes:   0,
		index:   m.index,
		next:    m.base,
	}
}

func (l *Log) markerPath(m baseMarker) string {
	return fmt.Sprintf("%s/%020d-%020d%s", l.path, m.index, m.base, markerSuffix)
}

func parseMarker(name string) (m baseMarker, ok bool) {
	name, ok = strings.CutSuffix(name, markerSuffix)
	if !ok || len(name) != 41 || name[20] != '-' {
		return m, false
	}
	index, ok1 := parseSegment(name[:20])
	base, ok2 := parseOffset(name[21:])
	return baseMarker{index, base}, ok1 && ok2
}

func parseOffset(s string) (int64, bool) {
	n, err := strconv.ParseInt(s, 10, 64)
	return n, err == nil && n >= 0 && len(s) == 20
}

// putMarker durably creates a marker, after making its data file durable.
func (l *Log) putMarker(m baseMarker) error {
	if err := l.syncNames(); err != nil {
		return err
	}
	f, err := l.dir.fs.Create(l.markerPath(m))
	if err != nil {
		return err
	}
	if err := errors.Join(f.Close(), syncOrNil(l.dir.fs.SyncDir(l.path))); err != nil {
		l.dir.fs.Remove(l.markerPath(m))
		return err
	}
	if old := l.marker.Swap(&m); old != nil {
		if err := l.dir.fs.Remove(l.markerPath(*old)); err != nil {
			l.dir.log.Warn("could not remove an old base marker, the newest one is used", "log",
				l.name, "error", err)
		}
	}
	return nil
}

func syncOrNil(err error) error {
	if err != nil {
		return syncError(err)
	}
	return nil
}

// dropMarker removes the marker when its data file is before the tail and so contains durable
// batches. From then on the checkpoint determines the start of the log, so it must be durable
// first.
func (l *Log) dropMarker(tail uint64) error {
	m := l.marker.Load()
	if m == nil || m.index >= tail {
		return nil
	}
	err := l.saveState()
	if err != nil || !l.marker.CompareAndSwap(m, nil) {
		return err
	}
	if err := l.dir.fs.Remove(l.markerPath(*m)); err != nil && !notExist(err) {
		return err
	}
	return nil
}

// applyMarker applies the newest marker, and returns the files that remain.
func (r *recovery) applyMarker(files []uint64) []uint64 {
	stale := r.found.markers
	if len(stale) == 0 {
		return files
	}
	m := stale[len(stale)-1]
	// If later files exist without the marker's own, that was deleted long ago.
	if i, ok := slices.BinarySearch(files, m.index); ok || i == len(files) {
		stale = stale[:len(stale)-1]
		r.obsolete, files = slices.Clone(files[:i]), files[i:]
		r.index, r.next = m.index, m.base
		if r.pos.segment < m.index { // the checkpoint is from before the reset
			r.pos, r.checkpoint.pos, r.checkpoint.start = position{}, position{}, 0
		}
		r.log.marker.Store(&m)
	}
	for _, m := range stale {
		r.found.leftover = append(r.found.leftover, r.log.markerPath(m))
	}
	return files
}

// Reset removes all records and continues with an empty log at start. The change is durable when
// Reset returns.
func (l *Log) Reset(start int64) error {
	if err := l.ensureLoaded(); err != nil {
		return err
	}
	if start < 0 {
		return fmt.Errorf("%s: reset to %d: %w", l.path, start, ErrOffsetOutOfRange)
	}
	defer l.flush.blockSyncs()()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkUsable(); err != nil {
		return err
	}
	if err := l.resetTo(start); err != nil {
		return l.fail("reset", err)
	}
	return l.removeAboveEnd()
}

func (l *Log) resetTo(start int64) error {
	if err := l.makeDirs(l.tail().index); err != nil {
		return err
	}
	if err := l.repairFiles(); err != nil {
		return err
	}
	if l.handle != nil {
		l.closeHandle()
		l.dir.writers.remove(l)
	}
	if err := l.removeStartFile(start); err != nil {
		return err
	}
	// Use an index that no file has had, so that the checkpoint's state is recognized as older.
	m := baseMarker{l.next + 1, start}
	err := l.createFile(m.index)
	if err == nil {
		err = l.putMarker(m)
	}
	if err != nil {
		l.repair = true
		return err
	}
	old := l.view.Load().segs
	s := newSegment(l, m.index, start)
	l.next = m.index
	// Keep Start <= Synced <= End at all times, whether the log moves up or down.
	l.synced.Store(min(l.synced.Load(), start))
	l.start.Store(min(l.start.Load(), start))
	l.end.Store(start)
	l.synced.Store(start)
	l.start.Store(start)
	l.size.Store(0)
	l.view.Store(&view{segs: []*segment{s}})
	closeSegments(old)
	f := &l.flush
	f.mu.Lock()
	f.generation.Add(1)
	f.proposedStart.Store(0)
	f.dirtyFrom(start)
	f.saved.pos, f.synced = m.position(), position{}
	st := l.flush.stateLocked()
	f.mu.Unlock()
	if err := l.dir.journal.writeStates(map[string]state{l.name: st}); err != nil {
		// The marker is sufficient.
		l.dir.log.Warn("could not save the checkpoint after a reset", "log", l.name, "error", err)
	}
	return l.unlinkSegments(old)
}

// removeSidecars removes the sidecars of files that no longer exist.
func (l *Log) removeSidecars(indexes []uint64, segs []*segment) error {
	for _, index := range indexes {
		if slices.ContainsFunc(segs, func(s *segment) bool { return s.index == index }) {
			continue
		}
		if err := l.dir.fs.Remove(l.sidecarPath(index)); err != nil {
			return err
		}
	}
	return nil
}
