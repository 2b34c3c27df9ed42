package partition

import (
	"maps"
	"slices"

	"weir/protocol"
	"weir/protocol/record"
)

// retainedBatches is how many batches of each producer are remembered to detect duplicates. A
// client has at most five requests in flight.
const retainedBatches = 5

// seqBatch describes a batch of a producer.
type seqBatch struct {
	lastSeq     int32
	delta       int32 // last offset minus base offset
	lastOffset  int64
	timestampMs int64 // the largest timestamp of the batch
}

func (b *seqBatch) firstSeq() int32 {
	if b.lastSeq >= b.delta {
		return b.lastSeq - b.delta
	}
	// The sequence number wrapped to 0 within the batch.
	return int32(int64(b.lastSeq) - int64(b.delta) + (1 << 31))
}

func (b *seqBatch) baseOffset() int64 { return b.lastOffset - int64(b.delta) }

// producer is the state of one producer id in one partition.
type producer struct {
	id               int64
	epoch            int16 // -1 if unknown
	isUnproven       bool  // from a snapshot that does not say that hasAllBatches is true
	coordinatorEpoch int32 // of the newest transaction marker; -1 without one
	timestampMs      int64 // of the newest batch; determines expiration
	txnFirst         int64 // first offset of the ongoing transaction; -1 without one
	batchCount       uint8
	first            uint8
	// onlyMarkers is set if the replica knows the producer only from markers of this epoch. Its batches
	// may then have been deleted, so the next sequence number is unknown, not 0.
	onlyMarkers bool
	isReplayed  bool   // see ProducerLimit
	idleSince   Second // of the last write, or later; only with a ProducerLimit
	batches     [retainedBatches]seqBatch

	// Neighbours in the list of producers with an ongoing transaction, sorted by txnFirst.
	older, newer *producer
}

func (p *producer) batchAt(i int) *seqBatch { return &p.batches[(int(p.first)+i)%retainedBatches] }

// lastSeq returns the last sequence number, or -1 if no batch is known.
func (p *producer) lastSeq() int32 {
	if p.batchCount == 0 {
		return -1
	}
	return p.batchAt(int(p.batchCount) - 1).lastSeq
}

// lastOffset returns the offset of the last record, or -1 if no batch is known.
func (p *producer) lastOffset() int64 {
	if p.batchCount == 0 {
		return -1
	}
	return p.batchAt(int(p.batchCount) - 1).lastOffset
}

func (p *producer) setEpoch(epoch int16) {
	if p.epoch != epoch {
		p.epoch = epoch
		p.batchCount = 0
		p.first = 0
		p.onlyMarkers = false
	}
}

func (p *producer) addBatch(b seqBatch) {
	if p.batchCount == retainedBatches {
		p.first = (p.first + 1) % retainedBatches
		p.batchCount--
	}
	p.batchCount++
	p.onlyMarkers, p.isUnproven = false, false
	*p.batchAt(int(p.batchCount) - 1) = b
}

// findDuplicate returns the retained batch with the same epoch and sequence numbers, or nil.
func (p *producer) findDuplicate(epoch int16, firstSeq, lastSeq int32) *seqBatch {
	if p.epoch != epoch {
		return nil
	}
	for i := range int(p.batchCount) {
		if b := p.batchAt(i); b.lastSeq == lastSeq && b.firstSeq() == firstSeq {
			return b
		}
	}
	return nil
}

// producers contains the producer state of a partition. It is hard state, which can be rebuilt from
// the log, except for verifying, retrying, and the removal of replicated transactions from ended.
type producers struct {
	byID map[int64]*producer
	// oldest and newest are the ends of the list of producers with an ongoing transaction.
	// Transactions begin in the order of the log, so a new transaction is always the newest.
	oldest, newest *producer
	ended          endedTxns
	// lastAborted is the offset of the newest abort marker, or -1. The log's index of aborted
	// transactions must reach this offset.
	lastAborted  int64
	verifying    map[int64]*verification
	holes        []hole // in order
	awaitsRepair bool   // see AwaitRepair
	// retrying has the producers that were told to retry a batch: by mayStart, or because it could
	// not be written. Their later batches get a retriable error until then.
	retrying map[int64]rejectedBatch
	limitState
}

// rejectedBatch is the rejected batch of a producer with the lowest sequence number.
type rejectedBatch struct {
	epoch       int16
	seq         int32
	at          Second // of the rejection; only with a ProducerLimit
	timestampMs int64  // the largest timestamp of the batch; determines expiration
}

