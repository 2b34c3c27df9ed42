package partition

import (
	"slices"

	"weir/protocol/record"
)

// The rules for the batches of a source:
//
//  1. They have valid CRCs, and fit the batches around the damage.
//  2. They belong to this log's history. Two logs that have the same leader epoch at an offset agree
//     up to it. If no epoch proves that, the batches must be committed at the source. If this log has
//     never had their epoch, they must also be in its clean part: the lost batches may be a former
//     leader's uncommitted end, which the state includes and only a truncation removes.
//  3. They lack no records, unless the topic is compacted or follows another cluster. So records
//     that were given up at the source are not given up here.
//  4. If the source may have removed a tombstone or an abort marker from the range, this log is clean
//     up to there. Otherwise an older value or an aborted record would become visible.
//  5. If this log may have removed one after the range, the source is clean up to there.
//  6. An aborted batch is omitted unless this log's index has its transaction. Compaction may have
//     removed the batch before the index was built.

// The reasons for which batches are rejected.
const (
	rejectedInvalid   = "its batches are invalid"
	rejectedHistory   = "its leader epochs do not prove that it has the same records"
	rejectedLacking   = "it is missing records"
	rejectedAhead     = "it has removed tombstones or markers that this replica still needs"
	rejectedBehind    = "it has not compacted its log as far as the other replicas"
	rejectedUndecided = "it does not know the outcome of a transaction"
)

// judgement applies the rules to one offer.
type judgement struct {
	*Repair
	offer   *RepairOffer
	upper   int32 // this log's epoch after the damage, or -1
	proven  int64 // the source has this log's history below this offset, whatever its epochs
	shared  int64 // below this offset, a later epoch than this log's has begun in a gap
	mayLack bool
}

// judge returns the first run of acceptable batches of an offer, and the first reason for which
// others were rejected.
func (r *Repair) judge(q *RepairRequest, o *RepairOffer) (fill Fill, why string) {
	j := r.newJudgement(q, o)
	fill = Fill{
		Range: Range{o.From, o.From},
		clean: o.Clean, settled: min(o.Clean, max(o.CompactedByAll, r.byAll)),
	}
	// extend continues the run up to an offset, or begins a new one there. It returns false if the
	// run has ended.
	extend := func(to int64, rejected string) bool {
		if rejected != "" {
			if why == "" {
				why = rejected
			}
			if fill.From < fill.To {
				return false
			}
			fill.From = to
		}
		fill.To = to
		return true
	}
	epoch := int32(-1)
	for rest := o.Batches; len(rest) > 0; {
		b, after, err := record.Next(rest)
		if err != nil || !b.CheckCRC() || b.NextOffset() <= max(b.BaseOffset(), fill.To) ||
			b.BaseOffset() < fill.To && len(rest) < len(o.Batches) {
			return fill, rejectedInvalid
		}
		rest = after
		from, to := b.BaseOffset(), b.NextOffset()
		if from < fill.To && from >= q.From { // the source's log starts within the batch
			fill.Range = Range{from, from}
		}
		if from < q.From && q.From > r.start || to > q.To {
			// In a compacted log, the empty batch next to the damage stands for this one.
			if !j.mayLack {
				return fill, rejectedHistory
			}
			continue
		}
		rejected := j.checkEpoch(b, epoch)
		if rejected == "" {
			epoch, j.proven = b.LeaderEpoch(), max(j.proven, to)
		}
		if from > fill.To && !extend(from, j.checkRemoved(fill.To, from)) {
			return fill, why
		}
		keep := false
		if rejected == "" {
			keep, rejected = j.checkRecords(b)
		}
		if !extend(to, rejected) {
			return fill, why
		}
		if keep {
			fill.batches = append(fill.batches, b)
		}
	}
	if fill.To < o.To {
		extend(o.To, j.checkRemoved(fill.To, o.To))
	}
	return fill, why
}

func (r *Repair) newJudgement(q *RepairRequest, o *RepairOffer) *judgement {
	j := &judgement{Repair: r, offer: o, upper: -1}
	j.mayLack = r.mayLack || o.Clean > 0 || o.CompactedByAll > 0
	if q.After < r.end {
		j.upper = EpochAt(r.epochs, q.After)
	}
	// A log that was copied from a compacted one does not know the epochs that began in a gap.
	differs := func(own, other int32) bool {
		return own >= 0 && other >= 0 && (other > own || other < own && !j.mayLack)
	}
	if !r.unclean {
		j.shared = r.clean
	}
	switch {
	case j.upper >= 0 && o.EpochAfter == j.upper:
		j.proven, j.shared = q.After, q.After
	case differs(EpochAt(r.epochs, q.Before), o.EpochBefore):
	case r.unclean && differs(j.upper, o.EpochAfter):
	default:
		j.proven = o.HighWatermark
	}
	return j
}

// checkEpoch applies rule 2. previous is the epoch of the source's previous batch, or -1.
func (j *judgement) checkEpoch(b record.Batch, previous int32) string {
	offset := max(b.BaseOffset(), j.start)
	epoch, own := b.LeaderEpoch(), EpochAt(j.epochs, offset)
	var ok bool
	switch isKnown := own >= 0 && !inHole(j.holes, offset); {
	case isKnown && !j.mayLack:
		ok = epoch == own
	case isKnown && offset >= j.shared && !slices.ContainsFunc(j.epochs, func(e EpochStart) bool { return e.Epoch == epoch }):
	case epoch >= max(own, previous) && (j.upper < 0 || epoch <= j.upper):
		ok = epoch == j.upper || b.NextOffset() <= j.proven
	}
	if !ok {
		return rejectedHistory
	}
	return ""
}

// checkRemoved applies rules 2 to 4 to offsets whose records the source does not have.
func (j *judgement) checkRemoved(from, to int64) string {
	switch byAll := j.offer.CompactedByAll; {
	case !j.mayLack:
		return rejectedLacking
	case to > j.proven:
		return rejectedHistory
	case from < byAll && j.clean < min(to, byAll):
		return rejectedAhead
	}
	return ""
}

// checkRecords applies rules 3 to 6 to a batch.
func (j *judgement) checkRecords(b record.Batch) (keep bool, rejected string) {
	from, to := b.BaseOffset(), b.NextOffset()
	if int64(b.Count()) < to-from {
		if rejected := j.checkRemoved(from, to); rejected != "" {
			return false, rejected
		}
	}
	if b.Count() > 0 && from < j.byAll && j.offer.Clean < j.byAll {
		return false, rejectedBehind
	}
	first, isOngoing := j.ongoing[b.ProducerID()]
	switch {
	case !j.mayLack || !b.Transactional() || b.Control():
	case inHole(j.holes, from), isOngoing && first <= from, isAborted(j.aborted, b):
	case to > j.offer.Decided:
		return false, rejectedUndecided
	case isAborted(j.offer.Aborted, b):
		return false, ""
	}
	return true, ""
}

func isAborted(txns []record.AbortedTxn, b record.Batch) bool {
	return slices.ContainsFunc(txns, func(t record.AbortedTxn) bool {
		return t.ProducerID == b.ProducerID() && t.FirstOffset <= b.BaseOffset() && b.BaseOffset() < t.LastOffset
	})
}
