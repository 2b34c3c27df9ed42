package partition

import (
	"slices"

	"weir/protocol"
)

// damageError is the error of a Scan that has reached unreadable offsets, such as a *wal.Damage.
type damageError interface {
	error
	Resume() int64 // returns the first offset after the damage
}

// Range is the offsets from From up to To, without To.
type Range struct{ From, To int64 }

// hole is damage that rebuild had to skip. It may have contained transaction markers and the
// beginnings of leader epochs.
type hole struct {
	Range
	// undecided is the first offset of the transactions that were ongoing at From, or From. Nothing
	// shows whether they were committed: a later marker may belong to a later transaction.
	undecided int64
}

// skipDamage continues the state after unreadable offsets. It forgets the producers as if they had
// expired, so that they can continue with any sequence number.
func (t *producers) skipDamage(r Range) {
	h := hole{r, r.From}
	if t.oldest != nil {
		h.undecided = t.oldest.txnFirst
	}
	t.holes = append(t.holes, h)
	t.byID, t.oldest, t.newest = nil, nil, nil
	t.replayed = 0
}

// limitCommitted ends a read with read_committed before undecided transactions, and rejects one
// that begins among them.
func (t *producers) limitCommitted(r *ReadPlan) protocol.Code {
	for _, h := range t.holes {
		switch {
		case h.undecided == h.From || r.From >= h.From:
		case r.From >= h.undecided:
			return protocol.CorruptMessage
		default:
			r.Limit = min(r.Limit, h.undecided)
		}
	}
	return protocol.None
}

// limitForFollower returns the last stable offset for a follower. A transaction that a hole has made
// the leader forget may still be open. The follower would conclude that it has missed the marker, and
// truncate what may be the only copy of the hole.
func (t *producers) limitForFollower(lastStable int64) int64 {
	if len(t.holes) > 0 {
		return min(lastStable, t.holes[0].undecided)
	}
	return lastStable
}

// hasHoleBefore reports whether a hole ends at offset.
func (t *producers) hasHoleBefore(offset int64) bool {
	return slices.ContainsFunc(t.holes, func(h hole) bool { return h.To == offset })
}

// Decided returns the offset up to which the outcome of every transaction in the log is known. It
// is the last stable offset, unless damage may have destroyed a marker.
func (p *Partition) Decided() int64 {
	limit, start := p.LastStable(), p.log.Start()
	for _, h := range p.producers.holes {
		if h.undecided < h.From && start < h.From {
			limit = min(limit, max(h.undecided, start))
		}
	}
	return limit
}

// AwaitRepair says whether a repair of the log is expected soon. While holes have made the partition
// forget producers, it then rejects their batches with a retriable error, because they could be
// duplicates.
func (p *Partition) AwaitRepair(isExpected bool) { p.producers.awaitsRepair = isExpected }

// SaveIntactSnapshot is like SaveSnapshot, but does not displace an intact snapshot by one with holes.
func (p *Partition) SaveIntactSnapshot() error {
	if len(p.producers.holes) > 0 {
		return nil
	}
	return p.SaveSnapshot()
}
