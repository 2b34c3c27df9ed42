package partition

import (
	"weir/protocol"
	"weir/protocol/record"
)

// Fetched is what a follower received from its leader for one partition.
type Fetched struct {
	Records        []byte // whole batches, validated by record.Check; may be empty
	Offset         int64  // the requested offset
	LeaderEpoch    int32  // the leader epoch in the request
	HighWatermark  int64  // the leader's
	LastStable     int64  // the leader's
	LogStart       int64  // the leader's
	CompactedByAll int64  // the leader's
	// DefersStart leaves it to the caller to move the start of the log: see Effects.MoveStart.
	DefersStart bool
}

// AppendAsFollower appends fetched records; set is the result of record.Check for them. A code
// other than None means that the response belongs to another epoch or offset, and the follower must
// fetch again. An error is the log's. If f shows that tombstones or markers were missed, the log is
// truncated instead. A repair needs the follower's high watermark as proof that records are committed.
//
// Differs from Kafka: a follower's high watermark does not fall to that of a new leader.
func (p *Partition) AppendAsFollower(f *Fetched, set record.Set, e *Effects) (protocol.Code, error) {
	switch {
	case p.failure != protocol.None:
		return p.failure, nil
	case p.isLeader:
		return protocol.NotLeaderOrFollower, nil
	case f.LeaderEpoch != p.leaderEpoch:
		return protocol.FencedLeaderEpoch, nil
	case f.Offset != p.log.End():
		return protocol.OffsetOutOfRange, nil
	}
	if p.wasLeftOut(f) {
		return protocol.None, p.TruncateTo(p.log.Start(), e)
	}
	p.learnCompactedByAll(f.CompactedByAll)
	if len(f.Records) > 0 {
		if p.missesMarker(f, set.Next) {
			return protocol.None, p.refetchOpenTxns(f.HighWatermark, e)
		}
		// Freeing space must not depend on the append, which fails on a full disk.
		if err := p.adoptBounds(f, e); err != nil {
			return protocol.None, err
		}
		if code, err := p.appendFetched(f, set, e); code != protocol.None || err != nil {
			return code, err
		}
	}
	p.noteCopied(f)
	return protocol.None, p.adoptBounds(f, e)
}

// adoptBounds adopts the leader's log start, and its high watermark, which limits retention.
func (p *Partition) adoptBounds(f *Fetched, e *Effects) error {
	switch {
	case f.LogStart <= p.log.Start() || f.LogStart > p.log.End():
	case f.DefersStart:
		e.MoveStart = true
	default:
		if err := p.log.SetStart(f.LogStart); err != nil {
			return err
		}
		p.Retained(e)
	}
	p.setHighWatermark(min(max(f.HighWatermark, p.highWatermark, p.log.Start()), p.log.End()), e)
	return nil
}

func (p *Partition) appendFetched(f *Fetched, set record.Set, e *Effects) (protocol.Code, error) {
	start := p.log.Start()
	end := p.log.End()
	if set.Base < end {
		if start != end || set.Next <= end {
			return protocol.OffsetOutOfRange, nil
		}
		// DeleteRecords on the leader ended within a batch, and this log is still empty. Start it
		// with that whole batch. The log start offset then follows the leader's.
		if err := p.TruncateFullyAt(set.Base, e); err != nil {
			return protocol.None, err
		}
	}
	set.Base = p.log.End() // compaction leaves gaps before batches
	// The high watermark does not pass a follower in the ISR. A source's records can have any age.
	if f.Offset >= f.HighWatermark && !p.topic.Follows {
		return protocol.None, p.appendLive(f.Records, set, p.settings.SnapshotBytes, e)
	}
	return protocol.None, p.appendBatches(f.Records, set, p.settings.SnapshotBytes, e)
}

// FetchFrom returns the offset of a follower's next Fetch and the epoch of its newest batch, or -1.
// The leader counts everything below the offset as replicated. So if e asks for a sync or a
// checkpoint, the Fetch must wait for it, even if the leader has changed.
func (p *Partition) FetchFrom(e *Effects) (offset int64, lastFetchedEpoch int32) {
	p.requestSync(e)
	e.SaveCopy = p.added.isUnsaved
	return p.log.End(), p.lastFetchedEpoch()
}
