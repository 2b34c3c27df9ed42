package partition

import "weir/protocol"

// Diverged truncates the log to the point where it diverges from the leader's. In the leader's log,
// d.Epoch is the largest epoch that is not above this follower's, and ends at d.End. The next Fetch
// checks again.
func (p *Partition) Diverged(d EpochEnd, e *Effects) error {
	if p.isLeader || p.failure != protocol.None {
		return nil
	}
	return p.TruncateTo(p.divergesAt(d), e)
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

// TruncateTo removes all records at and above offset.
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
// the leader's log starts after the end of this one.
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
