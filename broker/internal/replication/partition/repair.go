package partition

import (
	"math"
	"slices"

	"weir/protocol"
	"weir/protocol/record"
)

// A Repair fetches the batches of damaged ranges from sources: other replicas, in sync or not, and
// tiered storage. It accepts a batch only with proof that this log had it, or that it is committed
// (repair_rules.go). The caller takes these steps:
//
//  1. NewRepair, which copies what the rules need. The methods of Repair do not use the partition.
//  2. Fetch.
//  3. Stop compaction of the log. Call Withhold, and if it says so, ConfirmWithheld until it succeeds.
//  4. Finish.
//  5. CheckRepair. If it says so, remove the state that was derived without the lost batches.
//  6. Replace the damage in the log with the fills.
//  7. Repaired, and Rebuild if state was removed.
//
// If the log is truncated in between, the caller starts again.

// RepairRequest asks a source for intact batches.
type RepairRequest struct {
	ID      ID
	Replica int32 // the requester
	Range
	// Before and After are offsets around the damage whose leader epochs the requester knows.
	Before, After int64
	MaxBytes      int // the first batch may be larger
}

// RepairOffer is the response to a RepairRequest.
type RepairOffer struct {
	// Range is the first part of the requested range that the source can read. It may be empty.
	Range
	// Batches are all that the source has in Range. The first and the last may reach beyond it.
	Batches []byte `json:"-"`
	// Aborted has the aborted transactions with records in Range. It is complete below Decided.
	Aborted                 []record.AbortedTxn
	HighWatermark, Decided  int64
	Clean, CompactedByAll   int64 // see compaction
	EpochBefore, EpochAfter int32 // -1 if unknown
	// Reported is the compacted offset that the source has of the requester, or 0 unless it leads.
	Reported int64
}

// Fill has the batches for a part of a damaged range. They begin at From, or below it at the log
// start, and end at To.
type Fill struct {
	Range
	Batches []byte
	Source  int

	batches []record.Batch
	clean   int64 // of the source
	// Either log may have removed markers below this offset, and the source has no aborted record.
	settled int64
}

// Repair is one attempt to repair some damaged ranges of a log.
type Repair struct {
	Fills []Fill // in order
	// Rejected is the reason why the batches of a source were not acceptable, by source.
	Rejected map[int]string

	id         ID
	self       int32
	damage     []Range
	start, end int64
	epochs     []EpochStart
	holes      []hole
	aborted    []record.AbortedTxn
	ongoing    map[int64]int64 // first offsets by producer id
	clean      int64
	byAll      int64
	// mayLack means that an intact replica may lack records that were appended.
	mayLack bool
	unclean bool // a committed record may have been replaced
}

// NewRepair begins a repair. damage is in order, and aborted has the entries of the log's index
// that overlap it.
func (p *Partition) NewRepair(damage []Range, aborted []record.AbortedTxn) *Repair {
	r := &Repair{
		Rejected: map[int]string{},
		id:       p.id, self: p.self, damage: damage, start: p.log.Start(), end: p.log.End(),
		epochs: slices.Clone(p.epochs.entries), holes: slices.Clone(p.producers.holes),
		aborted: aborted, ongoing: map[int64]int64{},
		clean: p.Clean(), byAll: p.compactedByAll,
		mayLack: p.MayBeCompacted() || p.topic.Follows || protocol.FirstEpochWith(p.leaderEpoch) > 0,
		unclean: p.topic.UncleanLeaderElection,
	}
	for x := p.producers.oldest; x != nil; x = x.newer {
		r.ongoing[x.id] = x.txnFirst
	}
	return r
}

// Fetch collects fills until they have maxBytes. It asks the sources in order, for chunkBytes at a
// time. ask returns nil if a source does not respond.
func (r *Repair) Fetch(
	sources, chunkBytes, maxBytes int, ask func(source int, q *RepairRequest) *RepairOffer,
) {
	for _, d := range r.splitDamage() {
		q := RepairRequest{ID: r.id, Replica: r.self, Range: d, Before: d.From - 1, After: d.To, MaxBytes: chunkBytes}
		for _, h := range r.holes {
			if h.From <= q.After && q.After < h.To {
				q.After = h.To
			}
		}
		for _, h := range slices.Backward(r.holes) {
			if h.From <= q.Before && q.Before < h.To {
				q.Before = h.From - 1
			}
		}
		for q.From < d.To && maxBytes > 0 {
			fill, next := r.chooseFill(&q, sources, ask)
			if q.From = next; fill.From == fill.To {
				continue
			}
			r.Fills = append(r.Fills, fill)
			for _, b := range fill.batches {
				maxBytes -= len(b)
			}
		}
	}
}

