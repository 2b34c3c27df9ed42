package partition

import (
	"slices"

	"weir/protocol"
)

// ReadPlan is the range that a Fetch may read, or the reason why it may not.
type ReadPlan struct {
	Code          protocol.Code
	From, Limit   int64 // read whole batches from From to Limit; nothing if From >= Limit
	Older         bool  // these batches are in the older part, not in the log
	HighWatermark int64 // this and the next two are from before the read; -1 after an error
	LastStable    int64
	LogStart      int64
	LocalStart    int64    // where the log begins
	Diverging     EpochEnd // nothing is read unless its Epoch is -1
	Preferred     int32    // replica to read from instead; -1 if the client reads here
	// The known leader and its epoch if Code is NOT_LEADER_OR_FOLLOWER or FENCED_LEADER_EPOCH,
	// otherwise -1 (KIP-951).
	LeaderID    int32
	LeaderEpoch int32
	InSync      bool // the reader is an in-sync follower
	// CompactedByAll is not set for consumers.
	CompactedByAll int64
}

// noPlan returns the plan of a Fetch that may not read anything.
func noPlan(code protocol.Code) ReadPlan {
	return ReadPlan{
		Code:          code,
		HighWatermark: -1,
		LastStable:    -1,
		LogStart:      -1,
		LocalStart:    -1,
		Diverging:     undefinedEnd,
		Preferred:     -1,
		LeaderID:      -1,
		LeaderEpoch:   -1,
	}
}

// PlanRead decides what a Fetch may read. For a follower's Fetch, it also updates the state of the
// follower.
func (p *Partition) PlanRead(nowMs int64, q *ReadRequest, r *ReadPlan, e *Effects) {
	*r = noPlan(protocol.None)
	if r.Code = p.planRead(nowMs, q, r, e); r.Code == protocol.None {
		return
	}
	*r = noPlan(r.Code)
	if r.Code == protocol.NotLeaderOrFollower || r.Code == protocol.FencedLeaderEpoch {
		r.LeaderID, r.LeaderEpoch = p.leaderID, p.leaderEpoch
	}
}

func (p *Partition) planRead(nowMs int64, q *ReadRequest, r *ReadPlan, effects *Effects) protocol.Code {
	if code := p.check(q.LeaderEpoch, q.OnlyLeader || q.ReplicaID >= 0); code != protocol.None {
		return code
	}
	var f *follower
	if q.ReplicaID >= 0 {
		if f = p.follower(q.ReplicaID); f == nil {
			if q.LeaderEpoch >= 0 {
				// A reassignment may have added the replica, and its broker got the metadata first.
				// UNKNOWN_LEADER_EPOCH makes it retry.
				return protocol.UnknownLeaderEpoch
			}
			return protocol.NotLeaderOrFollower
		}
	}
	local := p.log.Start()
	start := p.logStart(local)
	end := p.log.End()
	r.HighWatermark = p.highWatermark
	r.LastStable = p.LastStable()
	r.LogStart = start
	r.LocalStart = local
	if p.isLeader && f == nil && len(q.Near) > 0 {
		if r.Preferred = p.nearest(q); r.Preferred >= 0 {
			return protocol.None
		}
	}
	if q.LastFetchedEpoch >= 0 {
		d, exact := p.epochEnd(q.LastFetchedEpoch)
		if d.Epoch < 0 || d.End < 0 || q.Offset < start {
			return protocol.OffsetOutOfRange
		}
		if !exact && d.End <= q.Offset {
			// The reader may have diverged before that bound. It retries.
			return protocol.OffsetNotAvailable
		}
		if d.Epoch < q.LastFetchedEpoch && p.producers.hasHoleBefore(d.End) {
			// The reader's epoch may be in the hole. It would truncate the only copy of it.
			return protocol.CorruptMessage
		}
		if d.Epoch < q.LastFetchedEpoch || d.End < q.Offset {
			r.Diverging = d
			return protocol.None
		}
		if f != nil && q.Offset == d.End && d.End > start && p.producers.hasHoleBefore(d.End) &&
			!slices.Contains(p.isr.committed, f.id) {
			// A later epoch may begin in the hole. Only the ISR is known to have its committed records.
			return protocol.CorruptMessage
		}
	}
	if q.Offset < start || q.Offset > end {
		return protocol.OffsetOutOfRange
	}
	from := max(q.Offset, q.SkipTo)
	r.From = max(from, local) // there may be a gap after the older part
	r.Limit = p.limits().forIsolation(q.Isolation)
	if older := p.olderEnd(from, local); older >= 0 {
		if f != nil && p.own == nil {
			return protocol.OffsetMovedToTieredStorage
		}
		r.Older = true
		r.From = from
		r.Limit = min(r.Limit, older)
		if f != nil {
			r.Limit = older
		}
	}
	if f == nil && q.Isolation == ReadCommitted {
		return p.producers.limitCommitted(r)
	}
	if f != nil {
		if start < local && p.older.Start() < 0 {
			r.LogStart = -1 // not known yet
		}
		if !r.Older {
			r.Limit = end
		}
		r.InSync = slices.Contains(p.isr.committed, f.id)
		if !q.FromWait {
			if code := p.updateFollower(nowMs, f, q, end, effects); code != protocol.None {
				return code
			}
		}
	}
	if f != nil || q.Isolation == ReadToEnd {
		r.CompactedByAll = p.compactedByAll
		r.LastStable = p.producers.limitForFollower(r.LastStable)
	}
	return protocol.None
}

