package partition

import "weir/protocol/record"

// PastState is the state of a partition at an earlier offset of its log, for a copy of the log up
// to there: the producers, their open transactions and the leader epochs.
type PastState struct {
	producers producers
	epochs    epochCache
}

// NewPastState returns the state at the offset at, by the newest snapshot and the batch headers
// after it. limit may be nil. The error is the log's.
func NewPastState(log Log, at int64, limit ProducerLimit) (*PastState, error) {
	h := &PastState{}
	h.producers.limit = limit
	h.producers.clear()
	start := log.Start()
	from := start
	for max := at; ; {
		saved, state, ok, err := log.Snapshot(max)
		if err != nil {
			return nil, err
		}
		if !ok || saved < start || saved > max {
			break
		}
		if decodeState(state, &h.epochs, &h.producers) == nil {
			from = saved
			break
		}
		max = saved - 1
	}
	err := log.Scan(from, func(b record.Batch) bool {
		if b.BaseOffset() >= at {
			return false
		}
		if b.BaseOffset() >= from || from == start {
			h.AddBatch(b)
		}
		return true
	})
	return h, err
}

// ResumePastState returns the state that Encode has encoded, to continue it with later batches. It
// omits the producers that have been idle for idleMs, unless that is not positive. limit may be nil.
func ResumePastState(state []byte, nowMs, idleMs int64, limit ProducerLimit) (*PastState, error) {
	h := &PastState{}
	h.producers.limit = limit
	if err := decodeState(state, &h.epochs, &h.producers); err != nil {
		return nil, err
	}
	if idleMs > 0 {
		h.producers.expire(nowMs, idleMs)
	}
	h.producers.ended = nil // copies have only committed records
	return h, nil
}

// PastProducer is a producer in the log of another broker.
type PastProducer struct {
	ID               int64
	Epoch            int16
	CoordinatorEpoch int32 // of the newest transaction marker; -1 without one
	TimestampMs      int64 // of the newest batch
	TxnFirst         int64 // first offset of the ongoing transaction; -1 without one
	// The newest batch. LastSequence is -1 if no batch is known.
	LastSequence, OffsetDelta int32
	LastOffset                int64
}

// PastStateOf returns the state of a log with the given producers, and without leader epochs.
func PastStateOf(all []PastProducer) *PastState {
	h := &PastState{}
	h.producers.clear()
	h.producers.byID = make(map[int64]*producer, len(all))
	for _, x := range all {
		p := &producer{
			id:               x.ID,
			epoch:            x.Epoch,
			coordinatorEpoch: x.CoordinatorEpoch,
			timestampMs:      x.TimestampMs,
			txnFirst:         x.TxnFirst,
		}
		if x.LastSequence >= 0 {
			p.addBatch(seqBatch{
				lastSeq:     x.LastSequence,
				delta:       x.OffsetDelta,
				lastOffset:  x.LastOffset,
				timestampMs: x.TimestampMs,
			})
		}
		h.producers.byID[x.ID] = p
	}
	h.producers.linkOngoingTxns()
	return h
}

// AddBatch adds the next batch. It reads the header, and all of a control batch. If the batch
// aborts a transaction, AddBatch returns the transaction and sets aborted.
func (h *PastState) AddBatch(b record.Batch) (txn record.AbortedTxn, aborted bool) {
	h.epochs.assign(b.LeaderEpoch(), b.BaseOffset())
	return h.producers.replayBatch(b)
}

// Encode returns the state in the format of a snapshot.
func (h *PastState) Encode() []byte { return encodeState(nil, &h.epochs, &h.producers) }

// Epochs returns the leader epochs of the log and the first offset of each, in rising order. The
// result is valid until the next change.
func (h *hardState) Epochs() []EpochStart { return h.epochs.entries }

// AdoptProducers replaces the producers and their transactions by those of a PastState. A follower
// that begins in the middle of a partition needs them: otherwise it would not know where a
// transaction began whose marker it receives, and show the records of an aborted one.
func (h *hardState) AdoptProducers(state []byte) error {
	var past PastState
	past.producers.limit = h.producers.limit
	if err := decodeState(state, &past.epochs, &past.producers); err != nil {
		return err
	}
	h.producers = past.producers
	h.producers.ended = nil // their markers precede the log, so they must not limit the last stable offset
	h.hasChanged = true
	return nil
}

// ProducersOf returns the producers in an encoded PastState, sorted by id.
func ProducersOf(state []byte) ([]ProducerState, error) {
	var h hardState
	if err := decodeState(state, &h.epochs, &h.producers); err != nil {
		return nil, err
	}
	return h.DescribeProducers(), nil
}
