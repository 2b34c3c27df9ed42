package partition

import (
	"cmp"
	"slices"

	"weir/protocol"
	"weir/protocol/record"
)

// beginTxn adds p to the list of producers with an ongoing transaction, as the newest.
func (t *producers) beginTxn(p *producer) {
	p.older = t.newest
	p.newer = nil
	if t.newest != nil {
		t.newest.newer = p
	} else {
		t.oldest = p
	}
	t.newest = p
}

// endTxn applies the control batch b, which ends the transaction of p.
func (t *producers) endTxn(p *producer, b record.Batch) (txn record.AbortedTxn, aborted bool) {
	control, coordinatorEpoch, ok := record.ReadMarker(b)
	if ok {
		p.coordinatorEpoch = coordinatorEpoch
	}
	if p.txnFirst < 0 {
		return txn, false // the transaction has no records in this partition
	}
	txn = record.AbortedTxn{ProducerID: p.id, FirstOffset: p.txnFirst, LastOffset: b.LastOffset()}
	t.ended.addTxn(endedTxn{first: p.txnFirst, marker: b.LastOffset()})
	p.txnFirst = -1
	if p.older != nil {
		p.older.newer = p.newer
	} else {
		t.oldest = p.newer
	}
	if p.newer != nil {
		p.newer.older = p.older
	} else {
		t.newest = p.older
	}
	p.older, p.newer = nil, nil
	if aborted = ok && control == record.ControlAbort; aborted {
		t.lastAborted = txn.LastOffset
	}
	return txn, aborted
}

// linkOngoingTxns rebuilds the list of producers with an ongoing transaction.
func (t *producers) linkOngoingTxns() {
	t.oldest, t.newest = nil, nil
	var all []*producer
	for _, p := range t.byID {
		if p.txnFirst >= 0 {
			all = append(all, p)
		}
	}
	slices.SortFunc(all, func(a, b *producer) int { return cmp.Compare(a.txnFirst, b.txnFirst) })
	for _, p := range all {
		t.beginTxn(p)
	}
}

// firstUnstable returns the first offset of the oldest unstable transaction, or -1. A transaction
// is unstable while it is ongoing or its marker is not below the high watermark.
func (t *producers) firstUnstable() int64 {
	first := int64(-1)
	if t.oldest != nil {
		first = t.oldest.txnFirst
	}
	if len(t.ended) > 0 && (first < 0 || t.ended[0].first < first) {
		first = t.ended[0].first
	}
	return first
}

// OldestTxn returns the producer and the first offset of the oldest ongoing transaction.
func (h *hardState) OldestTxn() (producerID, first int64, ok bool) {
	if p := h.producers.oldest; p != nil {
		return p.id, p.txnFirst, true
	}
	return 0, 0, false
}

// endedTxn is a transaction whose marker may not be replicated yet.
type endedTxn struct {
	first, marker int64 // offsets
}

// endedTxns are the ended transactions that may still limit the last stable offset. Both offsets
// increase from entry to entry. A transaction that began later and ended earlier than another one
// is left out, because the other one already covers it.
type endedTxns []endedTxn

func (q *endedTxns) addTxn(e endedTxn) {
	n := len(*q)
	for n > 0 && (*q)[n-1].first >= e.first {
		n--
	}
	*q = append((*q)[:n], e)
}

// maxEndedKept limits the capacity that is kept for ended transactions. Load may have added many.
const maxEndedKept = 256

// dropReplicated removes the transactions whose marker is below the high watermark.
func (q *endedTxns) dropReplicated(hw int64) {
	all := *q
	n := 0
	for n < len(all) && all[n].marker < hw {
		n++
	}
	if n == 0 {
		return
	}
	if kept := all[n:]; cap(all) > maxEndedKept && len(kept) <= maxEndedKept {
		*q = append(endedTxns(nil), kept...)
	} else {
		*q = all[:copy(all, kept)]
	}
}

// checkCoordinator is like checkBatch, but for a coordinator's batch, which has no sequence number.
// version is the transaction version of a marker.
func (t *producers) checkCoordinator(b record.Batch, g Guard, version int8) protocol.Code {
	id := b.ProducerID()
	if id < 0 {
		return protocol.None
	}
	p := t.byID[id]
	epoch := b.ProducerEpoch()
	if b.Control() {
		_, coordinatorEpoch, ok := record.ReadMarker(b)
		if !ok {
			return protocol.InvalidRecord
		}
		if !g.allowsMarker(p) {
			return protocol.InvalidTxnState
		}
		return p.mayEnd(epoch, coordinatorEpoch, version)
	}
	switch {
	case p != nil && epoch < p.epoch:
		return protocol.InvalidProducerEpoch
	case !b.Transactional() && p != nil && p.txnFirst >= 0:
		return protocol.InvalidTxnState
	case b.Transactional() && g.v != nil:
		return t.mayWrite(p, id, epoch, g)
	}
	return protocol.None
}

// mayEnd returns the error for a marker that must not end the transaction of p, or None. p is nil
// if the producer is unknown. Since transaction version 2 (KIP-890), the marker has a higher epoch
// than the records of its transaction (KIP-1228). A marker with the same epoch is then a retry.
func (p *producer) mayEnd(epoch int16, coordinatorEpoch int32, version int8) protocol.Code {
	if p == nil {
		p = &unknownProducer
	}
	switch {
	case version < 2 && epoch < p.epoch,
		version >= 2 && epoch <= p.epoch && !(epoch == p.epoch && (p.txnFirst < 0 || epoch == 1<<15-1)):
		return protocol.InvalidProducerEpoch
	case coordinatorEpoch < p.coordinatorEpoch:
		return protocol.TransactionCoordinatorFenced
	}
	return protocol.None
}

// unknownProducer is the state of a producer that has written nothing.
var unknownProducer = producer{epoch: -1, coordinatorEpoch: -1, txnFirst: -1}

// CheckMarker returns the error that an append of a marker would return, if CheckAppend succeeds.
func (h *hardState) CheckMarker(
	producerID int64, epoch int16, coordinatorEpoch int32, version int8,
) protocol.Code {
	return h.producers.byID[producerID].mayEnd(epoch, coordinatorEpoch, version)
}
