package partition

import (
	"encoding/binary"
	"fmt"

	"weir/protocol"
)

// A snapshot contains the hard state of a partition at one offset of its log: leader epochs and
// producers. It contains nothing that cannot be rebuilt from the log, but with it Load only reads
// the headers after the offset. All integers are big-endian:
//
//	version int16 = 2
//	n int32, then n leader epochs: epoch int32, start offset int64
//	n int32, then n producers: id int64, epoch int16, coordinator epoch int32, timestamp int64,
//	        first offset of the ongoing transaction int64, m int8 <= 5, then m batches:
//	                last sequence number int32, delta int32, last offset int64, timestamp int64
//	offset of the newest abort marker int64
//	n int32, then n transactions whose marker is not replicated: first offset int64, marker int64
//	only if there are holes: n int32, then n holes: from int64, to int64, undecided int64
//
// The log adds a checksum. If the version is unknown, the state is rebuilt from the log.
const snapshotVersion = 2

// These values of the first offset of the ongoing transaction store a producer's flags. Releases
// without the flags take any negative offset for "none", so they can read the snapshot.
const (
	onlyMarkersOffset = -2 // producer.onlyMarkers
	allBatchesOffset  = -3 // producers.hasAllBatches
)

const (
	epochBytes    = 12
	producerBytes = 31
	seqBatchBytes = 24
	endedBytes    = 16
	holeBytes     = 24
)

func encodeState(dst []byte, c *epochCache, t *producers) []byte {
	be := binary.BigEndian
	dst = be.AppendUint16(dst, snapshotVersion)
	dst = be.AppendUint32(dst, uint32(len(c.entries)))
	for _, start := range c.entries {
		dst = be.AppendUint32(dst, uint32(start.Epoch))
		dst = be.AppendUint64(dst, uint64(start.Start))
	}
	dst = be.AppendUint32(dst, uint32(len(t.byID)))
	for _, id := range t.sortedIDs() {
		p := t.byID[id]
		dst = be.AppendUint64(dst, uint64(p.id))
		dst = be.AppendUint16(dst, uint16(p.epoch))
		dst = be.AppendUint32(dst, uint32(p.coordinatorEpoch))
		dst = be.AppendUint64(dst, uint64(p.timestampMs))
		txnFirst := p.txnFirst
		if p.onlyMarkers {
			txnFirst = onlyMarkersOffset
		} else if txnFirst < 0 && t.hasAllBatches(p) {
			txnFirst = allBatchesOffset
		}
		dst = be.AppendUint64(dst, uint64(txnFirst))
		dst = append(dst, p.batchCount)
		for i := range int(p.batchCount) {
			b := p.batchAt(i)
			dst = be.AppendUint32(dst, uint32(b.lastSeq))
			dst = be.AppendUint32(dst, uint32(b.delta))
			dst = be.AppendUint64(dst, uint64(b.lastOffset))
			dst = be.AppendUint64(dst, uint64(b.timestampMs))
		}
	}
	dst = be.AppendUint64(dst, uint64(t.lastAborted))
	dst = be.AppendUint32(dst, uint32(len(t.ended)))
	for _, txn := range t.ended {
		dst = be.AppendUint64(dst, uint64(txn.first))
		dst = be.AppendUint64(dst, uint64(txn.marker))
	}
	if len(t.holes) > 0 {
		dst = be.AppendUint32(dst, uint32(len(t.holes)))
	}
	for _, skipped := range t.holes {
		dst = be.AppendUint64(dst, uint64(skipped.From))
		dst = be.AppendUint64(dst, uint64(skipped.To))
		dst = be.AppendUint64(dst, uint64(skipped.undecided))
	}
	return dst
}

// reader reads big-endian integers. If the input is too short, it sets short and returns 0 from
// then on.
type reader struct {
	rest       []byte
	isTooShort bool
}

func (r *reader) readBytes(n int) []byte {
	if len(r.rest) < n {
		r.rest = nil
		r.isTooShort = true
		return make([]byte, n)
	}
	x := r.rest[:n]
	r.rest = r.rest[n:]
	return x
}

func (r *reader) i8() int8   { return int8(r.readBytes(1)[0]) }
func (r *reader) i16() int16 { return int16(binary.BigEndian.Uint16(r.readBytes(2))) }
func (r *reader) i32() int32 { return int32(binary.BigEndian.Uint32(r.readBytes(4))) }
func (r *reader) i64() int64 { return int64(binary.BigEndian.Uint64(r.readBytes(8))) }

// count reads the length of an array whose elements have at least size bytes.
func (r *reader) count(size int) int {
	n := int(r.i32())
	if n < 0 || n > len(r.rest)/size {
		r.rest = nil
		r.isTooShort = true
		return 0
	}
	return n
}

// decodeState decodes the output of encodeState into cache and t. After an error, which wraps
// ErrMalformed, both are empty.
func decodeState(state []byte, cache *epochCache, t *producers) error {
	cache.entries = cache.entries[:0]
	t.clear()
	r := &reader{rest: state}
	if v := r.i16(); v != snapshotVersion || r.isTooShort {
		return fmt.Errorf("%w: partition snapshot of version %d", protocol.ErrMalformed, v)
	}
	ok := true
	for range r.count(epochBytes) {
		start := EpochStart{Epoch: r.i32(), Start: r.i64()}
		if n := len(cache.entries); n > 0 &&
			(cache.entries[n-1].Epoch >= start.Epoch || cache.entries[n-1].Start >= start.Start) {
			ok = false
		}
		cache.entries = append(cache.entries, start)
	}
	for range r.count(producerBytes) {
		p := &producer{
			id:               r.i64(),
			epoch:            r.i16(),
			coordinatorEpoch: r.i32(),
			timestampMs:      r.i64(),
			txnFirst:         r.i64(),
		}
		p.onlyMarkers = p.txnFirst == onlyMarkersOffset
		n := r.i8()
		ok = ok && p.id >= 0 && n >= 0 && n <= retainedBatches
		for range min(max(n, 0), retainedBatches) {
			p.addBatch(seqBatch{
				lastSeq:     r.i32(),
				delta:       r.i32(),
				lastOffset:  r.i64(),
				timestampMs: r.i64(),
			})
		}
		p.txnFirst, p.isUnproven = max(p.txnFirst, -1), p.txnFirst != allBatchesOffset
		if t.byID == nil {
			t.byID = make(map[int64]*producer)
		}
		ok = ok && t.byID[p.id] == nil
		if ok { // a repeated id would be counted twice
			t.byID[p.id] = p
			t.noteWrite(p)
		}
	}
	t.lastAborted = r.i64()
	for range r.count(endedBytes) {
		t.ended.addTxn(endedTxn{first: r.i64(), marker: r.i64()})
	}
	if len(r.rest) > 0 {
		for range r.count(holeBytes) {
			t.holes = append(t.holes, hole{Range{r.i64(), r.i64()}, r.i64()})
		}
		ok = ok && len(t.holes) > 0
	}
	if !ok || r.isTooShort || len(r.rest) != 0 {
		cache.entries = cache.entries[:0]
		t.clear()
		return fmt.Errorf("%w: partition snapshot of %d bytes", protocol.ErrMalformed, len(state))
	}
	t.linkOngoingTxns()
	t.mayHaveRemoved = true
	return nil
}