func (t *producers) clear() {
	t.byID = nil
	t.replayed = 0
	t.next, t.mayHaveRemoved = 0, false
	t.oldest = nil
	t.newest = nil
	t.lastAborted = -1
	t.holes = nil
	t.ended = t.ended[:0]
}

// replayBatch applies a batch of the log to the state: on the leader after an append, on a
// follower, and during Load. It does not validate the batch, because the leader that wrote it did.
// It reads only the header, and the record of a control batch. If the batch aborts a transaction,
// replayBatch returns the transaction and sets aborted.
func (t *producers) replayBatch(b record.Batch) (txn record.AbortedTxn, aborted bool) {
	t.skipTo(b.BaseOffset())
	t.next = b.NextOffset()
	id := b.ProducerID()
	if id < 0 {
		return txn, false
	}
	p := t.byID[id]
	if p == nil {
		p = &producer{id: id, epoch: b.ProducerEpoch(), coordinatorEpoch: -1, txnFirst: -1, onlyMarkers: true}
		if t.byID == nil {
			t.byID = make(map[int64]*producer)
		}
		t.byID[id] = p
	}
	if len(t.retrying) > 0 {
		delete(t.retrying, id)
	}
	p.setEpoch(b.ProducerEpoch())
	p.timestampMs = b.MaxTimestamp()
	transactional := b.Transactional()
	if transactional && len(t.verifying) > 0 {
		t.verified(b)
	}
	if b.Control() {
		txn, aborted = t.endTxn(p, b)
		t.noteWrite(p)
		return txn, aborted
	}
	p.addBatch(seqBatch{
		lastSeq:     b.LastSequence(),
		delta:       b.LastOffsetDelta(),
		lastOffset:  b.LastOffset(),
		timestampMs: b.MaxTimestamp(),
	})
	if transactional && p.txnFirst < 0 {
		p.txnFirst = b.BaseOffset()
		t.beginTxn(p)
	}
	t.noteWrite(p)
	return txn, false
}

// checkBatch decides whether the leader may append a client's batch, like Kafka's
// ProducerAppendInfo. If the batch is a duplicate, checkBatch returns the retained batch, and
// nothing must be appended. log has the offsets of the local log.
//
// Differs from Kafka:
//   - if a replica knows a producer only from a transaction marker, because the earlier records are
//     deleted, the producer may continue with any sequence number. Kafka demands 0, which is fatal for
//     librdkafka after the partition has moved.
func (t *producers) checkBatch(b record.Batch, g Guard, log Range) (dup *seqBatch, code protocol.Code) {
	id := b.ProducerID()
	if id < 0 {
		return nil, protocol.None
	}
	p := t.byID[id]
	epoch := b.ProducerEpoch()
	first := b.BaseSequence()
	if p != nil {
		if dup = p.findDuplicate(epoch, first, b.LastSequence()); dup != nil {
			return dup, protocol.None
		}
	}
	if t.awaitsRepair && len(t.holes) > 0 {
		t.expectRetry(b)
		return nil, protocol.NotLeaderOrFollower
	}
	if b.Transactional() {
		if code = t.mayWrite(p, id, epoch, g); code != protocol.None {
			return nil, code
		}
	}
	if p != nil && epoch < p.epoch {
		return nil, protocol.InvalidProducerEpoch
	}
	if v := t.verifying[id]; v != nil && !v.inOrder(first, p) {
		if _, retries := t.retrying[id]; retries {
			// It follows a batch that mayStart rejected. librdkafka would abort the transaction.
			return nil, protocol.NotLeaderOrFollower
		}
		return nil, protocol.OutOfOrderSequenceNumber
	}
	if p == nil && !t.admit(b) {
		return nil, errTooManyProducers
	}
	lacksRecords := log.From > 0 || len(t.holes) > 0 || t.limit != nil && (t.mayHaveRemoved || t.gapEnd > 0)
	if p == nil || p.epoch < 0 || p.onlyMarkers && epoch == p.epoch && lacksRecords {
		// Epoch -1 is valid for an unknown producer.
		if epoch < -1 {
			return nil, protocol.InvalidProducerEpoch
		}
		if !t.mayStart(b, log.To == 0 || t.hasRejected) {
			return nil, protocol.NotLeaderOrFollower
		}
		return nil, protocol.None
	}
	if epoch > p.epoch && first != 0 || epoch == p.epoch && !isNextSequence(p.lastSeq(), first) {
		if t.isCompacted && t.mayBeOutdated(p, b) {
			if !t.mayStart(b, true) {
				return nil, protocol.NotLeaderOrFollower
			}
			return nil, protocol.None
		}
		if earlier, ok := t.retrying[id]; ok && earlier.epoch == epoch {
			// librdkafka would bump its epoch, and write its retries to other partitions twice.
			return nil, protocol.NotLeaderOrFollower
		}
		return nil, protocol.OutOfOrderSequenceNumber
	}
	if p.txnFirst >= 0 && !b.Transactional() {
		return nil, protocol.InvalidTxnState
	}
	return nil, protocol.None
}

