package wal

import (
	"sort"
	"sync/atomic"

	"weir/protocol/record"
)

const (
	// indexInterval is the distance from the last point at which an entry gets its own point. So
	// two consecutive points are at most indexInterval and one entry apart.
	indexInterval = 32 << 10
	// Entries of at least this size are sent with sendfile, without being read. For 14 KiB, that
	// takes about half the processor time of reading and writing them. In files of earlier versions
	// of Weir, entries below 64 KiB are small. For an exception, see copyOldBelow.
	largeEntry = 8 << 10
	maxPrefix  = 10 // maximum length of an entry's length prefix
)

// point is the position of an offset in a segment. These are the kinds of points:
//
//	small  pos is the length prefix of an entry. Small entries follow, up to the next point that
//	       begins an entry.
//	large  pos is the length prefix of one entry, which ends at the next point that begins an
//	       entry, or at the segment's size.
//	inner  pos is a batch inside the large entry of the points before it.
//	empty  like inner, and the batch has no records: it is a header of record.HeaderSize bytes.
//	       Every such batch of a large entry has a point, so that a Fetch can leave it out without
//	       reading the entry.
//	damaged  invalid bytes begin at pos, and reach up to the next point. Intact batches after them
//	       have inner points until the next entry begins. No sidecar has such a point.
//
// maxBefore is the largest timestamp of all records of the segment before pos. It never falls from
// point to point, so a binary search finds the first batch with a given timestamp.
type point struct {
	offset    int64
	maxBefore int64
	pos       int64
	entry     uint32 // how many entries of the segment begin before pos
	kind      pointKind
	// prefixes is the size of the length prefixes since the previous point, if those entries are
	// small, their offsets have no gap, and all their batches have records. Otherwise it is 0, as
	// it is while it is unknown (see reader.learn).
	prefixes uint16
}

type pointKind uint8

const (
	smallPoint pointKind = iota
	largePoint
	innerPoint
	emptyPoint
	damagedPoint
)

// isInner reports whether the point lies inside a large entry.
func (k pointKind) isInner() bool { return k == innerPoint || k == emptyPoint }

func (p point) isDamaged() bool { return p.kind == damagedPoint }

// noRecords is the largest timestamp of a segment, or a part of it, without records. It is less
// than -1, the timestamp of records that have none.
const noRecords = -2

// points is an append-only array for one writer and many readers, without a lock. A reader uses
// only the elements below the length that it has loaded. The writer copies a full array to a larger
// one.
type points struct {
	arr []point
	n   atomic.Int32
}

func newPoints(arr []point) *points {
	p := &points{arr: arr}
	p.n.Store(int32(len(arr)))
	return p
}

// published returns the points that have been published so far.
func (p *points) published() []point { return p.arr[:p.n.Load()] }

// withPoint returns the points with pt at the end: p itself, or a larger copy.
func (p *points) withPoint(pt point) *points {
	n := int(p.n.Load())
	if n == len(p.arr) {
		grown := &points{arr: make([]point, max(4, n+n/2))}
		copy(grown.arr, p.arr)
		grown.n.Store(int32(n))
		p = grown
	}
	p.arr[n] = pt
	p.n.Store(int32(n + 1))
	return p
}

// findOffset returns the index of the last point at or below offset, or 0 if there is none.
func findOffset(pts []point, offset int64) int {
	return max(0, sort.Search(len(pts), func(i int) bool { return pts[i].offset > offset })-1)
}

// findPosition returns the index of the first point at or after pos, or len(pts).
func findPosition(pts []point, pos int64) int {
	return sort.Search(len(pts), func(i int) bool { return pts[i].pos >= pos })
}

// findTime returns the index of the last point before which all timestamps are below ts. The first
// batch with a timestamp of at least ts, if there is one, is between this point and the next.
func findTime(pts []point, ts int64) int {
	return max(0, sort.Search(len(pts), func(i int) bool { return pts[i].maxBefore >= ts })-1)
}

// spanEnd returns the index of the point at which the span with the point k ends, or len(pts). A
// span is a run of small entries, a large entry, or damage.
func spanEnd(pts []point, k int) int {
	kind := pts[k].kind
	for k++; k < len(pts) && kind != damagedPoint; k++ {
		if kind == smallPoint && pts[k].kind != smallPoint ||
			kind != smallPoint && !pts[k].kind.isInner() {
			break
		}
	}
	return k
}

// indexer decides which entries and batches get a point. Appends, compaction and recovery call it
// for every entry, in order.
type indexer struct {
	last int64 // position of the last point, or -1
	// wasLarge is set if the last entry was large. The next entry then gets a point, which marks
	// the end of the large one.
	wasLarge  bool
	maxBefore int64 // largest timestamp of the records so far, or noRecords
	entries   uint32
	prefixes  uint16 // for the next point; 0 stays until then
	next      int64  // offset after the last batch
}

func newIndexer() indexer { return indexer{last: -1, maxBefore: noRecords} }

// addEntry returns the point for an entry of size bytes, including the prefix, whose first batch
// begins at offset. ok is false if the entry needs no point.
func (x *indexer) addEntry(pos, size, offset int64) (pt point, ok bool) {
	large := size >= largeEntry
	x.entries++
	if offset != x.next {
		x.prefixes = 0
	}
	x.next = offset
	if !large && !x.wasLarge && x.last >= 0 && pos-x.last < indexInterval {
		if x.prefixes > 0 {
			x.prefixes += uint16(prefixOf(size))
		}
		return pt, false
	}
	pt = point{offset: offset, maxBefore: x.maxBefore, pos: pos, entry: x.entries - 1, prefixes: x.prefixes}
	x.last, x.wasLarge, x.prefixes = pos, large, 0
	if large {
		pt.kind = largePoint
	} else {
		x.prefixes = uint16(prefixOf(size))
	}
	return pt, true
}

// batchInfo contains the fields of a batch that the indexer needs.
type batchInfo struct {
	size, offset, next, maxTimestamp int64
	empty                            bool // compaction has removed all records
	leaderEpoch                      int32
}

func newBatchInfo(h record.Batch) batchInfo {
	return batchInfo{
		size:         int64(h.Size()),
		offset:       h.BaseOffset(),
		next:         h.NextOffset(),
		maxTimestamp: h.MaxTimestamp(),
		empty:        h.Count() == 0,
		leaderEpoch:  h.LeaderEpoch(),
	}
}

// addBatch returns the point for the batch at pos, if it is in a large entry and needs one. Call it
// for all batches in order, after addEntry. The timestamp of a batch without records is ignored,
// because it belongs to a removed record.
func (x *indexer) addBatch(pos int64, b batchInfo) (pt point, ok bool) {
	kind := innerPoint
	if b.empty {
		kind = emptyPoint
	}
	if x.wasLarge && (b.empty || pos-x.last > maxPrefix && pos+b.size-x.last > indexInterval) {
		pt, ok = point{offset: b.offset, maxBefore: x.maxBefore, pos: pos, entry: x.entries, kind: kind}, true
		x.last = pos
	}
	if !b.empty {
		x.maxBefore = max(x.maxBefore, b.maxTimestamp)
	}
	if b.empty || b.offset != x.next {
		x.prefixes = 0
	}
	x.next = b.next
	return pt, ok
}
