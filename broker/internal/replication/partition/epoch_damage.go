package partition

import (
	"errors"
	"math/bits"
	"slices"

	"weir/protocol/record"
)

// No CRC covers the leader epoch of a batch. A wrong one shows as an epoch that falls, that differs
// from the epoch cache, or that the leader does not know. Invariants of its repair:
//
//  1. The batch stays readable, because its records are intact.
//  2. A corrected epoch is between the adjacent batches' epochs. So a log whose epochs really fall,
//     because it was continued with older metadata, stays as it is.
//  3. Another replica with the same batch decides, because this replica may have derived its epoch
//     cache from the damaged batch.

// epochGuard notices doubtful epochs while batches are applied to the state.
type epochGuard struct {
	expected EpochEnd // of the batch that ends there, during Load
	doubted  []int64
}

// ExpectEpoch tells Load the saved epoch of the batch that ends at an offset. No later batch would
// contradict a flipped bit in the last one, which decides elections.
func (g *epochGuard) ExpectEpoch(saved EpochEnd) { g.expected = saved }

// TakeDoubts returns the offsets that need FindDoubts since the last call.
func (g *epochGuard) TakeDoubts() (offsets []int64) {
	offsets, g.doubted = g.doubted, nil
	return offsets
}

// checkEpoch returns the epoch of the next batch for the cache.
func (g *epochGuard) checkEpoch(b record.Batch, c *epochCache) int32 {
	epoch := b.LeaderEpoch()
	switch {
	case b.NextOffset() == g.expected.End && bits.OnesCount32(uint32(epoch^g.expected.Epoch)) == 1:
		epoch = g.expected.Epoch
	case epoch >= c.latest() || epoch == -1 || epoch >= c.epochOf(b.BaseOffset()-1):
		return epoch
	}
	g.doubted = append(g.doubted, b.LastOffset())
	return epoch
}

// EpochCheck compares the leader epochs of batches with a copy of the partition's state. It is invalid
// once the log is truncated.
type EpochCheck struct {
	Range // of the log

	id      ID
	self    int32
	epochs  []EpochStart
	holes   []hole
	ceiling int32 // the current leader epoch

	previous int32 // the epoch at the last call of IsDoubtful
	differed bool  // from the cache
}

// NewEpochCheck returns a check of the batches that the log has now.
func (p *Partition) NewEpochCheck() *EpochCheck {
	return &EpochCheck{
		Range: Range{p.log.Start(), p.log.End()}, id: p.id, self: p.self,
		epochs: slices.Clone(p.epochs.entries), holes: slices.Clone(p.producers.holes), ceiling: p.leaderEpoch,
	}
}

// knows reports whether the cache should have the epoch of a batch. Old batches of Kafka have none.
func (c *EpochCheck) knows(last int64, epoch int32) bool {
	return epoch != -1 && c.From <= last && last < c.To && !inHole(c.holes, last)
}

// IsDoubtful reports whether the last offset of a batch needs FindDoubts. Call it for batches in order.
func (c *EpochCheck) IsDoubtful(last int64, epoch int32) bool {
	if !c.knows(last, epoch) {
		return false
	}
	differs := epoch > c.ceiling || epoch != EpochAt(c.epochs, last)
	isDoubtful := epoch < c.previous || differs && (!c.differed || epoch != c.previous)
	c.previous, c.differed = epoch, differs
	return isDoubtful
}

// EpochDoubt is a batch whose leader epoch may be damaged.
type EpochDoubt struct {
	Range
	Stored, Cached int32

	crc             uint32
	lowest, highest int32 // the epochs of the adjacent batches
	isIsolated      bool  // those agree with the cache
	isOnlyCause     bool  // the epoch falls, and no change of the adjacent batch would explain that
}

func (d *EpochDoubt) fits(epoch int32) bool { return d.lowest <= epoch && epoch <= d.highest }

// IsDamaged reports whether the log alone shows that the stored epoch is wrong.
func (d *EpochDoubt) IsDamaged() bool {
	return !d.fits(d.Stored) || d.isIsolated && d.Stored != d.Cached
}

