package partition

import (
	"weir/protocol"
	"weir/protocol/record"
)

// verification means that the transaction coordinator is being asked whether this partition belongs
// to a producer's ongoing transaction (KIP-890). It starts with the producer's first batch, and
// ends when a batch or a marker of the transaction is in the log. So a positive answer from before
// the transaction ended cannot be used for a later append.
type verification struct {
	sinceMs int64
	// The lowest first sequence number among the waiting batches. No batch with a higher number may
	// be appended before it.
	lowestSeq   int32
	epoch       int16
	bumpsEpochs bool // the client uses transactions of version 2
}

// Guard accompanies an append. It proves that the verification which was started for the append is
// still valid. The zero Guard proves nothing.
type Guard struct {
	v         *verification
	unchanged *ProducerState // see IfUnchanged
}

// Needed reports whether the transaction coordinator must be asked before the append.
func (g Guard) Needed() bool { return g.v != nil }

// StartVerification starts or continues the verification of a producer. seq is the first sequence
// number of the batch to append. If the returned guard is Needed, the caller must ask the
// transaction coordinator, and then append with the guard. bumpsEpochs is set if the version of the
// request implies transactions of version 2. The caller must have called CheckAppend successfully.
func (h *hardState) StartVerification(
	nowMs, producerID int64, epoch int16, seq int32, bumpsEpochs bool,
) (Guard, protocol.Code) {
	t := &h.producers
	if x := t.byID[producerID]; x != nil {
		switch {
		case epoch < x.epoch:
			return Guard{}, protocol.InvalidProducerEpoch
		case epoch == x.epoch && x.txnFirst >= 0:
			return Guard{}, protocol.None
		}
	}
	v := t.verifying[producerID]
	if v == nil {
		v = &verification{sinceMs: nowMs, lowestSeq: seq, epoch: epoch, bumpsEpochs: bumpsEpochs}
		if t.verifying == nil {
			t.verifying = make(map[int64]*verification)
		}
		t.verifying[producerID] = v
	}
	if epoch > v.epoch || epoch == v.epoch && seq < v.lowestSeq {
		v.epoch = epoch
		v.lowestSeq = seq
	}
	return Guard{v: v}, protocol.None
}

// CheckVerified returns the error that an append of a transactional batch with this guard would
// return, if CheckAppend succeeds.
func (h *hardState) CheckVerified(producerID int64, epoch int16, g Guard) protocol.Code {
	return h.producers.mayWrite(h.producers.byID[producerID], producerID, epoch, g)
}

// mayWrite returns None if a transactional batch may be appended, because its transaction is
// ongoing in this partition or has been verified.
func (t *producers) mayWrite(p *producer, id int64, epoch int16, g Guard) protocol.Code {
	switch {
	case p != nil && p.txnFirst >= 0 && p.epoch == epoch:
		return protocol.None
	case p != nil && epoch < p.epoch:
		return protocol.InvalidProducerEpoch
	case g.v == nil || t.verifying[id] != g.v:
		return protocol.InvalidTxnState
	}
	return protocol.None
}

// verified ends the verification of a producer when a transactional batch of it is in the log. A
// marker that increased the epoch does not end the verification of the next transaction, which may
// have started already.
func (t *producers) verified(b record.Batch) {
	id := b.ProducerID()
	if v := t.verifying[id]; v != nil &&
		!(v.bumpsEpochs && b.Control() && b.ProducerEpoch() == v.epoch) {
		delete(t.verifying, id)
	}
}

// inOrder reports whether a batch with the first sequence number first may be appended before the
// waiting batches. p may be nil.
func (v *verification) inOrder(first int32, p *producer) bool {
	if v.bumpsEpochs && first != 0 && (p == nil || p.batchCount == 0) {
		return false // version 2 starts each transaction with sequence number 0
	}
	return first <= v.lowestSeq
}
