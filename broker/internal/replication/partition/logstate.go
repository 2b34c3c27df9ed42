package partition

import (
	"errors"

	"weir/protocol/record"
)

// hardState is the log, and the state which can always be rebuilt from the log.
type hardState struct {
	log       Log
	epochs    epochCache
	producers producers
	epochGuard

	unsaved    int64 // bytes appended since the newest snapshot
	hasChanged bool  // something was appended, truncated or deleted since then
	savedAt    int64 // offset of the newest snapshot that Load can use, or -1
	scratch    []byte
	// olderAborted is called for each aborted transaction that began before the log. It can be nil.
	olderAborted func(record.AbortedTxn)
}

// rebuild rebuilds the state from the newest snapshot and the batch headers after it.
func (h *hardState) rebuild() error {
	start := h.log.Start()
	end := h.log.End()
	h.savedAt = -1
	h.clear()
	from := start
	for max := end; ; {
		at, state, ok, err := h.log.Snapshot(max)
		if err != nil {
			return err
		}
		// A snapshot below the log start cannot be used, because the batches that are missing in
		// between may have changed producers.
		if !ok || at < start || at > max {
			break
		}
		// Nor can a snapshot that knows a newer aborted transaction than the log's index. Only the
		// log itself can restore the index.
		if decodeState(state, &h.epochs, &h.producers) == nil &&
			(h.producers.lastAborted < start || h.producers.lastAborted <= h.log.AbortedThrough()) {
			from, h.savedAt = at, at
			break
		}
		h.clear()
		max = at - 1
	}
	// An earlier gap stays, for the producers that rebuildAfterTruncation keeps.
	h.producers.next, h.producers.gapEnd = from, min(h.producers.gapEnd, end)
	replayed, err := h.replayFrom(from)
	if err != nil {
		return err
	}
	h.producers.skipTo(end)
	h.epochs.truncateFromEnd(end)
	h.epochs.truncateFromStart(start)
	h.unsaved = replayed
	h.hasChanged = replayed > 0
	return nil
}

// rebuildAfterTruncation is rebuild, but keeps the producers whose records are all below the log
// start. The truncation does not concern them, but may have removed the snapshot that had them.
func (h *hardState) rebuildAfterTruncation() error {
	before := h.producers.byID
	h.producers.previous = before
	defer func() { h.producers.previous = nil }()
	if err := h.rebuild(); err != nil || len(h.producers.holes) > 0 {
		return err
	}
	for id, p := range before {
		if h.producers.byID[id] != nil || p.txnFirst >= 0 || p.batchCount == 0 || p.lastOffset() >= h.log.Start() {
			continue
		}
		if h.producers.byID == nil {
			h.producers.byID = make(map[int64]*producer)
		}
		h.producers.byID[id] = p
		if p.isReplayed {
			h.producers.replayed++
		}
	}
	return nil
}

// replayFrom applies the intact batches from an offset on to the state, and returns their size.
func (h *hardState) replayFrom(from int64) (replayed int64, err error) {
	// After DeleteRecords, the log can start within its first batch, which counts as a whole.
	atStart := from == h.log.Start()
	for next := from; ; {
		err := h.log.Scan(next, func(b record.Batch) bool {
			if b.BaseOffset() >= from || atStart {
				h.replayBatch(b)
				replayed += int64(b.Size())
			}
			next = b.NextOffset()
			return true
		})
		damage, ok := errors.AsType[damageError](err)
		if !ok || damage.Resume() <= next {
			return replayed, err
		}
		// A snapshot can end with an epoch in which this replica led and wrote nothing. The lost
		// batches may then belong to an earlier one.
		h.epochs.truncateFromEnd(next)
		h.producers.skipDamage(Range{next, damage.Resume()})
		next = damage.Resume()
	}
}

func (h *hardState) clear() {
	h.epochs.entries = h.epochs.entries[:0]
	h.producers.clear()
}