// mayStart reports whether a batch may be the first one of an unknown producer. Such a producer,
// for example an expired one, may start with any sequence number.
//
// In a partition that never had a record, a sequence number above 0 has two explanations:
//
//  1. An earlier batch was rejected because the broker did not know the partition yet. If this batch
//     were appended, the earlier one would be out of order forever (KAFKA-15591).
//  2. The producer wrote its earlier batches to a partition of this name that is gone: after a
//     reset, or after the topic was deleted. It has nothing else to send.
//
// A producer retries its batches in order. So the batch is rejected with a retriable error, and the
// lowest sequence number that comes a second time is the producer's first. inDoubt is set for such a
// partition, and where a ProducerLimit causes the same doubt.
//
// Kafka 4.5 returns OUT_OF_ORDER_SEQUENCE_NUMBER instead, which in case 2 is fatal for librdkafka
// and fails the records of sarama and KafkaJS. Of the retriable errors, NOT_LEADER_OR_FOLLOWER is
// the only one after which franz-go retries without waiting seconds for new metadata.
//
// Differs from Kafka:
//   - in a partition that never had a record, a producer's batch with a sequence number above 0 gets
//     NOT_LEADER_OR_FOLLOWER until the producer has retried its earliest batch. Kafka 4.4 appends it,
//     and can then lose the first batch for a new topic (KAFKA-15591). Kafka 4.5 accepts only sequence
//     number 0, which stops some running producers after their topic is created again.
func (t *producers) mayStart(b record.Batch, inDoubt bool) bool {
	id, epoch, seq := b.ProducerID(), b.ProducerEpoch(), b.BaseSequence()
	lowest, rejected := t.retrying[id]
	rejected = rejected && lowest.epoch == epoch
	switch {
	case seq == 0, !rejected && !inDoubt:
		return true
	case rejected && seq >= lowest.seq:
		return seq == lowest.seq
	}
	t.expectRetry(b)
	return false
}

// expectRetry notes that a batch was rejected with a retriable error.
func (t *producers) expectRetry(b record.Batch) {
	if t.retrying == nil {
		t.retrying = make(map[int64]rejectedBatch)
	}
	t.retrying[b.ProducerID()] = rejectedBatch{b.ProducerEpoch(), b.BaseSequence(), t.now(), b.MaxTimestamp()}
}

// checkBatches calls checkBatch for a record set. A set with a producer id contains only one batch,
// as record.Validate ensures.
func (t *producers) checkBatches(recs []byte, g Guard, log Range) (*seqBatch, protocol.Code) {
	first := record.Batch(recs)
	if len(first) < record.HeaderSize {
		return nil, protocol.CorruptMessage
	}
	if first.Size() == len(recs) {
		return t.checkBatch(first, g, log)
	}
	for len(recs) > 0 {
		b, rest, err := record.Next(recs)
		if err != nil {
			return nil, protocol.CorruptMessage
		}
		if b.ProducerID() >= 0 {
			return nil, protocol.InvalidRecord
		}
		recs = rest
	}
	return nil, protocol.None
}

// isNextSequence reports whether next is the sequence number after last.
func isNextSequence(last, next int32) bool {
	return int64(next) == int64(last)+1 || (next == 0 && last == 1<<31-1)
}

// expire removes producers without an ongoing transaction and without a batch for maxIdleMs. Like
// Kafka, it uses the timestamps of the batches, not the time of the append.
func (t *producers) expire(nowMs, maxIdleMs int64) {
	t.remove(func(p *producer) bool { return nowMs-p.timestampMs >= maxIdleMs })
	maps.DeleteFunc(t.verifying, func(_ int64, v *verification) bool {
		return nowMs-v.sinceMs >= maxIdleMs
	})
	maps.DeleteFunc(t.retrying, func(_ int64, s rejectedBatch) bool {
		return nowMs-s.timestampMs >= maxIdleMs
	})
}

// sortedIDs returns the known producer ids, sorted.
func (t *producers) sortedIDs() []int64 {
	ids := make([]int64, 0, len(t.byID))
	for id := range t.byID {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}
