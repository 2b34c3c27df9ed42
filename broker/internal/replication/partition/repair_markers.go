package partition

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"weir/protocol/record"
)

// Compaction removes a marker once its own log has no records of the transaction. A log that is
// joined from two replicas could so have records without their marker, or an aborted transaction in
// its index without one. Consumers and coordinators would wait for that marker for ever. So:
//
//  1. An abort marker that the index has is restored at its offset.
//  2. A batch of the source without a later marker leaves its transaction. A batch of this log
//     without one gets a commit marker at a free offset. That is no guess: it happens only where
//     both logs are clean, so the records are committed.

// Finish sets the Batches of the fills. It only scans the log, so it may run concurrently with the
// partition.
func (r *Repair) Finish(log Log) error {
	settled := false
	for i := range r.Fills {
		f := &r.Fills[i]
		settled = settled || f.From < f.settled
		for _, t := range r.aborted {
			if f.From <= t.LastOffset && t.LastOffset < f.To && f.isFree(t.LastOffset) {
				r.insert(f, t.LastOffset, record.Marker(record.ControlAbort, t.ProducerID, f.epochOf(t), 0, -1))
			}
		}
	}
	if settled {
		if err := r.endUnmarked(log); err != nil {
			return err
		}
	}
	for i := range r.Fills {
		f := &r.Fills[i]
		// A gap at the edge of a segment or next to damage would count as damage.
		for _, edge := range [...]int64{f.From, f.To - 1} {
			if _, exists := f.find(edge); !exists {
				r.insert(f, edge, (&record.Builder{}).Bytes())
			}
		}
		f.Batches = slices.Concat(f.batches...)
	}
	return nil
}

// find returns the index of the batch that contains an offset, or of the next one.
func (f *Fill) find(offset int64) (i int, exists bool) {
	i, _ = slices.BinarySearchFunc(f.batches, offset, func(b record.Batch, offset int64) int {
		return cmp.Compare(b.LastOffset(), offset)
	})
	return i, i < len(f.batches) && f.batches[i].BaseOffset() <= offset
}

// isFree reports whether compaction has removed the record at an offset, and left at most an empty
// batch that a marker can replace.
func (f *Fill) isFree(offset int64) bool {
	i, exists := f.find(offset)
	return !exists || f.batches[i].Count() == 0 && f.batches[i].LastOffsetDelta() == 0
}

// epochOf returns the producer epoch for the restored marker of a transaction.
func (f *Fill) epochOf(t record.AbortedTxn) int16 {
	if i, exists := f.find(t.LastOffset); exists && f.batches[i].ProducerID() == t.ProducerID {
		return f.batches[i].ProducerEpoch()
	}
	return 0
}

// insert puts a batch with one offset at a free offset of a fill. It gets the leader epoch of what
// precedes it.
func (r *Repair) insert(f *Fill, offset int64, b record.Batch) {
	epoch := EpochAt(r.epochs, offset)
	for _, earlier := range r.Fills {
		if i, exists := earlier.find(offset); exists {
			epoch = max(epoch, earlier.batches[i].LeaderEpoch())
		} else if i > 0 {
			epoch = max(epoch, earlier.batches[i-1].LeaderEpoch())
		}
	}
	record.Assign(b, offset, epoch)
	if i, exists := f.find(offset); exists {
		f.batches[i] = b
	} else {
		f.batches = slices.Insert(f.batches, i, b)
	}
}

// unmarked describes the batches of a producer after its last marker.
type unmarked struct {
	first       int64 // offset of the first one
	epoch       int16
	timestampMs int64
}

// endUnmarked applies rule 2.
func (r *Repair) endUnmarked(log Log) error {
	lastMarker := map[int64]int64{}
	for _, f := range r.Fills {
		for _, b := range f.batches {
			if b.Control() {
				lastMarker[b.ProducerID()] = b.BaseOffset()
			}
		}
	}
	own := map[int64]unmarked{}
	err := scanIntact(log, func(b record.Batch) {
		id := b.ProducerID()
		_, isOpen := own[id]
		switch {
		case b.Control():
			lastMarker[id] = max(lastMarker[id], b.BaseOffset())
			delete(own, id)
		case b.Transactional() && !isOpen && b.BaseOffset() >= lastMarker[id]:
			own[id] = unmarked{b.BaseOffset(), b.ProducerEpoch(), b.MaxTimestamp()}
		}
	})
	if err != nil {
		return err
	}
	for i := range r.Fills {
		f := &r.Fills[i]
		for k, b := range f.batches {
			if b.Transactional() && !b.Control() && b.NextOffset() <= f.settled &&
				b.BaseOffset() >= lastMarker[b.ProducerID()] {
				f.batches[k] = slices.Clone(b)
				f.batches[k].ClearTransactional()
			}
		}
		at, limit := f.From, min(f.To, f.settled, r.clean)
		for _, id := range slices.Sorted(maps.Keys(own)) {
			x := own[id]
			if x.first >= f.From {
				continue
			}
			for at < limit && !f.isSpare(at) {
				at++
			}
			if at < limit {
				r.insert(f, at, record.Marker(record.ControlCommit, id, x.epoch, 0, x.timestampMs))
			}
		}
	}
	return nil
}

// isSpare reports whether an offset is free, and no producer needs its empty batch.
func (f *Fill) isSpare(offset int64) bool {
	i, exists := f.find(offset)
	return !exists || f.isFree(offset) && f.batches[i].ProducerID() < 0
}

// scanIntact calls fn with the headers of all readable batches.
func scanIntact(log Log, fn func(record.Batch)) error {
	for next := log.Start(); ; {
		err := log.Scan(next, func(b record.Batch) bool {
			fn(b)
			next = b.NextOffset()
			return true
		})
		damage, ok := errors.AsType[damageError](err)
		if !ok || damage.Resume() <= next {
			return err
		}
		next = damage.Resume()
	}
}
