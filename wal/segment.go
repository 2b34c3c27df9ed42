package wal

import (
	"fmt"
	"os"
	"sync"
	"sync/atomic"

	"weir/protocol/record"
	"weir/wal/vfs"
)

// segment is a data file. It contains entries, each with a length prefix (an unsigned varint) and
// whole batches. The last segment of a log is its tail, which grows. The others are sealed and no
// longer change, except by compaction.
type segment struct {
	dir   *Dir
	log   *Log
	index uint64 // index of the first entry, which is also the name of the file
	// base is the lowest possible offset in the segment. In an empty segment, it is the offset of
	// the next batch.
	base int64

	// The appender sets these fields before it moves the log's end. Anyone may read them.
	size  atomic.Int64 // published bytes
	next  atomic.Int64 // offset after the last batch
	maxTs atomic.Int64 // largest timestamp of the records, or noRecords

	// These fields belong to the appender and are guarded by the log's mutex.
	idx   indexer
	after uint64 // index of the entry after the last one
	// pad is the number of entries that compaction has removed. The data is followed by the same
	// number of zero bytes (cleanswap.go).
	pad int64
	// firstTs is the largest timestamp of the first append, from which segment.ms counts, or -1.
	firstTs   int64
	createdMs int64

	// cum is the size of all earlier segments since the log was loaded. It is used to estimate
	// distances.
	cum atomic.Int64
	// firstMs is the largest timestamp of the first batch, for compaction. 0 means that it is not
	// known yet.
	firstMs atomic.Int64
	// unsureEnd is set from recovery until a sync: a kill may have interrupted shortenFile. That
	// matters only once another segment follows.
	unsureEnd atomic.Bool
	// syncedTo is the number of bytes that are durable, due to a sync or according to the
	// checkpoint.
	syncedTo   atomic.Int64
	hasSidecar atomic.Bool
	oldSidecar atomic.Bool // the sidecar has sidecarMagic1 (see isOutdated)
	// nil until the first append, so that a partition without records needs less memory
	recent atomic.Pointer[recentPositions]

	pts   atomic.Pointer[points]   // nil if they must be loaded from the sidecar
	found atomic.Pointer[findings] // nil if neither gaps nor damage are known
	// badSectors has the positions of unreadable sectors, in order. It is nil if there are none.
	badSectors atomic.Pointer[[]int64]
	// hot is set when the points or the file descriptor are used, and cleared by clockCache.
	hot  atomic.Bool
	load sync.Mutex // held while the points are loaded or rebuilt

	pins pins

	fdMu sync.Mutex
	fd   *readFile // nil if closed
	dead bool      // the file was removed and must not be opened again
}

func newSegment(l *Log, index uint64, base int64) *segment {
	s := &segment{
		dir:       l.dir,
		log:       l,
		index:     index,
		after:     index,
		base:      base,
		idx:       newIndexer(),
		firstTs:   -1,
		createdMs: l.dir.nowMs(),
	}
	s.next.Store(base)
	s.maxTs.Store(noRecords)
	s.pts.Store(newPoints(nil))
	return s
}

// entryCount returns the number of entries in the file, without those that compaction has removed.
func (s *segment) entryCount() uint64 { return s.after - s.index - uint64(s.pad) }

func segmentName(index uint64) string { return fmt.Sprintf("%020d", index) }

func (s *segment) path() string { return s.log.segmentPath(s.index) }

// jitter returns a value from 0 up to most. It depends only on the log's name and the segment, so
// it is the same after a restart.
func (s *segment) jitter(most int64) int64 {
	if most <= 0 {
		return 0
	}
	h := uint64(14695981039346656037) // FNV-1a
	for i := range len(s.log.name) {
		h = (h ^ uint64(s.log.name[i])) * 1099511628211
	}
	h = (h ^ uint64(s.base)) * 1099511628211
	return int64((h ^ h>>32) % uint64(most))
}

// publishEntry makes an entry at the end of the segment visible to readers. The file must contain
// the entry already.
func (s *segment) publishEntry(pos, size int64, recs []byte) {
	first := record.Batch(recs).BaseOffset()
	if pt, ok := s.idx.addEntry(pos, size, first); ok {
		s.pts.Store(s.pts.Load().withPoint(pt))
	}
	at := pos + size - int64(len(recs))
	next := s.next.Load()
	for rest := recs; len(rest) > 0; {
		h := record.Batch(rest)
		n := int64(h.Size())
		if pt, ok := s.idx.addBatch(at, newBatchInfo(h)); ok {
			s.pts.Store(s.pts.Load().withPoint(pt))
		}
		if h.BaseOffset() > next && at > maxPrefix {
			s.allowGaps()
		}
		at += n
		next = h.NextOffset()
		rest = rest[n:]
	}
	recent := s.recent.Load()
	if recent == nil {
		recent = new(recentPositions)
		s.recent.Store(recent)
	}
	recent.addPosition(first, pos)
	s.maxTs.Store(s.idx.maxBefore)
	s.next.Store(next)
	s.size.Store(pos + size)
}

