package partition

import (
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"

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

// readCount reads the length of an array whose elements have at least size bytes.
func readCount(r *kbin.Reader, size int) int {
	n := int(r.Int32())
	if n < 0 || n > len(r.Src)/size {
		r.Span(-1) // fails the reader
		return 0
	}
	return n
}

// decodeState decodes the output of encodeState into cache and t. After an error, which wraps
// ErrMalformed, both are empty.
func decodeState(state []byte, cache *epochCache, t *producers) error {
	cache.entries = cache.entries[:0]
	t.clear()
	r := &kbin.Reader{Src: state}
	if v := r.Int16(); v != snapshotVersion || !r.Ok() {
		return fmt.Errorf("%w: partition snapshot of version %d", protocol.ErrMalformed, v)
	}
	ok := true
	for range readCount(r, epochBytes) {
		start := EpochStart{Epoch: r.Int32(), Start: r.Int64()}
		if n := len(cache.entries); n > 0 &&
			(cache.entries[n-1].Epoch >= start.Epoch || cache.entries[n-1].Start >= start.Start) {
			ok = false
		}
		cache.entries = append(cache.entries, start)
	}
	for range readCount(r, producerBytes) {
		p := &producer{
			id:               r.Int64(),
			epoch:            r.Int16(),
			coordinatorEpoch: r.Int32(),
			timestampMs:      r.Int64(),
			txnFirst:         r.Int64(),
		}
		p.onlyMarkers = p.txnFirst == onlyMarkersOffset
		n := r.Int8()
		ok = ok && p.id >= 0 && n >= 0 && n <= retainedBatches
		for range min(max(n, 0), retainedBatches) {
			p.addBatch(seqBatch{
				lastSeq:     r.Int32(),
				delta:       r.Int32(),
				lastOffset:  r.Int64(),
				timestampMs: r.Int64(),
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
	t.lastAborted = r.Int64()
	for range readCount(r, endedBytes) {
		t.ended.addTxn(endedTxn{first: r.Int64(), marker: r.Int64()})
	}
	if len(r.Src) > 0 {
		for range readCount(r, holeBytes) {
			t.holes = append(t.holes, hole{Range{r.Int64(), r.Int64()}, r.Int64()})
		}
		ok = ok && len(t.holes) > 0
	}
	if !ok || !r.Ok() || len(r.Src) != 0 {
		cache.entries = cache.entries[:0]
		t.clear()
		return fmt.Errorf("%w: partition snapshot of %d bytes", protocol.ErrMalformed, len(state))
	}
	t.linkOngoingTxns()
	t.mayHaveRemoved = true
	return nil
}
