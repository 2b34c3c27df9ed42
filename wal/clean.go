package wal

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"weir/internal/sys/buffer"
	"weir/protocol/record"
)

// Compaction, like Kafka's LogCleaner, keeps only the newest record of each key. A tombstone is a
// record without a value. It is kept for some time after all earlier records of its key are gone.
// Offsets and their order do not change, so a compacted log has gaps. One round:
//
//	1  read the dirty part, which begins where the last round ended, into an offset map:
//	   the newest offset of each key
//	2  group consecutive files, from the start of the log, so that each group fits into one file
//	3  copy the records of a group that the map keeps to a new file, sync the file, and replace
//	   the group with it (cleanswap.go)
//	4  store the end of the round as a hint; if the hint is lost, the whole log is dirty
//
// Unlike Kafka, compaction keeps the first and the last batch of each new file, as headers if all
// their records were removed. They define the range of offsets of the file, which may become the
// first or the last file of the log. It also keeps the first batch of each leader epoch. A replica
// that copies the log would otherwise see the previous epoch end too late, and as the leader would
// miss that a follower has diverged within the gap.
//
// Appends, reads, retention and truncation continue during a round. A group that was removed or
// truncated in the meantime is not replaced.

const (
	cleanHint = "clean" // hint: the end offset of the last round
	// A new file combines whole entries until an entry has this size.
	packBytes    = 128 << 10
	minCleanerIO = 64 << 10
	maxCleanerIO = 64 << 20
)

// ErrCleanedAway is wrapped by the error of a Clean whose files were removed or truncated in the
// meantime. Groups that were replaced before are valid.
var ErrCleanedAway = errors.New("segments were removed or truncated during compaction")

// CleanBounds limit which files may be compacted.
type CleanBounds struct {
	// Upto is the last stable offset. Files with an offset at or above it are not compacted.
	Upto int64
	// A file with a record younger than MinLagMs, and all files after it, are not compacted
	// (min.compaction.lag.ms).
	MinLagMs int64
	// A dirty file with a record older than MaxLagMs is overdue (max.compaction.lag.ms). 0 disables
	// this.
	MaxLagMs int64
}

// Dirty describes the part of a log that needs compaction.
type Dirty struct {
	First, Upto int64 // the offsets of the dirty part that may be compacted
	CleanBytes  int64 // size of the files before First
	DirtyBytes  int64 // size of the files from First to Upto
	Overdue     bool  // a dirty file is older than MaxLagMs
}

// Ratio returns the share of dirty bytes in the files that may be compacted.
func (d Dirty) Ratio() float64 {
	if total := d.CleanBytes + d.DirtyBytes; total > 0 {
		return float64(d.DirtyBytes) / float64(total)
	}
	return 0
}

// Cleaning contains the settings of a round.
type Cleaning struct {
	CleanBounds
	DeleteRetentionMs int64
	// Tombstones and transaction markers from the offset KeepFrom on stay, even if they have
	// expired. It may be nil.
	KeepFrom *int64
	// Force compacts the log even if it has no dirty part.
	Force bool
	// Producers returns the last record of each known producer, by producer id. It may be nil.
	Producers func() map[int64]LastRecord
	// Step is called before n bytes are read or written. It may wait, and its error ends the round.
	// It may be nil.
	Step func(n int) error
}

// CleanStats describe the result of a round.
type CleanStats struct {
	From, To                int64 // the dirty part that was compacted
	BytesRead, BytesWritten int64
	Records, Kept           int64
	Files                   int // number of new files
	// Held is the number of expired tombstones and markers that stay because of KeepFrom. All are
	// below the offset HeldTo.
	Held, HeldTo int64
	// Left is the number of offsets from To on that remain dirty because the offset map was full.
	Left int64
}

// Cleaner contains the memory for compaction: an offset map and buffers. It can be used for any
// number of logs, but not concurrently.
type Cleaner struct {
	keys   *offsetMap
	filter record.Filter
	io     int
	out    []byte
}

