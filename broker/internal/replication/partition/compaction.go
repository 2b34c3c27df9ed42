package partition

import "weir/protocol/record"

// A tombstone deletes the older values of its key, and an abort marker hides the records of its
// transaction. A replica that has such records must also receive the tombstone or the marker, from
// whichever replica leads then. Invariants:
//
//  1. Below its compacted offset, a replica has no aborted record, and no value that a later record
//     below that offset replaces.
//  2. CompactedByAll is never above the compacted offset of an assigned replica, unless that
//     replica has since copied its records from replicas that were compacted that far.
//  3. Compaction removes tombstones and markers only below CompactedByAll.
//
// It is not enough that all replicas have the tombstone. A new replica could copy an old value from
// one leader, and the rest of the log, without the tombstone, from the next.
//
// Followers report their compacted offset in Fetch requests, and the leader returns the minimum.

// compaction is what a replica knows about the progress of compaction. 0 stands for unknown.
type compaction struct {
	compacted      int64
	compactedByAll int64
	// cleanBelow is at most compactedByAll, and invariant 1 holds below it: the log was compacted that
	// far, or was copied from replicas that were.
	cleanBelow int64
	// withheld is how much less than compacted the replica reports, because a repair will lower it.
	withheld int64
	// refetched is the last range that was fetched again from this leader because of a missed
	// marker. If one is still missing there, the leader's log has the same defect.
	refetched Range
}

// Compacted returns the offset up to which this replica has compacted its log.
func (c *compaction) Compacted() int64 { return max(c.compacted-c.withheld, 0) }

// CompactedByAll returns the offset below which compaction may remove tombstones and markers.
func (c *compaction) CompactedByAll() int64 { return c.compactedByAll }

// RestoreCompactedByAll sets the value that CompactedByAll had before a restart.
func (c *compaction) RestoreCompactedByAll(offset int64) { c.compactedByAll = offset }

// Clean returns the offset below which this replica is known to have no aborted record, and no value
// that a later record below that offset replaces. For a log that was left out or restored from a
// backup, it is below CompactedByAll.
func (c *compaction) Clean() int64 { return max(c.compacted, c.cleanBelow) }

// CleanBelow returns the value for RestoreCleanBelow.
func (c *compaction) CleanBelow() int64 { return min(c.Clean(), c.compactedByAll) }

// RestoreCleanBelow sets the value that CleanBelow had before a restart.
func (c *compaction) RestoreCleanBelow(offset int64) { c.cleanBelow = offset }

// MayBeCompacted reports whether the topic is compacted, or is known to have been.
func (p *Partition) MayBeCompacted() bool {
	return p.topic.CleanupCompact || p.Clean() > 0 || p.compactedByAll > 0
}

// learnCompactedByAll adopts the leader's value. An empty log gets all its records from replicas that
// are clean that far.
func (p *Partition) learnCompactedByAll(offset int64) {
	p.compactedByAll = offset
	if p.cleanBelow = p.CleanBelow(); p.log.Start() == p.log.End() {
		p.cleanBelow = offset
	}
}

// SetCompacted must be called after Load and after each compaction, with the end of the compacted
// part of the log.
func (p *Partition) SetCompacted(offset int64) {
	if p.withheld > 0 {
		p.withheld = max(offset-p.Compacted(), 0)
	}
	p.compacted = offset
	p.advanceCompactedByAll()
}

// advanceCompactedByAll must be called when a compacted offset or the set of replicas changes.
func (p *Partition) advanceCompactedByAll() {
	if !p.isLeader {
		return
	}
	least := p.Compacted()
	for i := range p.followers {
		least = min(least, p.followers[i].compacted)
	}
	// After an unclean election, other records get the offsets beyond the end.
	p.compactedByAll = min(max(p.compactedByAll, least), p.log.End())
	p.cleanBelow = p.CleanBelow()
}

// wasLeftOut reports whether the other replicas have removed tombstones and markers that this one
// lacks. That happens to a log that was not assigned for a while, or was restored from a backup. A
// replica that counted has the records up to CompactedByAll, and a new one has known that offset
// since its first records.
func (p *Partition) wasLeftOut(f *Fetched) bool {
	end := p.log.End()
	return f.CompactedByAll > max(p.compactedByAll, end) && end > p.log.Start()
}

// missesMarker reports whether f shows that the leader has removed the marker of a transaction that
// this follower holds open. Its outcome is then unknown here, but the leader has removed its
// records too. next is the offset after the fetched records.
//
// Earlier versions of Weir and Kafka removed markers without regard to absent replicas. A commit
// marker is also removed once later values have replaced the transaction's records, which a new
// replica may have copied from a previous leader.
func (p *Partition) missesMarker(f *Fetched, next int64) bool {
	// A follower that has all committed records may be in the ISR, and must not truncate them.
	if p.producers.oldest == nil || f.Offset >= f.HighWatermark {
		return false
	}
	open := map[int64]*producer{}
	for x := p.producers.oldest; x != nil; x = x.newer {
		isRefetched := p.refetched.From <= x.txnFirst && x.txnFirst < p.refetched.To
		if x.txnFirst >= p.log.Start() && !isRefetched {
			open[x.id] = x
		}
	}
	for recs := f.Records; len(open) > 0 && len(recs) >= record.HeaderSize; {
		b := record.Batch(recs)
		recs = recs[b.Size():]
		x := open[b.ProducerID()]
		switch {
		case x == nil:
		case !b.Control():
			if b.ProducerEpoch() > x.epoch { // a later transaction of the producer
				return true
			}
		case b.Count() == 0, int(b.ProducerEpoch()) > int(x.epoch)+1:
			return true
		default:
			delete(open, x.id)
		}
	}
	if next < f.HighWatermark || !p.MayBeCompacted() {
		return false
	}
	// The follower has caught up, so it has every marker that the last stable offset counts.
	for _, x := range open {
		if f.LogStart <= x.txnFirst && x.txnFirst < f.LastStable {
			return true
		}
	}
	return false
}

// refetchOpenTxns truncates the log so that no transaction is open, and the next Fetch gets the
// leader's version of their records.
func (p *Partition) refetchOpenTxns(leaderHW int64, e *Effects) error {
	start := p.log.Start()
	if err := p.TruncateTo(max(p.producers.oldest.txnFirst, start), e); err != nil {
		return err
	}
	// That reopens the transactions that overlap the first one, whose markers may be gone too.
	// Following such a chain would rebuild the state for each link.
	if p.producers.oldest != nil {
		if err := p.TruncateTo(start, e); err != nil {
			return err
		}
	}
	p.refetched = Range{p.log.End(), leaderHW}
	return nil
}

// EachProducer calls fn for each producer with the offset of the record whose batch compaction must
// keep, or -1. That is its last committed one: a later batch may still be truncated, and a state that
// is then derived from the log would expect an old sequence number.
func (p *Partition) EachProducer(fn func(id int64, epoch int16, lastOffset int64)) {
	for id, x := range p.producers.byID {
		last := int64(-1)
		for i := range int(x.batchCount) {
			if offset := x.batchAt(i).lastOffset; i == 0 || offset < p.highWatermark {
				last = offset
			}
		}
		fn(id, x.epoch, last)
	}
}
