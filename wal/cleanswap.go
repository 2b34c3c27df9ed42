package wal

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"weir/protocol/record"
	"weir/wal/vfs"
)

// A compacted file replaces one or more consecutive files and takes the name of the first. Names
// are entry numbers, so the number of entries must not change. The missing entries are replaced by
// zero bytes after the data, each of which is an empty entry for tidwall/wal. The zeros are a hole
// in the file and use no disk space.
//
//	1  write and sync NNN.clean.tmp, including the hole
//	2  durably remove the sidecars of the old files, which would not match the new file
//	3  durably rename the new file to the name of the first old file
//	4  remove the other old files, and write the sidecar of the new file
//
// After a crash before step 3, the log has the old files. After a later crash, it has the new file
// and maybe some of the old ones. Recovery recognizes these by their names and offsets, and removes
// them (recover.go).
const cleanSuffix = ".clean" + tmpSuffix

// cleanGroup writes the remaining records of the segments [at, upper) to a new file, and replaces
// the segments with it.
func (r *cleanRound) cleanGroup(at, upper int, upto int64) error {
	group := r.segs[at:upper]
	final := len(group) - 1 // the last segment with a batch
	for final >= 0 && group[final].size.Load() == 0 {
		final--
	}
	if final < 0 {
		return nil
	}
	w, err := r.newWriter(group[0])
	if err != nil {
		return err
	}
	defer w.closeOrRemove()
	changed := len(group) > 1
	filter := batchFilter{round: r, upto: upto}
	first, epoch := true, int32(0)
	for i, s := range group {
		err := r.eachBatch(s, func(b record.Batch, entry, last bool) error {
			rw, drop, err := filter.decideBatch(b, first || b.LeaderEpoch() != epoch || last && i == final)
			if err != nil {
				return err
			}
			first, epoch = false, b.LeaderEpoch()
			r.stats.Records += int64(b.Count())
			if drop {
				changed = true
			} else {
				kept, err := w.appendBatch(&r.cleaner.filter, b, rw, entry)
				if err != nil {
					return fmt.Errorf("batch at offset %d: %v: %w", b.BaseOffset(), err, ErrCorrupt)
				}
				changed = changed || kept.Changed
				r.stats.Kept += int64(kept.Records)
			}
			if entry && len(w.out)+len(w.large) >= packBytes {
				return w.writeEntry()
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("%s: %w", s.path(), err)
		}
		r.stats.BytesRead += s.size.Load()
	}
	if err := r.voidAborted(r.aborted.takeMissing(r.segs[upper].base)); err != nil {
		return err
	}
	if !changed {
		return nil
	}
	s, err := w.finishFile(group)
	if err != nil {
		return err
	}
	r.stats.BytesWritten += w.size
	r.stats.Files++
	return r.replaceGroup(group, s, w)
}

// batchFilter decides which records to keep, like Kafka's Cleaner.cleanInto.
type batchFilter struct {
	round   *cleanRound
	upto    int64
	rewrite record.Rewrite
	discard bool  // remove all records of the batch
	expired bool  // the delete horizon has passed: remove tombstones too
	held    bool  // the delete horizon has passed, but KeepFrom keeps the tombstones
	next    int64 // the offset after the batch
}

// decideBatch decides how to copy a batch. If drop is set, the whole batch is removed. If stays is
// set, at least its header is kept.
func (f *batchFilter) decideBatch(
	b record.Batch, stays bool,
) (w *record.Rewrite, drop bool, err error) {
	r := f.round
	horizon, has := b.DeleteHorizonMs()
	f.expired, f.held, f.next = has && horizon <= r.nowMs, false, b.NextOffset()
	if from := r.cleaning.KeepFrom; f.expired && from != nil && f.next > *from {
		f.expired, f.held = false, true
	}
	done := false
	if b.Control() {
		if done, err = r.txns.addMarker(b); err != nil {
			return nil, false, fmt.Errorf("%v: %w", err, ErrCorrupt)
		}
		f.discard = done && f.expired
		if done && f.held {
			f.countHeld()
		}
		r.aborted.addMarker(b, f.discard)
	} else {
		f.discard = r.txns.addBatch(b)
	}
	f.rewrite.Empty, f.rewrite.Placeholder = f.lastOfProducer(b), stays || b.NextOffset() == f.upto
	if f.discard && !f.rewrite.Empty && !f.rewrite.Placeholder {
		return nil, true, nil
	}
	f.rewrite.Horizon = done && b.Control()
	f.rewrite.HorizonMs = r.nowMs + min(r.cleaning.DeleteRetentionMs, math.MaxInt64-r.nowMs)
	switch {
	case f.discard:
		f.rewrite.Keep = keepNone
	case b.Control():
		f.rewrite.Keep = keepAll
	default:
		f.rewrite.Keep = f.keepRecord
	}
	return &f.rewrite, false, nil
}

func keepNone(*record.Record) bool { return false }
func keepAll(*record.Record) bool  { return true }

// keepRecord reports whether to keep a data record. Records without a key are removed.
func (f *batchFilter) keepRecord(rec *record.Record) bool {
	keys := f.round.cleaner.keys
	switch {
	case rec.Offset > keys.latest:
		return true
	case rec.Key == nil || rec.Offset < keys.newestOffset(rec.Key):
		return false
	case rec.Value == nil && f.held:
		f.countHeld()
	}
	return rec.Value != nil || !f.expired
}

func (f *batchFilter) countHeld() {
	f.round.stats.Held++
	f.round.stats.HeldTo = f.next
}

// lastOfProducer reports whether the batch is the last one of its producer, which recovery needs.
func (f *batchFilter) lastOfProducer(b record.Batch) bool {
	if b.ProducerID() < 0 {
		return false
	}
	last, ok := f.round.lastRecords[b.ProducerID()]
	switch {
	case !ok:
		return false
	case last.Offset >= 0:
		return b.LastOffset() == last.Offset
	}
	return b.Control() && b.ProducerEpoch() == last.Epoch
}

// cleanWriter writes a compacted file.
type cleanWriter struct {
	round *cleanRound
	path  string
	file  vfs.File // nil if closed
	done  bool     // the file has replaced the group

	out     []byte // the current entry, after free space for its length
	large   []byte // the entry's last batch, if it is still in the reader's buffer
	starts  []int  // positions of its batches in out
	indexer indexer
	points  []point
	size    int64
	entries uint64
	next    int64
}

func (r *cleanRound) newWriter(first *segment) (*cleanWriter, error) {
	l := r.log
	w := &cleanWriter{
		round:   r,
		path:    l.path + "/" + segmentName(first.index) + cleanSuffix,
		indexer: newIndexer(),
		out:     r.cleaner.out[:0],
		next:    first.base,
	}
	f, err := l.dir.fs.Create(w.path)
	if err != nil {
		return nil, err
	}
	w.file = f
	w.out = append(w.out, make([]byte, maxPrefix)...)
	return w, nil
}

// appendBatch appends the remaining records of b to the current entry. A large batch that ends an
// entry is rewritten in place, so that it is in memory only once; writeEntry must follow.
func (w *cleanWriter) appendBatch(
	f *record.Filter, b record.Batch, rw *record.Rewrite, endsEntry bool,
) (kept record.Kept, err error) {
	at := len(w.out)
	if !endsEntry || len(b) < packBytes {
		w.out, kept, err = f.Append(w.out, b, rw)
	} else if w.large, kept, err = f.Append(b[:0], b, rw); len(w.large) < packBytes {
		w.out, w.large = append(w.out, w.large...), nil
	}
	if err == nil && len(w.out)+len(w.large) > at {
		w.starts = append(w.starts, at)
		w.next = b.NextOffset()
	}
	return kept, err
}

// writeEntry writes the current entry.
func (w *cleanWriter) writeEntry() error {
	if len(w.starts) == 0 {
		return nil
	}
	payload := len(w.out) - maxPrefix + len(w.large)
	prefix := prefixLen(payload)
	entry := w.out[maxPrefix-prefix:]
	binary.PutUvarint(entry, uint64(payload))
	if err := w.round.log.dir.space.allocate(w.round.log.dir, int64(prefix+payload)); err != nil {
		return err
	}
	if err := w.round.beforeIO(prefix + payload); err != nil {
		return err
	}
	if _, err := w.file.Write(entry); err != nil {
		return err
	}
	if w.large != nil {
		if _, err := w.file.Write(w.large); err != nil {
			return err
		}
	}
	for i, at := range w.starts {
		h := record.Batch(w.out[at:])
		if len(h) == 0 {
			h = w.large
		}
		if i == 0 {
			if pt, ok := w.indexer.addEntry(w.size, int64(prefix+payload), h.BaseOffset()); ok {
				w.points = append(w.points, pt)
			}
		}
		pos := w.size + int64(at-maxPrefix+prefix)
		if pt, ok := w.indexer.addBatch(pos, newBatchInfo(h)); ok {
			w.points = append(w.points, pt)
		}
	}
	w.size += int64(prefix + payload)
	w.entries++
	w.out, w.large = w.out[:maxPrefix], nil
	w.starts = w.starts[:0]
	return nil
}

// finishFile completes and syncs the file, and returns it as a segment.
func (w *cleanWriter) finishFile(group []*segment) (*segment, error) {
	if err := w.writeEntry(); err != nil {
		return nil, err
	}
	l := w.round.log
	s := newSegment(l, group[0].index, group[0].base)
	s.after = group[len(group)-1].after
	s.pad = int64(s.after-s.index) - int64(w.entries)
	if s.pad < 0 {
		return nil, fmt.Errorf("%s: %d entries of %d: %w", w.path, w.entries, s.after-s.index,
			ErrCorrupt)
	}
	if err := padFile(w.file, w.size+s.pad); err != nil {
		return nil, err
	}
	if err := w.file.Sync(); err != nil {
		return nil, syncError(err)
	}
	w.file.Close()
	w.file = nil
	s.idx = w.indexer
	s.firstTs, s.createdMs = group[0].firstTs, group[0].createdMs
	s.pts.Store(newPoints(slices.Clip(w.points)))
	s.maxTs.Store(w.indexer.maxBefore)
	s.next.Store(w.next)
	s.size.Store(w.size)
	s.syncedTo.Store(w.size)
	s.found.Store(withGaps)
	return s, nil
}

// closeOrRemove releases the writer's resources, and removes the file unless it has replaced the
// group.
func (w *cleanWriter) closeOrRemove() {
	if w.file != nil {
		w.file.Close()
	}
	if cap(w.out) <= 2*w.round.cleaner.io {
		w.round.cleaner.out = w.out
	}
	if w.done {
		return
	}
	if err := w.round.log.dir.fs.Remove(w.path); err != nil && !notExist(err) {
		w.round.log.dir.log.Warn("could not remove an incomplete compacted segment, will retry at the "+
			"next start", "path", w.path, "error", err)
	}
}

// replaceGroup replaces group with s, whose file is that of w, unless the log was truncated since
// the round began.
func (r *cleanRound) replaceGroup(group []*segment, s *segment, w *cleanWriter) error {
	l := r.log
	defer l.flush.blockSyncs()()
	if err := l.checkUsable(); err != nil {
		return err
	}
	if l.flush.generation.Load() != r.generation {
		return errGone // newer records in the map may be gone
	}
	l.side.Lock()
	defer l.side.Unlock()
	if err := l.dropSidecars(group); err != nil {
		return err
	}
	if err := r.swapSegments(group, s, w); err != nil {
		return err
	}
	closeSegments(group)
	if err := l.syncNames(); err != nil {
		return l.fail("compaction of", err)
	}
	for _, old := range group {
		if old.index == s.index {
			continue
		}
		l.dirDirty.Store(true)
		if err := l.removeDataFile(old.index); err != nil {
			return err
		}
	}
	return l.putSidecars([]*segment{s})
}

// swapSegments renames the new file to the name of the group's first file, and makes s visible to
// readers.
func (r *cleanRound) swapSegments(group []*segment, s *segment, w *cleanWriter) error {
	l := r.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkUsable(); err != nil {
		return err
	}
	segs := l.view.Load().segs
	i := slices.Index(segs, group[0])
	if i < 0 || i+len(group) >= len(segs) || !slices.Equal(segs[i:i+len(group)], group) {
		return errGone
	}
	first := group[0]
	retireSegments(group...)
	first.fdMu.Lock() // nobody may open the file until the view has changed
	first.releaseFD()
	err := l.replaceDataFile(w.path, first.index)
	if err != nil {
		first.fdMu.Unlock()
		return err
	}
	w.done = true
	l.dirDirty.Store(true)
	s.cum.Store(first.cum.Load())
	made := append(segs[:i:i], s)
	made = append(made, segs[i+len(group):]...)
	l.view.Store(&view{segs: made})
	first.dead = true
	first.fdMu.Unlock()
	less := segs[i+len(group)].cum.Load() - first.cum.Load() - s.size.Load()
	for _, later := range made[i+1:] {
		later.cum.Add(-less)
	}
	l.size.Add(-less)
	return nil
}
