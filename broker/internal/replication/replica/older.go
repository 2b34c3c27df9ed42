package replica

import (
	"math"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
)

// olderPart returns the older part of a partition, or nil.
func (m *Manager) olderPart(topic string, id partition.ID) remotelog.Part {
	if m.cfg.Older == nil {
		return nil
	}
	return m.cfg.Older(topic, id)
}

// continueOlder lets an empty log continue the older part. A follower begins where the log of its
// leader begins, unless it has older records of its own.
func continueOlder(log Log, part remotelog.Part, leads bool) error {
	end := part.End()
	_, isOwn := part.(partition.OwnOlder)
	begins := leads || isOwn && part.Start() < end
	if !begins || log.Start() != log.End() || log.End() > end {
		return nil
	}
	if log.End() < end {
		if err := log.BeginAt(end); err != nil {
			return err
		}
	}
	return continueProducers(log, part, end)
}

// continueProducers gives an empty log the producers at the end of the older part.
func continueProducers(log Log, part remotelog.Part, end int64) error {
	p, ok := part.(remotelog.Continued)
	if !ok {
		return nil
	}
	// A start that was interrupted may have saved them.
	if at, _, ok, err := log.Snapshot(end); err != nil || ok && at == end {
		return err
	}
	state, err := p.EndState()
	if err != nil || state == nil {
		return err
	}
	return log.SaveSnapshot(end, state)
}

// The keys of the hints that say which records lie in tiered storage. The store can have fewer of
// them after a restart, and the broker must notice that.
const (
	olderStartHint  = "older-start"
	olderEndHint    = "older-end" // -1 if the topic does not use tiered storage
	olderNewestHint = "older-newest"
)

// expectOlder tells the older part of a log that is being loaded what the hints say.
func expectOlder(log Log, part remotelog.Part, topic *topic) {
	tier, ok := part.(remotelog.Tiered)
	if !ok || !topic.cfg.Tiered {
		return
	}
	start, _ := log.Hint(olderStartHint)
	end, ok := log.Hint(olderEndHint)
	newest, _ := log.Hint(olderNewestHint)
	// If the log begins after the end, the records before it were deleted. Otherwise, local
	// retention would have kept them.
	if ok && start < end && log.Start() <= end {
		tier.Expect(start, end, newest)
	}
}

// noteOlder sets the hints. Before the records of a log lie only in tiered storage, noteOlder must
// have been called: the log saves its hints together with its new start.
func noteOlder(log Log, part remotelog.Part, topic *topic) {
	tier, ok := part.(remotelog.Tiered)
	if !ok {
		return
	}
	if !topic.cfg.Tiered {
		if end, ok := log.Hint(olderEndHint); ok && end >= 0 {
			log.SetHint(olderEndHint, -1)
		}
		return
	}
	if start := tier.Start(); start >= 0 {
		log.SetHint(olderStartHint, start)
		log.SetHint(olderEndHint, tier.End())
		log.SetHint(olderNewestHint, tier.NewestMs())
	}
}

// forgetExpired is called when retention has deleted records below start that were not uploaded.
// Then all older records have expired, too.
func forgetExpired(tier remotelog.Tiered, start int64) error {
	first := tier.Start()
	if first < 0 {
		return nil // the next list tells
	}
	tier.Expect(start, start, math.MaxInt64)
	if first == tier.End() {
		return nil
	}
	return tier.DeleteTo(start)
}

// expectOlderOfLeader tells the older part of a follower where that of its leader starts: the log
// of the follower continues the same records. If the leader has deleted some of them, so does the
// follower. Otherwise clients would see them again when the follower leads. The caller holds r.mu.
func (r *replica) expectOlderOfLeader(leaderStart int64) error {
	if own, ok := r.older.(partition.OwnOlder); ok && own.Start() < min(leaderStart, own.End()) {
		return own.DeleteTo(leaderStart)
	}
	tier, ok := r.older.(remotelog.Tiered)
	if !ok || !r.topic.cfg.Tiered || leaderStart < 0 {
		return nil
	}
	start := r.log.Start()
	tier.Expect(min(leaderStart, start), start, math.MaxInt64)
	// A leader that starts where its log starts may only have lost sight of its objects.
	if first := tier.Start(); first >= 0 && first < leaderStart && leaderStart < start {
		return tier.DeleteTo(leaderStart)
	}
	return nil
}

// hasOlder reports whether records of the partition lie only in an older part. The caller holds
// r.mu.
func (r *replica) hasOlder() bool {
	if r.older == nil {
		return false
	}
	end := r.older.End()
	if _, isTiered := r.older.(remotelog.Tiered); !isTiered {
		end = min(end, r.log.Start())
	}
	return r.older.Start() < end
}

// forgetMerged deletes the records of the older part that are in the log, too. Otherwise clients
// would see them again when retention has deleted them from the log. It returns false if retention
// must wait. The caller holds r.mu.
func (r *replica) forgetMerged() bool {
	if _, isTiered := r.older.(remotelog.Tiered); r.older == nil || isTiered {
		return true
	}
	end := r.older.End()
	if r.log.Start() >= end || r.older.Start() >= end {
		return true
	}
	// A partition that is not loaded can have got an empty log from a reset. Then the older part is
	// needed again.
	if r.p == nil {
		return false
	}
	if err := r.older.DeleteTo(end); err != nil {
		r.logError("retention failed", err)
		return false
	}
	return true
}
