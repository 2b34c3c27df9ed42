package partition

import "weir/protocol"

// Diverged truncates the log to the point where it diverges from the leader's. In the leader's log,
// d.Epoch is the largest epoch that is not above this follower's, and ends at d.End. The next Fetch
// checks again.
func (p *Partition) Diverged(d EpochEnd, e *Effects) error {
	if p.isLeader || p.failure != protocol.None {
		return nil
	}
	p.forgotten = EpochEnd{}
	return p.TruncateToLeader(p.divergesAt(d), e)
}

// divergesAt returns the offset to which Diverged truncates.
func (p *Partition) divergesAt(d EpochEnd) int64 {
	end := p.log.End()
	to := p.highWatermark
	if d.End >= 0 {
		epochs := &p.epochs
		if p.own != nil {
			epochs = p.allEpochs()
		}
		own := epochs.endOffsetFor(d.Epoch, end)
		switch {
		case own.End < 0:
			to = min(d.End, end)
		case own.Epoch != d.Epoch:
			to = min(own.End, end)
		default:
			to = min(own.End, d.End, end)
		}
	}
	return to
}

// tailKeeper is a Log that can keep the records that it truncates.
type tailKeeper interface{ SetAsideFrom(offset int64) error }

// TruncateToLeader removes the records at and above offset, which the leader does not have. It sets
// them aside unless they were provably never committed. The high watermark alone is no proof, because
// it lags. But every election that can lose records removes all followers from the ISR, and they
// truncate before they rejoin it. So the replicas for which a failover waits copy nothing.
//
// Differs from Kafka: a follower that is out of sync keeps the records that it truncates for
// log.cut.tail.retention.ms. Kafka deletes them.
func (p *Partition) TruncateToLeader(offset int64, e *Effects) error {
	if _, isTiered := p.older.(listedOlder); isTiered && offset < p.log.Start() {
		// The object with the records before offset may diverge too, and the leader may not have uploaded its own.
		// From the log start, the leader redirects this follower to its local log.
		offset = min(offset, p.LogStart())
	}
	keeper, ok := p.log.(tailKeeper)
	start, end := p.log.Start(), p.log.End()
	isUncommitted := p.followsInSync && offset >= p.highWatermark
	if !ok || isUncommitted || offset >= end || p.isLeader || p.failure != protocol.None {
		return p.TruncateTo(offset, e)
	}
	err := keeper.SetAsideFrom(max(offset, start))
	e.Cut = e.Cut || p.log.End() < end
	switch {
	case err != nil:
		return err
	case offset < start:
		return p.TruncateFullyAt(offset, e)
	}
	return p.truncated(e)
}

// TruncateTo deletes all records at and above offset. If they may be the only copy, use
// TruncateToLeader.
func (p *Partition) TruncateTo(offset int64, e *Effects) error {
	switch end := p.log.End(); {
	case p.isLeader || p.failure != protocol.None:
		return nil
	case offset >= end:
		p.epochs.truncateFromEnd(end) // a former leader that wrote nothing has an entry there
		return nil
	case offset < p.log.Start():
		return p.TruncateFullyAt(offset, e)
	}
	e.Cut = true
	if err := p.log.TruncateTo(offset); err != nil {
		return err
	}
	return p.truncated(e)
}

// truncated updates the state after the end of the log was removed.
func (p *Partition) truncated(e *Effects) error {
	p.compacted = min(p.compacted, p.log.End())
	if err := p.rebuildAfterTruncation(); err != nil {
		return err
	}
	e.Snapshot = e.Snapshot || p.Incomplete()
	p.hasChanged = true
	p.producers.ended.dropReplicated(min(p.highWatermark, p.log.End()))
	p.setHighWatermark(min(p.highWatermark, p.log.End()), e)
	p.wakeAll(e)
	return nil
}

// TruncateFullyAt removes all records and continues with an empty log at offset. It is needed if
// the leader's log starts after the end of this one. Nothing is set aside: those offsets were deleted
// on purpose, or they are in tiered storage and the leader has found no divergence.
func (p *Partition) TruncateFullyAt(offset int64, e *Effects) error {
	if p.isLeader || p.failure != protocol.None {
		return nil
	}
	e.Cut = true
	if err := p.log.Reset(offset); err != nil {
		return err
	}
	p.clear()
	p.compacted = 0
	p.unsaved = 0
	p.hasChanged = true
	if err := p.cutOlder(offset); err != nil {
		return err
	}
	p.setHighWatermark(offset, e)
	p.wakeAll(e)
	return nil
}
