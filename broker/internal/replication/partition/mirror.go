package partition

import (
	"weir/protocol"
	"weir/protocol/record"
)

// A topic can follow the topic of another cluster, its source. The leader of each partition then
// reads from the source as a consumer does, and appends the batches as they are. Its followers
// replicate them as always. Producers cannot write to the topic. So the log has only leader epochs
// of the source, until the topic stops following and its leader adds an epoch of its own.

// Mirrored is what the leader of a partition has read from the source of its topic.
type Mirrored struct {
	Records []byte // whole batches, validated by record.Check
	End     int64  // the log end offset when the request was sent
	// The source's offsets, as far as they are known.
	LogStart, LastStable, HighWatermark int64
}

// MirrorPosition is the state of a log that follows a source.
type MirrorPosition struct {
	Start, End    int64
	HighWatermark int64
	// LastEpoch is the leader epoch of the newest batch; -1 without one.
	LastEpoch int32
	// Compacted is set if the source can have offsets without records after its last record.
	Compacted bool
}

// MirrorPosition returns where the leader has to read on. It returns an error code if this replica
// does not lead the partition, or if the topic does not follow a source.
func (p *Partition) MirrorPosition() (MirrorPosition, protocol.Code) {
	if code := p.checkMirrorAppend(p.log.End()); code != protocol.None {
		return MirrorPosition{}, code
	}
	return MirrorPosition{
		Start:         p.log.Start(),
		End:           p.log.End(),
		HighWatermark: p.highWatermark,
		LastEpoch:     p.epochs.latest(),
		Compacted:     p.topic.CleanupCompact,
	}, protocol.None
}

// checkMirrorAppend returns why this replica may not append records of the source. end is the log
// end offset when they were requested.
func (p *Partition) checkMirrorAppend(end int64) protocol.Code {
	switch {
	case p.failure != protocol.None:
		return p.failure
	case !p.isLeader:
		return protocol.NotLeaderOrFollower
	case !p.topic.Follows:
		return protocol.PolicyViolation
	case end != p.log.End():
		return protocol.OffsetOutOfRange
	}
	return protocol.None
}

// AppendMirrored appends records of the source; set is the result of record.Check for them. A code
// other than None means that nothing was appended: OFFSET_OUT_OF_RANGE if the log has changed since
// the request, FENCED_LEADER_EPOCH if the source has reached the leader epochs of this cluster, and
// INVALID_TXN_STATE if the source has removed the marker of a transaction that is open here. An
// error is the log's.
func (p *Partition) AppendMirrored(
	nowMs int64, f *Mirrored, set record.Set, e *Effects,
) (protocol.Code, error) {
	if code := p.checkMirrorAppend(f.End); code != protocol.None {
		return code, nil
	}
	if set.LeaderEpoch >= protocol.FirstEpochWith(p.leaderEpoch) {
		return protocol.FencedLeaderEpoch, nil
	}
	if p.topic.CleanupCompact && p.missesMarker(&Fetched{
		Records: f.Records, Offset: f.End, LogStart: f.LogStart, LastStable: f.LastStable, HighWatermark: f.HighWatermark,
	}, set.Next) {
		return protocol.InvalidTxnState, nil
	}
	isWithin := set.Base < f.End // the source's log starts within its first batch
	if isWithin {
		if p.log.Start() != f.End || set.Next <= f.End {
			return protocol.CorruptMessage, nil
		}
		if err := p.restartLog(set.Base, e); err != nil {
			return protocol.None, err
		}
	}
	set.Base = p.log.End() // compaction leaves gaps before batches
	if err := p.appendBatches(f.Records, set, p.settings.SnapshotBytes, e); err != nil {
		return protocol.None, err
	}
	if isWithin {
		if err := p.log.SetStart(f.End); err != nil {
			return protocol.None, err
		}
		p.Retained(e)
	}
	p.wakeFollowers(set.Next, e)
	p.requestSync(e)
	p.advanceHighWatermark(nowMs, e)
	return protocol.None, nil
}

// SkipMirrored continues the log at offset, because the source has no records from the log end
// offset end to there. An empty log then starts at offset. Otherwise a batch without records fills
// the gap, so that the next record gets the same offset as in the source.
func (p *Partition) SkipMirrored(nowMs, end, offset int64, e *Effects) (protocol.Code, error) {
	if code := p.checkMirrorAppend(end); code != protocol.None {
		return code, nil
	}
	if offset <= end {
		return protocol.None, nil
	}
	if p.log.Start() == end {
		return protocol.None, p.restartLog(offset, e)
	}
	b := record.Builder{BaseOffset: offset - 1, LeaderEpoch: p.epochs.latest()}
	gap := b.Bytes()
	set, err := record.Check(gap)
	if err != nil {
		return protocol.None, err
	}
	return p.AppendMirrored(nowMs, &Mirrored{Records: gap, End: end}, set, e)
}

// restartLog makes an empty log start at offset. Followers notice it when they fetch.
func (p *Partition) restartLog(offset int64, e *Effects) error {
	e.Cut = true
	if err := p.log.Reset(offset); err != nil {
		return err
	}
	p.clear()
	p.hasChanged = true
	p.setHighWatermark(offset, e)
	p.wakeAll(e)
	return nil
}

// startEpoch notes that the leader's records begin at the end of the log. The leader of a topic
// that follows a source writes none.
func (p *Partition) startEpoch(e *Effects) {
	if p.topic.Follows {
		return
	}
	p.epochs.assign(p.leaderEpoch, p.log.End())
	if p.producers.oldest != nil && protocol.FirstEpochWith(p.leaderEpoch) > 0 {
		e.EndMirrored = true
	}
}

// EndMirroredTxns aborts the transactions of the source that had not ended when the topic stopped
// following it. No coordinator in this cluster knows them, so consumers with read_committed would
// wait for them for ever.
func (p *Partition) EndMirroredTxns(nowMs int64, e *Effects) error {
	own := protocol.FirstEpochWith(p.leaderEpoch)
	if own == 0 || !p.isLeader || p.topic.Follows || p.failure != protocol.None {
		return nil
	}
	for x := p.producers.oldest; x != nil && p.epochs.epochOf(x.txnFirst) < own; {
		next := x.newer // the marker removes x from the list
		marker := record.Marker(record.ControlAbort, x.id, x.epoch, max(x.coordinatorEpoch, 0), nowMs)
		set, err := record.Check(marker)
		if err != nil {
			return err
		}
		var r Appended
		if !p.write(&Append{Records: marker, Set: set}, &r, e) {
			return r.Err
		}
		x = next
	}
	p.requestSync(e)
	p.advanceHighWatermark(nowMs, e)
	return nil
}

// readEpoch returns the leader epoch that a consumer at the end of the log has read up to.
func (p *Partition) readEpoch() int32 {
	if p.topic.Follows {
		return p.epochs.latest()
	}
	return p.leaderEpoch
}