// NewCleaner returns a Cleaner. mapBytes is the maximum size of the offset map, load is its maximum
// load factor, and ioBytes is the size of reads. A larger batch or entry is still held in memory as
// a whole.
func NewCleaner(mapBytes int64, load float64, ioBytes int) *Cleaner {
	return &Cleaner{
		keys: newOffsetMap(mapBytes, load),
		io:   min(max(ioBytes, minCleanerIO), maxCleanerIO),
	}
}

// LimitGrowth limits the memory that the offset map needs beyond its maximum size while it grows.
// The map then reaches that size earlier.
func (c *Cleaner) LimitGrowth(bytes int64) { c.keys.maxOld = int(bytes / offsetSlotBytes) }

// WasCompacted reports whether a compaction has covered offsets that the loaded log still has.
func (l *Log) WasCompacted() bool {
	end, _ := l.hints.get(cleanHint)
	return end > l.start.Load()
}

// cleanableSegments returns the number of segments that may be compacted, and the first dirty
// offset.
func (l *Log) cleanableSegments(segs []*segment, b CleanBounds) (n int, first int64) {
	start := l.start.Load()
	first, ok := l.hints.get(cleanHint)
	if !ok || first < start || first > l.end.Load() {
		first = start
	}
	// Compacting across damage would hide it, and could remove the only intact record of a key.
	upto := min(b.Upto, l.intactEnd())
	for n < len(segs)-1 && segs[n+1].base <= upto {
		if b.MinLagMs > 0 && segs[n+1].base > first &&
			segs[n].newestMs() > l.dir.nowMs()-b.MinLagMs {
			break
		}
		n++
	}
	return n, first
}

// Dirty returns how much of the log needs compaction. With MaxLagMs, it reads one header of each
// dirty file, once.
func (l *Log) Dirty(b CleanBounds) (Dirty, error) {
	if err := l.ensureLoaded(); err != nil {
		return Dirty{}, err
	}
	current := l.view.Load()
	segs := current.segs
	n, first := l.cleanableSegments(segs, b)
	d := Dirty{First: first, Upto: max(first, segs[n].base)}
	for i, segment := range segs[:n] {
		if segs[i+1].base <= first {
			d.CleanBytes += segment.size.Load()
		} else {
			d.DirtyBytes += segment.size.Load()
		}
	}
	if b.MaxLagMs > 0 && b.MaxLagMs < math.MaxInt64 && d.DirtyBytes > 0 {
		var err error
		if d.Overdue, err = current.hasOverdue(first, l.dir.nowMs()-b.MaxLagMs); err != nil {
			return Dirty{}, l.cleanError(err)
		}
	}
	return d, nil
}

// hasOverdue reports whether a dirty file, other than the active one, begins with a batch from
// before beforeMs.
func (v *view) hasOverdue(first, beforeMs int64) (bool, error) {
	for i, s := range v.segs[:len(v.segs)-1] {
		if v.segs[i+1].base <= first {
			continue
		}
		ms, err := s.firstBatchMs()
		if err != nil && !errors.Is(err, ErrCorrupt) { // compaction reports that
			return false, s.orGone(err)
		}
		if ms > 0 && ms < beforeMs {
			return true, nil
		}
	}
	return false, nil
}

// firstBatchMs returns the largest timestamp of the first batch, or -1 if there is none.
func (s *segment) firstBatchMs() (int64, error) {
	if ms := s.firstMs.Load(); ms != 0 || s.size.Load() == 0 {
		return ms, nil
	}
	ms := int64(-1)
	_, err := s.scanBatches(s.base, math.MaxInt64, func(h record.Batch) bool {
		ms = h.MaxTimestamp()
		return false
	})
	if err == nil && ms != 0 {
		s.firstMs.Store(ms)
	}
	return ms, err
}