// FindDoubts returns the doubtful ones of the batch at an offset and the batch before it.
func (c *EpochCheck) FindDoubts(log Log, offset int64) (doubts []EpochDoubt, err error) {
	window, at, err := c.readAround(log, offset)
	if err != nil {
		return nil, err
	}
	for i := max(at-1, 0); i <= at && i < len(window); i++ {
		d := window[i]
		before, after := EpochDoubt{}, EpochDoubt{Stored: c.ceiling, Cached: c.ceiling}
		if i > 0 {
			before = window[i-1]
		}
		if i+1 < len(window) {
			after = window[i+1]
		}
		d.lowest, d.highest = max(before.Stored, 0), after.Stored
		d.isIsolated = before.Stored == before.Cached && after.Stored == after.Cached
		isUnconfirmed := d.To == c.To && d.Stored != before.Stored
		if d.lowest <= d.highest && (d.IsDamaged() || isUnconfirmed) {
			doubts = append(doubts, d)
		}
	}
	if len(doubts) == 1 && 0 < at && at < len(window) {
		doubts[0].isOnlyCause = window[at].Stored < window[at-1].Stored
	}
	return doubts, nil
}

// readAround returns the batch at an offset with its index, two batches before it and one after it,
// as far as the log has them.
func (c *EpochCheck) readAround(log Log, offset int64) (window []EpochDoubt, at int, err error) {
	visit := func(b record.Batch) bool {
		if last := b.LastOffset(); c.knows(last, b.LeaderEpoch()) {
			window = append(window, EpochDoubt{
				Range:  Range{b.BaseOffset(), b.NextOffset()},
				Stored: b.LeaderEpoch(), Cached: EpochAt(c.epochs, last), crc: b.CRC(),
			})
			if last < offset {
				window = window[max(len(window)-2, 0):]
				at = len(window)
			}
		}
		return len(window) < at+2 && b.NextOffset() < c.To
	}
	for back := int64(2); c.From <= offset && offset < c.To; back *= 2 { // a log can only be read forward
		window, at = nil, 0
		for from := max(offset-back, c.From); ; {
			err = log.Scan(from, visit)
			damage, ok := errors.AsType[damageError](err)
			if !ok || damage.Resume() <= from {
				break
			}
			from = damage.Resume()
		}
		if err != nil || at == 2 || offset-back <= c.From {
			break
		}
	}
	return window, at, err
}

// Resolve returns the right epoch of a batch, and the source that has it, or -1 for this replica. It
// returns the stored epoch if nothing shows another. ask returns nil if a source does not respond;
// mustWait means that such a source has to decide.
func (c *EpochCheck) Resolve(
	d EpochDoubt, sources int, ask func(source int, q *RepairRequest) *RepairOffer,
) (epoch int32, source int, mustWait bool) {
	q := RepairRequest{ID: c.id, Replica: c.self, Range: d.Range, Before: d.To - 1, After: d.To, MaxBytes: 1}
	confirmedBy := -1
	for source := range sources {
		o := ask(source, &q)
		if o == nil {
			mustWait = true
			continue
		}
		switch b, _, err := record.Next(o.Batches); {
		case err != nil || b.BaseOffset() != d.From || b.CRC() != d.crc:
		case o.EpochBefore == d.Stored && !d.fits(d.Stored): // it may have copied the same damage
			confirmedBy = source
		// A producer's retry can put an uncommitted batch at the same offset in another epoch.
		case d.fits(o.EpochBefore) && (d.To <= o.HighWatermark || !d.fits(d.Stored)):
			return o.EpochBefore, source, false
		}
	}
	switch {
	case !d.IsDamaged():
	case mustWait:
		return d.Stored, -1, true
	case confirmedBy >= 0:
		return d.Stored, confirmedBy, false
	case d.isOnlyCause && d.lowest == d.highest && d.To < c.To:
		return d.lowest, -1, false
	case d.isIsolated && d.fits(d.Cached):
		return d.Cached, -1, false
	}
	return d.Stored, -1, false
}

// Contradicts reports whether the cache is wrong at or before a batch whose right epoch is given.
func (d *EpochDoubt) Contradicts(epoch int32) bool { return epoch != d.Cached || !d.isIsolated }
