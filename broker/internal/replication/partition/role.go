package partition

import (
	"slices"

	"weir/protocol"
)

// Metadata is the controller's state of a partition. The slices are shared and must not be changed.
type Metadata struct {
	Leader         int32
	LeaderEpoch    int32
	PartitionEpoch int32
	Replicas, ISR  []int32
	// Replacing means that one of Replicas is the successor of another, and has never been in sync.
	Replacing bool
	// IsAdded means that a reassignment in progress adds this replica.
	IsAdded bool
}

// role says whether this replica leads the partition or follows its leader, and in which epoch.
type role struct {
	leaderID         int32 // -1 without a known leader
	leaderEpoch      int32 // -1 before the first metadata
	partitionEpoch   int32
	isLeader         bool
	followsInSync    bool  // the last metadata that made it a follower had it in the ISR
	epochStartOffset int64 // the leader's log end at the start of its epoch; -1 on a follower

	failure protocol.Code // if not None, every request fails with this error
}

// Leader returns the known leader, or -1, and its epoch.
func (r *role) Leader() (id, epoch int32) { return r.leaderID, r.leaderEpoch }

// BecomeLeader makes this replica the leader in m.LeaderEpoch, or updates the metadata of the
// current leader. It ignores older metadata. The caller must have stopped fetching from the
// previous leader.
func (p *Partition) BecomeLeader(nowMs int64, m *Metadata, e *Effects) {
	if m.PartitionEpoch < p.partitionEpoch || p.failure != protocol.None {
		return
	}
	newEpoch := m.LeaderEpoch > p.leaderEpoch
	// Another broker may have led in an epoch that this one has missed. The followers may then have
	// truncated records that they had fetched from this broker.
	newLeader := !p.isLeader || m.LeaderEpoch > p.leaderEpoch+1
	// If neither epoch is newer, a response of the controller has already set this state. A
	// proposal since then stays pending, because the controller may have committed it.
	if newEpoch || newLeader || m.PartitionEpoch > p.partitionEpoch {
		for _, id := range p.isr.committed {
			if !slices.Contains(m.ISR, id) && p.isr.change != shrinking {
				p.noteRejected(nowMs, id)
				// Its broker may return with a full disk, and must not hold up the high watermark.
				if f := p.follower(id); f != nil {
					f.caughtUpMs, f.fetchMs, f.idle = 0, 0, nil
				}
			}
		}
		p.isr.commit(m.ISR)
	}
	p.assign(m.Replicas)
	p.replacing = m.Replacing
	if newEpoch || newLeader {
		end := p.log.End()
		p.epochStartOffset = end
		for i := range p.followers {
			p.followers[i].leaderChanged(nowMs, end, newLeader,
				slices.Contains(m.ISR, p.followers[i].id))
		}
	}
	p.isLeader = true
	p.leaderID = p.self
	p.leaderEpoch, p.partitionEpoch = m.LeaderEpoch, m.PartitionEpoch
	if newEpoch || newLeader {
		p.startEpoch(e)
	}
	p.requestSync(e)
	p.advanceHighWatermark(nowMs, e)
	p.advanceCompactedByAll()
	if newEpoch || newLeader {
		p.wakeAll(e)
	}
}

// BecomeFollower makes this replica a follower of m.Leader, which may be -1. It returns true if the
// leader epoch is new; then fetching must start again, even from the same leader. It ignores older
// metadata.
func (p *Partition) BecomeFollower(m *Metadata, e *Effects) (newEpoch bool) {
	if m.PartitionEpoch < p.partitionEpoch || p.failure != protocol.None {
		return false
	}
	newEpoch = m.LeaderEpoch > p.leaderEpoch
	changed := newEpoch || p.isLeader || p.leaderID != m.Leader
	p.isLeader = false
	p.followsInSync = slices.Contains(m.ISR, p.self)
	p.noteAdded(m)
	p.leaderID = m.Leader
	p.epochStartOffset = -1
	p.leaderEpoch, p.partitionEpoch = m.LeaderEpoch, m.PartitionEpoch
	p.followers = nil
	p.isr = isrState{}
	if changed {
		p.refetched = Range{}
		p.failAll(protocol.NotLeaderOrFollower, e)
		p.wakeAll(e)
	}
	return newEpoch
}

// check validates the leader epoch of a Fetch, ListOffsets or OffsetForLeaderEpoch request. epoch
// is -1 if the client does not know it.
func (r *role) check(epoch int32, onlyLeader bool) protocol.Code {
	switch {
	case r.failure != protocol.None:
		return r.failure
	case epoch != -1 && epoch < r.leaderEpoch:
		return protocol.FencedLeaderEpoch
	case epoch > r.leaderEpoch:
		return protocol.UnknownLeaderEpoch
	case onlyLeader && !r.isLeader:
		return protocol.NotLeaderOrFollower
	}
	return protocol.None
}