// Clean compacts the log once, using the memory of c. If another call is running, Clean does
// nothing. Errors wrap the error of Step, ErrCleanedAway, ErrCorrupt, ErrOffline or an error of the
// file system. The log is valid after any error.
func (l *Log) Clean(c *Cleaner, o Cleaning) (CleanStats, error) {
	if err := l.ensureLoaded(); err != nil {
		return CleanStats{}, err
	}
	if !l.cleaning.TryLock() {
		return CleanStats{}, nil
	}
	defer l.cleaning.Unlock()
	if len(l.view.Load().segs) == 1 {
		return CleanStats{}, nil
	}
	// Compact only files below the checkpoint, and make the checkpoint durable first, so that it
	// cannot move back in a crash. Recovery would otherwise scan a compacted file, which does not
	// look like one that was only appended to.
	err := l.sealSegments()
	checkpoint := l.flush.checkpointState().pos.segment
	if err == nil {
		l.hints.set(denseHint, 0)
		if err = l.saveState(); err != nil {
			err = l.failUnlessRebuildable("checkpoint", err)
		}
	}
	if err != nil {
		return CleanStats{}, l.cleanError(err)
	}
	r := cleanRound{log: l, cleaner: c, cleaning: &o, nowMs: l.dir.nowMs(), checkpoint: checkpoint}
	err = r.compact()
	c.keys.clear()
	if suspect, ok := errors.AsType[*suspectError](err); ok {
		// Once the damage is known, later rounds stop before it.
		err = cmp.Or(suspect.investigate(), err)
	}
	return r.stats, l.cleanError(err)
}

func (l *Log) cleanError(err error) error {
	switch {
	case err == nil:
		return nil
	case l.gone.Load():
		return fmt.Errorf("%s: %w", l.path, ErrClosed)
	case errors.Is(err, errGone):
		return fmt.Errorf("compact %s: %w", l.path, ErrCleanedAway)
	}
	return l.failUnlessRebuildable("compaction", err)
}

// cleanRound is the state of one Clean.
type cleanRound struct {
	log        *Log
	cleaner    *Cleaner
	cleaning   *Cleaning
	nowMs      int64
	checkpoint uint64 // the segment of the durable checkpoint
	// generation is the generation of the log at the beginning of the round. A truncation changes
	// it and ends the round, because newer records in the map may be gone.
	generation  int64
	segs        []*segment // the segments that may be compacted, and those after them
	segCount    int        // number of segments that may be compacted
	txns        *cleanedTxns
	aborted     abortedMarkers
	lastRecords map[int64]LastRecord
	stats       CleanStats
}

func (r *cleanRound) compact() error {
	l := r.log
	release := l.flush.blockSyncs() // wait until no truncation is in progress
	r.segs = l.view.Load().segs
	l.flush.mu.Lock()
	checkpoint := min(r.checkpoint, l.flush.saved.pos.segment)
	r.generation = l.flush.generation.Load()
	l.flush.mu.Unlock()
	release()
	var first int64
	r.segCount, first = l.cleanableSegments(r.segs, r.cleaning.CleanBounds)
	for r.segCount > 0 && r.segs[r.segCount-1].index >= checkpoint {
		r.segCount--
	}
	upto := r.segs[r.segCount].base
	r.stats.From, r.stats.To = first, first
	if r.segCount == 0 || upto <= first && !r.cleaning.Force {
		return nil
	}
	if err := r.buildMap(first, upto); err != nil {
		return err
	}
	end := r.cleaner.keys.latest + 1
	for r.segCount > 0 && r.segs[r.segCount-1].base >= end {
		r.segCount-- // the map was full before this segment
	}
	r.lastRecords = nil
	if r.cleaning.Producers != nil {
		r.lastRecords = r.cleaning.Producers()
	}
	aborted, err := l.Aborted(nil, r.segs[0].base, upto, math.MaxInt)
	if err != nil {
		return err
	}
	r.aborted.ahead = slices.Clone(aborted)
	r.txns = newCleanedTxns(aborted)
	for at := 0; at < r.segCount; {
		size := r.groupSize(at)
		if err := r.cleanGroup(at, at+size, upto); err != nil {
			return err
		}
		at += size
	}
	if !l.flush.storeCleanEnd(r.generation, end) {
		return errGone
	}
	r.stats.To, r.stats.Left = end, max(upto-end, 0)
	// Other replicas rely on the end, and a repair must know what the log no longer has.
	if err := l.saveState(); err != nil {
		return l.failUnlessRebuildable("checkpoint", err)
	}
	return l.pruneAborted(end)
}