// splitDamage begins a new range at each hole. A snapshot can end within damage, and the hole after it
// must be filled from a source that has the snapshot's last leader epoch there.
func (r *Repair) splitDamage() (ranges []Range) {
	for _, d := range r.damage {
		for _, h := range r.holes {
			if d.From < h.From && h.From < d.To {
				ranges, d.From = append(ranges, Range{d.From, h.From}), h.From
			}
		}
		ranges = append(ranges, d)
	}
	return ranges
}

// chooseFill returns the acceptable batches that begin first, and the offset at which to continue.
// The fill is empty if they do not begin at q.From.
func (r *Repair) chooseFill(
	q *RepairRequest, sources int, ask func(int, *RepairRequest) *RepairOffer,
) (best Fill, next int64) {
	next = q.To
	for source := range sources {
		o := ask(source, q)
		if o == nil || o.From < q.From || o.To > q.To || o.From >= o.To {
			continue
		}
		fill, why := r.judge(q, o)
		if why != "" {
			r.Rejected[source] = why
		}
		switch fill.Source = source; {
		case fill.From == fill.To:
			next = min(next, o.To)
		case fill.From == q.From:
			return fill, fill.To
		default:
			next = min(next, fill.From)
		}
	}
	return Fill{}, next
}

// Withhold lowers the compacted offset that the replica reports to what the repair will leave. If the
// leader still had the old one, all replicas could remove tombstones whose older values the repair
// brings back. Withhold returns the leader that must confirm the new offset, or -1.
func (p *Partition) Withhold(r *Repair) (leader int32) {
	if p.withheld = max(p.compacted-r.Dirty(), 0); p.withheld == 0 || p.isLeader {
		return -1
	}
	return p.leaderID
}

// ConfirmWithheld reports whether the leader has got the lower offset in time.
func (r *Repair) ConfirmWithheld(askLeader func(*RepairRequest) *RepairOffer) bool {
	o := askLeader(&RepairRequest{ID: r.id, Replica: r.self})
	return o != nil && o.Reported <= r.Dirty() && r.isCleanBelow(o.CompactedByAll)
}

// isCleanBelow reports whether rule 5 still holds with a newer CompactedByAll.
func (r *Repair) isCleanBelow(byAll int64) bool { return byAll <= max(r.byAll, r.Dirty()) }

// EndRepairs must be called when the log has no damage left.
func (p *Partition) EndRepairs() { p.withheld, p.producers.awaitsRepair = 0, false }

// CheckRepair reports whether the fills are still acceptable. If the state was derived without some
// of their offsets, forgetFrom is not negative: the caller must then durably remove the snapshots
// above it and the aborted transactions from it on, before it changes the log.
func (p *Partition) CheckRepair(r *Repair) (forgetFrom int64, ok bool) {
	forgetFrom = -1
	holes := p.producers.holes
	for _, f := range r.Fills {
		if slices.ContainsFunc(holes, func(h hole) bool { return h.From < f.To && f.From < h.To }) {
			forgetFrom = holes[0].From
		}
	}
	return forgetFrom, p.failure == protocol.None && r.isCleanBelow(p.compactedByAll) && slices.Equal(holes, r.holes)
}

// Dirty returns the offset from which the repaired log may have values that later records replace.
// Its next compaction must begin there or below.
func (r *Repair) Dirty() int64 {
	dirty := int64(math.MaxInt64)
	for _, f := range r.Fills {
		dirty = min(dirty, max(f.From, f.clean))
	}
	return dirty
}

// Repaired must be called when the log has the fills.
func (p *Partition) Repaired(r *Repair, e *Effects) {
	p.cleanBelow = p.CleanBelow()
	p.compacted, p.withheld = min(p.compacted, r.Dirty()), 0
	p.wakeAll(e)
}

// Rebuild derives the state from the log again, after the caller has removed snapshots or aborted
// transactions. After an error, which is the log's, the partition must not be used.
func (p *Partition) Rebuild(e *Effects) error {
	if err := p.rebuildAfterTruncation(); err != nil {
		return err
	}
	if p.isLeader && !p.topic.Follows {
		p.epochs.assign(p.leaderEpoch, max(p.epochStartOffset, p.log.Start()))
	}
	p.producers.ended.dropReplicated(p.highWatermark)
	p.hasChanged, e.Snapshot = true, true
	p.wakeAll(e)
	return nil
}