// replayBatch applies a batch of the log to the state.
func (h *hardState) replayBatch(b record.Batch) {
	h.epochs.assign(h.checkEpoch(b, &h.epochs), b.BaseOffset())
	if txn, aborted := h.producers.replayBatch(b); aborted {
		h.log.AddAborted(txn)
		if h.olderAborted != nil && txn.FirstOffset < h.log.Start() {
			h.olderAborted(txn)
		}
	}
}

// appendBatches appends batches to the log and applies them to the state. Every append ends here: a
// leader's from AppendAsLeader, and a follower's from AppendAsFollower. e asks for a snapshot after
// every limit bytes.
func (h *hardState) appendBatches(recs []byte, set record.Set, limit int64, e *Effects) error {
	if err := h.log.Append(recs, set); err != nil {
		return err
	}
	h.hasChanged = true
	h.unsaved += int64(len(recs))
	for len(recs) >= record.HeaderSize {
		b := record.Batch(recs)
		h.replayBatch(b)
		recs = recs[b.Size():]
	}
	if limit <= 0 {
		limit = defaultSnapshotBytes
	}
	if h.unsaved >= limit {
		e.Snapshot = true
	}
	return nil
}

// Unsaved returns how many bytes Load would have to scan now.
func (h *hardState) Unsaved() int64 { return h.unsaved }

// Incomplete reports whether Load would now forget producers: those whose records are below the log
// start, and in no snapshot that Load can use.
func (h *hardState) Incomplete() bool {
	start := h.log.Start()
	return len(h.producers.byID) > 0 && start > 0 && h.savedAt < start
}

// Producers returns the number of known producer ids.
func (h *hardState) Producers() int { return len(h.producers.byID) }

// ExpireProducers forgets producers that were idle for a time in milliseconds, or none if the time
// is not positive. Call it every producer.id.expiration.check.interval.ms and not more often: a
// producer is as old as its newest record, and if it sends old records, it must still be known when
// it repeats a request.
func (h *hardState) ExpireProducers(nowMs, idleMs int64) {
	if idleMs > 0 {
		h.producers.expire(nowMs, idleMs)
	}
}

// DescribeProducers returns the state of all producers, sorted by id.
func (h *hardState) DescribeProducers() []ProducerState {
	out := make([]ProducerState, 0, len(h.producers.byID))
	for _, id := range h.producers.sortedIDs() {
		p := h.producers.byID[id]
		out = append(out, ProducerState{
			ID:               id,
			Epoch:            p.epoch,
			LastSequence:     p.lastSeq(),
			LastTimestampMs:  p.timestampMs,
			CoordinatorEpoch: p.coordinatorEpoch,
			TxnFirst:         p.txnFirst,
		})
	}
	return out
}

// Relocate replaces the log with a complete copy in another directory. The caller must then call
// SaveSnapshot and Synced.
func (h *hardState) Relocate(log Log) { h.log, h.hasChanged = log, true }

// SaveSnapshot saves the hard state in the log, so that the next Load is fast. It does nothing if
// nothing has changed since the last snapshot.
func (h *hardState) SaveSnapshot() error { return h.SaveSnapshotWith(h.log.SaveSnapshot) }

// SaveSnapshotWith is SaveSnapshot with a replacement for Log.SaveSnapshot.
func (h *hardState) SaveSnapshotWith(save func(at int64, state []byte) error) error {
	h.unsaved = 0
	if !h.hasChanged {
		return nil
	}
	h.scratch = encodeState(h.scratch[:0], &h.epochs, &h.producers)
	if err := save(h.log.End(), h.scratch); err != nil {
		return err
	}
	h.hasChanged = false
	h.savedAt = h.log.End()
	h.producers.removed = 0
	if cap(h.scratch) > 4<<10 {
		h.scratch = nil
	}
	return nil
}

// SnapshotFor saves the hard state unless Load could use the last snapshot in a log that has a new start.
func (h *hardState) SnapshotFor(start int64) error {
	if h.savedAt >= start {
		return nil
	}
	return h.ReplaceSnapshot()
}

// ReplaceSnapshot saves the hard state even if it has not changed, because a snapshot was lost.
func (h *hardState) ReplaceSnapshot() error {
	h.hasChanged = true
	return h.SaveSnapshot()
}