// groupSize returns the number of segments from at on that fit into one file.
func (r *cleanRound) groupSize(at int) int {
	limit := int64(maxFileBytes)
	if p := r.log.policy.Load(); p != nil && p.SegmentBytes > 0 {
		limit = min(limit, p.SegmentBytes)
	}
	if n := r.log.dir.space.segmentBytes; n > 0 { // so that the new file fits into the reserve
		limit = min(limit, n)
	}
	size := r.segs[at].size.Load()
	n := 1
	for at+n < r.segCount && size+r.segs[at+n].size.Load() <= limit {
		size += r.segs[at+n].size.Load()
		n++
	}
	return n
}

func (r *cleanRound) beforeIO(n int) error {
	if r.log.gone.Load() {
		return ErrClosed
	}
	if r.cleaning.Step == nil {
		return nil
	}
	return r.cleaning.Step(n)
}

// buildMap stores the newest offset of each key between first and upto, or until the map is full.
func (r *cleanRound) buildMap(first, upto int64) error {
	keys := r.cleaner.keys
	keys.clear()
	if upto <= first {
		keys.latest = first - 1
		return nil
	}
	aborted, err := r.log.Aborted(nil, first, upto, math.MaxInt)
	if err != nil {
		return err
	}
	txns := newCleanedTxns(aborted)
	full := false
	put := func(rec *record.Record) bool {
		if rec.Key != nil && rec.Offset >= first {
			full = !keys.setOffset(rec.Key, rec.Offset)
		}
		return !full
	}
	for i, s := range r.segs[:r.segCount] {
		if r.segs[i+1].base <= first {
			continue
		}
		err := r.eachBatch(s, func(b record.Batch, _, _ bool) error {
			var err error
			switch {
			case b.Control():
				_, err = txns.addMarker(b)
			case txns.addBatch(b):
			case b.LastOffset() >= first:
				err = record.Records(b, put)
			}
			if err == nil && full {
				return errMapFull
			}
			if b.LastOffset() >= first {
				keys.latest = b.LastOffset()
			}
			return err
		})
		if err == errMapFull {
			return nil
		}
		if err != nil {
			return fmt.Errorf("%s: %w", s.path(), err)
		}
		keys.latest = max(keys.latest, r.segs[i+1].base-1) // the segment may end with a gap
	}
	return nil
}

var errMapFull = errors.New("the offset map is full")

// eachBatch calls fn with each batch of a segment, after checking its CRC and its offsets. entry is
// set for the last batch of an entry, and last for the last batch of the segment. A base offset
// that is too high may fail only at the next batch.
func (r *cleanRound) eachBatch(s *segment, fn func(b record.Batch, entry, last bool) error) error {
	file, err := s.acquire()
	if err != nil {
		return s.readFailed(s.findings(), err)
	}
	defer file.release()
	rd := batchReader{
		file:       file,
		size:       s.size.Load(),
		window:     buffer.Get(r.cleaner.io),
		ioBytes:    r.cleaner.io,
		beforeRead: r.beforeIO,
	}
	defer func() { rd.window.Release() }()
	found, seq := s.findings(), sequence{next: s.base, bound: s.next.Load(), gaps: true}
	for rd.pos < rd.size {
		b, err := rd.nextBatch()
		if err == nil {
			err = seq.check(b, int64(len(b)))
		}
		if err == nil && !b.CheckCRC() { // a copy of the batch would get a valid CRC
			err = fmt.Errorf("CRC of the batch at offset %d: %w", b.BaseOffset(), ErrCorrupt)
		}
		if err != nil {
			return s.readFailed(found, err)
		}
		if err := fn(b, rd.pos == rd.end, rd.pos == rd.size); err != nil {
			return err
		}
	}
	return nil
}