// recentPositions contains the positions of the last entries of a tail, so that a reader at the end
// of the log does not have to search an index interval. There is a single writer. Because positions
// only increase, a reader can detect a concurrent change by comparing the position before and
// after.
type recentPositions struct {
	n     atomic.Uint32
	slots [16]struct{ offset, pos atomic.Int64 }
}

func (r *recentPositions) addPosition(offset, pos int64) {
	n := r.n.Load()
	slot := &r.slots[n%uint32(len(r.slots))]
	slot.pos.Store(-1)
	slot.offset.Store(offset)
	slot.pos.Store(pos)
	r.n.Store(n + 1)
}

// findPosition returns the position of the entry whose first batch has the given offset, or -1 if
// it is unknown.
func (r *recentPositions) findPosition(offset int64) int64 {
	if r == nil {
		return -1
	}
	n := r.n.Load()
	for i := range min(n, uint32(len(r.slots))) {
		slot := &r.slots[(n-1-i)%uint32(len(r.slots))]
		pos := slot.pos.Load()
		if pos >= 0 && slot.offset.Load() == offset && slot.pos.Load() == pos {
			return pos
		}
	}
	return -1
}

// readFile is a file with a reference count. The segment holds a reference while it keeps the file
// open. The last release closes the file, so that the space of a deleted file is freed when nobody
// reads it any more.
type readFile struct {
	vfs.File
	segment *segment
	refs    atomic.Int32
}

func (f *readFile) release() {
	if f.refs.Add(-1) == 0 {
		f.Close()
	}
}

// acquire returns the open file of the segment. The caller must release it. After the segment was
// removed, acquire fails with errGone.
func (s *segment) acquire() (*readFile, error) {
	s.hot.Store(true)
	s.fdMu.Lock()
	defer s.fdMu.Unlock()
	if s.dead {
		return nil, errGone
	}
	if s.fd == nil {
		s.dir.readers.admit(s)
		f, err := s.dir.fs.OpenFile(s.path(), os.O_RDONLY, 0)
		if err != nil {
			s.dir.readers.remove(s)
			return nil, err
		}
		s.fd = &readFile{File: f, segment: s}
		s.fd.refs.Store(1)
	}
	s.fd.refs.Add(1)
	return s.fd, nil
}

// orGone returns errGone instead of err if the segment was removed or truncated in the meantime.
func (s *segment) orGone(err error) error {
	if err == nil {
		return nil
	}
	if s.isGone() {
		return errGone
	}
	return err
}

// isGone reports whether the segment was removed or truncated.
func (s *segment) isGone() bool {
	s.fdMu.Lock()
	defer s.fdMu.Unlock()
	return s.dead
}

// closeForGood releases all resources of the segment, which is not used again.
func (s *segment) closeForGood() {
	s.closeFD(true)
	s.dir.indexes.remove(s)
}

// closeSegments closes segments for good. Segments that leave the view are closed before any step
// that can fail, because closing the log does not find them.
func closeSegments(segs []*segment) {
	for _, s := range segs {
		s.closeForGood()
	}
}

// closeFD releases the segment's own reference to the file.
func (s *segment) closeFD(forGood bool) {
	s.fdMu.Lock()
	defer s.fdMu.Unlock()
	s.dead = s.dead || forGood
	s.releaseFD()
}

// releaseFD does the same for a caller that holds fdMu.
func (s *segment) releaseFD() {
	if s.fd != nil {
		s.fd.release()
		s.fd = nil
		s.dir.readers.remove(s)
	}
}

// evictFD closes the file for clockCache. It never waits.
func (s *segment) evictFD() bool {
	if !s.fdMu.TryLock() {
		return false
	}
	defer s.fdMu.Unlock()
	if s.fd != nil {
		if s.dir.readers.share != nil && s.fd.refs.Load() > 1 {
			return false // the file would stay open without being counted
		}
		s.fd.release()
		s.fd = nil
	}
	return true
}
