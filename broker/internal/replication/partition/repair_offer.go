package partition

import (
	"errors"
	"slices"

	"weir/protocol/record"
)

// NewOffer begins the response to another replica's request. Its Range is what the log has of the
// requested range. The caller sets Aborted, and then calls ReadBatches and ConfirmOffer. Only
// ConfirmOffer uses the partition. If the log is truncated in between, the offer is invalid.
func (p *Partition) NewOffer(q *RepairRequest) *RepairOffer {
	start, end := p.log.Start(), p.log.End()
	epochOf := func(offset int64) int32 {
		if offset < start || offset >= end || inHole(p.producers.holes, offset) {
			return -1
		}
		return p.epochs.epochOf(offset)
	}
	from := max(q.From, start)
	var reported int64
	for i := range p.followers {
		if p.followers[i].id == q.Replica {
			reported = p.followers[i].compacted
		}
	}
	return &RepairOffer{
		Reported:      reported,
		Range:         Range{from, max(from, min(q.To, end))},
		HighWatermark: p.highWatermark, Decided: p.Decided(),
		Clean: p.Clean(), CompactedByAll: p.compactedByAll,
		EpochBefore: epochOf(q.Before), EpochAfter: epochOf(q.After),
	}
}

// ConfirmOffer accounts for compactions and repairs since NewOffer.
func (p *Partition) ConfirmOffer(o *RepairOffer) {
	if p.compactedByAll > o.CompactedByAll {
		o.Decided = 0 // the index may have lost a transaction whose batches were read
	}
	o.Clean, o.CompactedByAll = min(o.Clean, p.Clean()), max(o.CompactedByAll, p.compactedByAll)
}

// ReadBatches sets Batches, and narrows Range to the first readable part that they cover. read
// returns whole batches below limit, from the one that contains from, or an error like that of
// Log.Scan. end is the end of the log.
func (o *RepairOffer) ReadBatches(end int64, read func(from, limit int64) ([]byte, error)) error {
	for o.From < o.To {
		recs, err := read(o.From, o.To)
		if damage, ok := errors.AsType[damageError](err); ok && damage.Resume() > o.From {
			o.From = min(damage.Resume(), o.To)
			continue
		}
		if err == nil && len(recs) == 0 { // either a gap, or a batch that reaches beyond the range
			recs, err = read(o.From, end)
			if _, ok := errors.AsType[damageError](err); ok {
				err = nil
			}
		}
		if err != nil {
			return err
		}
		next, size := o.To, 0
		for size+record.HeaderSize <= len(recs) && record.Batch(recs[size:]).BaseOffset() < o.To {
			b := record.Batch(recs[size:])
			next, size = b.NextOffset(), size+b.Size()
		}
		o.Batches, o.To = recs[:min(size, len(recs))], min(next, o.To)
		break
	}
	return nil
}

func inHole(holes []hole, offset int64) bool {
	return slices.ContainsFunc(holes, func(h hole) bool { return h.From <= offset && offset < h.To })
}