// nearest returns the replica that a consumer should read from instead of this leader, or -1. Like
// Kafka's RackAwareReplicaSelector, it selects a near in-sync replica that has the offset. Among
// several, it prefers the one with the most records, then the one that was caught up last.
func (m *members) nearest(q *ReadRequest) int32 {
	if slices.Contains(q.Near, m.self) {
		return -1
	}
	var best *follower
	for i := range m.followers {
		f := &m.followers[i]
		if !slices.Contains(q.Near, f.id) || !slices.Contains(m.isr.committed, f.id) ||
			f.end < q.Offset || f.start > q.Offset {
			continue
		}
		f.countIdleFetches()
		if best == nil || f.end > best.end || f.end == best.end && f.caughtUpMs > best.caughtUpMs {
			best = f
		}
	}
	if best == nil {
		return -1
	}
	return best.id
}

// Readable returns the offset up to which a Fetch at offset may read. ok is false if PlanRead would
// return an error. Followers read only from the leader. Consumers may read from any replica, unless
// onlyLeader is set. epoch is -1 if the client does not know it.
func (p *Partition) Readable(
	offset int64, i Isolation, epoch int32, onlyLeader bool,
) (limit int64, ok bool) {
	if p.check(epoch, onlyLeader) != protocol.None || offset < p.LogStart() || offset > p.log.End() {
		return 0, false
	}
	if !p.isLeader && i == ReadToEnd {
		return 0, false
	}
	return p.limits().forIsolation(i), true
}

// EpochEnd returns the largest epoch that is not above epoch and its end offset, for
// OffsetForLeaderEpoch.
func (p *Partition) EpochEnd(currentLeaderEpoch, epoch int32) (EpochEnd, protocol.Code) {
	if c := p.check(currentLeaderEpoch, true); c != protocol.None {
		return undefinedEnd, c
	}
	if p.topic.Follows && epoch > p.allEpochs().latest() {
		// The source may have epochs without records, and groups that have committed them.
		return EpochEnd{Epoch: epoch, End: p.log.End()}, protocol.None
	}
	end, _ := p.epochEnd(epoch)
	return end, protocol.None
}

// OffsetBound is the state of the partition that ListOffsets needs before it searches the log.
type OffsetBound struct {
	Code     protocol.Code
	Limit    int64 // offsets at or above Limit are not returned
	LogStart int64
	// LocalStart is where the log begins. The records before it are in the older part.
	LocalStart int64
	Unsure     bool // the older part does not know its start yet
	// Lagging is set while the high watermark of a new leader is below the start of its epoch. Then
	// ListOffsets returns OFFSET_NOT_AVAILABLE if it finds no offset below Limit.
	Lagging                              bool
	firstHere                            int64 // the first offset that is on this broker's disks
	leaderEpoch, oldestEpoch, localEpoch int32
}

// ListBound starts a ListOffsets request. With ReadToEnd, the request is from a replica, which may
// see all offsets.
func (p *Partition) ListBound(i Isolation, leaderEpoch int32, onlyLeader bool) OffsetBound {
	if c := p.check(leaderEpoch, onlyLeader); c != protocol.None {
		return OffsetBound{Code: c, Limit: -1, LogStart: -1, LocalStart: -1}
	}
	local := p.log.Start()
	start := p.logStart(local)
	epochs := p.allEpochs()
	firstHere := local
	if p.own != nil {
		firstHere = start
	}
	return OffsetBound{
		Limit:       p.limits().forIsolation(i),
		LogStart:    start,
		LocalStart:  local,
		firstHere:   firstHere,
		Unsure:      start < local && p.older.Start() < 0,
		Lagging:     i != ReadToEnd && p.epochStartOffset > p.highWatermark,
		leaderEpoch: p.readEpoch(),
		oldestEpoch: epochs.epochOf(start),
		localEpoch:  epochs.epochOf(firstHere),
	}
}

// Latest returns the latest offset (timestamp -1).
func (b OffsetBound) Latest() OffsetResult {
	if b.Lagging {
		return OffsetResult{
			Code:        protocol.OffsetNotAvailable,
			Offset:      -1,
			TimestampMs: -1,
			LeaderEpoch: -1,
		}
	}
	return OffsetResult{Offset: b.Limit, TimestampMs: -1, LeaderEpoch: b.leaderEpoch}
}

// Earliest returns the earliest offset (timestamp -2).
func (b OffsetBound) Earliest() OffsetResult {
	return OffsetResult{Offset: b.LogStart, TimestampMs: -1, LeaderEpoch: b.oldestEpoch}
}

// EarliestLocal returns the earliest offset on this broker's disks (timestamp -4).
func (b OffsetBound) EarliestLocal() OffsetResult {
	return OffsetResult{Offset: b.firstHere, TimestampMs: -1, LeaderEpoch: b.localEpoch}
}
