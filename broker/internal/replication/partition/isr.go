package partition

import (
	"slices"

	"weir/protocol"
)

const (
	unknownOffset = -1
	// No broker epoch is known yet. -1 means that the follower does not send one.
	epochUnknown = -2
)

// follower is the leader's view of another replica.
type follower struct {
	id          int32
	start, end  int64 // log start and end offset; -1 if unknown
	leaderEnd   int64 // the leader's log end at the last fetch
	fetchMs     int64 // time of the last fetch
	caughtUpMs  int64 // when the follower last had all records
	brokerEpoch int64
	compacted   int64 // the follower has compacted its log up to here

	// idle is set while the follower's fetch session may skip the partition. fetchMs and caughtUpMs
	// then lack those fetches: see countIdleFetches.
	idle Subscriber

	// rejected is set if the controller has kept the follower out of the ISR at rejectedMs although
	// its broker is in service, which means that the replica is sick.
	rejected   bool
	rejectedMs int64
}

// rejectedPauseMs is how long a leader does not propose a rejected follower again. It would
// otherwise do so at each of its fetches.
const rejectedPauseMs = 1000

func (f *follower) rejectedWithin(nowMs, ms int64) bool {
	return f.rejected && nowMs >= f.rejectedMs && nowMs-f.rejectedMs < ms
}

// noteRejected records that the controller has left a follower out of the ISR.
func (m *members) noteRejected(nowMs int64, id int32) {
	if f := m.follower(id); f != nil && m.eligible(f) {
		f.rejected, f.rejectedMs = true, nowMs
	}
}

// leaderChanged prepares the state for a new leader epoch.
func (f *follower) leaderChanged(nowMs, leaderEnd int64, newLeader, inSync bool) {
	at := int64(0)
	if inSync {
		at = nowMs
	}
	f.caughtUpMs, f.idle = at, nil
	if newLeader {
		*f = follower{
			id:          f.id,
			start:       unknownOffset,
			end:         unknownOffset,
			caughtUpMs:  at,
			brokerEpoch: epochUnknown,
		}
		return
	}
	f.leaderEnd = leaderEnd
	f.fetchMs = at
}

func (f *follower) caughtUp(leaderEnd, nowMs, lagMs int64) bool {
	if f.end == leaderEnd {
		return true
	}
	f.countIdleFetches()
	return nowMs-f.caughtUpMs <= lagMs
}

// members are the replicas, as the leader sees them.
type members struct {
	self      int32
	brokers   Brokers
	isr       isrState
	followers []follower // the other replicas; nil on a follower
	replacing bool       // see Metadata.Replacing
}

// assign removes followers that are no longer replicas, and adds new replicas with unknown offsets.
func (m *members) assign(replicas []int32) {
	kept := m.followers[:0]
	for _, f := range m.followers {
		if slices.Contains(replicas, f.id) {
			kept = append(kept, f)
		}
	}
	m.followers = kept
	for _, id := range replicas {
		if id != m.self && m.follower(id) == nil {
			m.followers = append(m.followers, follower{
				id:          id,
				end:         unknownOffset,
				start:       unknownOffset,
				brokerEpoch: epochUnknown,
			})
		}
	}
}

func (m *members) follower(id int32) *follower {
	for i := range m.followers {
		if m.followers[i].id == id {
			return &m.followers[i]
		}
	}
	return nil
}

func (m *members) broker(id int32) (epoch int64, alive, eligible bool) {
	if m.brokers == nil {
		return -1, true, true
	}
	return m.brokers.Broker(id)
}

// eligible reports whether the follower may join the ISR. It must be alive, and have fetched since
// its last registration.
func (m *members) eligible(f *follower) bool {
	epoch, _, ok := m.broker(f.id)
	return ok && f.brokerEpoch != epochUnknown && (f.brokerEpoch == -1 || f.brokerEpoch == epoch)
}

// replicatedUpTo returns the offset up to which all relevant replicas have the log. own is the
// offset that counts for this replica.
func (m *members) replicatedUpTo(own, end, nowMs, lagMs int64) int64 {
	for i := range m.followers {
		f := &m.followers[i]
		// A caught-up replica that may join the ISR counts too. Otherwise it might never catch up
		// with a busy leader. A sick one must not hold up the producers that it has stepped back for.
		if f.end < own && (m.isr.mayContain(f.id) ||
			f.caughtUp(end, nowMs, lagMs) && m.eligible(f) && !f.rejectedWithin(nowMs, lagMs)) {
			own = f.end
		}
	}
	return own
}

// lowestLogStart returns the lowest log start offset of the live followers and own.
func (m *members) lowestLogStart(own int64) int64 {
	for i := range m.followers {
		if f := &m.followers[i]; f.start < own {
			if _, alive, _ := m.broker(f.id); alive {
				own = f.start
			}
		}
	}
	return own
}

// addBrokerEpochs returns the replicas with the broker epochs of their last fetches.
func (m *members) addBrokerEpochs(ids []int32) []Member {
	out := make([]Member, len(ids))
	for i, id := range ids {
		out[i] = Member{ID: id, Epoch: -1}
		if id == m.self {
			out[i].Epoch, _, _ = m.broker(id)
		} else if f := m.follower(id); f != nil && f.brokerEpoch != epochUnknown {
			out[i].Epoch = f.brokerEpoch
		}
	}
	return out
}

// isrChange is the kind of the change that was proposed to the controller.
type isrChange int8

const (
	noChange isrChange = iota
	expanding
	shrinking
)

// isrState is the ISR that the controller has committed, and the pending change. While the response
// is pending, either outcome is possible, so the high watermark must satisfy both. It waits for a
// joining replica, which may already be committed, and for leaving replicas, which may still be
// members (KIP-497).
type isrState struct {
	committed []int32 // committed
	change    isrChange
	joining   int32
	proposal  *Proposal
}

func (s *isrState) commit(isr []int32) { *s = isrState{committed: isr} }

func (s *isrState) mayContain(id int32) bool {
	return slices.Contains(s.committed, id) || (s.change == expanding && s.joining == id)
}

func (s *isrState) maxSize() int {
	if s.change == expanding {
		return len(s.committed) + 1
	}
	return len(s.committed)
}

// updateFollower processes a follower's fetch. The offset of the fetch confirms that the follower
// has all records below. leaderEnd is the leader's log end offset at the time of the read.
func (p *Partition) updateFollower(
	nowMs int64, f *follower, q *ReadRequest, leaderEnd int64, e *Effects,
) protocol.Code {
	if epoch, _, _ := p.broker(f.id); q.ReplicaEpoch != -1 && epoch > q.ReplicaEpoch {
		return protocol.NotLeaderOrFollower // the fetch is from before that broker's restart
	}
	if !f.isAt(q) {
		f.endIdle(e)
	}
	switch {
	case q.Offset >= leaderEnd:
		f.caughtUpMs = max(f.caughtUpMs, nowMs)
	case q.Offset >= f.leaderEnd:
		f.caughtUpMs = max(f.caughtUpMs, f.fetchMs)
	}
	moved := f.end != q.Offset
	f.start = q.ReplicaLogStart
	f.end = q.Offset
	f.brokerEpoch = q.ReplicaEpoch
	f.leaderEnd = max(leaderEnd, f.leaderEnd)
	f.fetchMs = nowMs
	if f.compacted != q.ReplicaCompacted {
		f.compacted = q.ReplicaCompacted
		p.advanceCompactedByAll()
	}
	p.proposeLargerISR(nowMs, f, e)
	if moved {
		p.advanceHighWatermark(nowMs, e)
	}
	p.completeDeletes(p.lowestLogStart(p.LogStart()), e)
	return protocol.None
}

func (p *Partition) proposeLargerISR(nowMs int64, f *follower, e *Effects) {
	if p.isr.change != noChange || slices.Contains(p.isr.committed, f.id) ||
		f.end < p.highWatermark || f.end < p.epochStartOffset || !p.eligible(f) ||
		f.rejectedWithin(nowMs, rejectedPauseMs) {
		return
	}
	p.isr.change = expanding
	p.isr.joining = f.id
	p.proposeISR(append(append(make([]int32, 0, len(p.isr.committed)+1), p.isr.committed...), f.id), e)
}

func (p *Partition) proposeSmallerISR(nowMs int64, e *Effects) {
	if !p.isLeader || p.isr.change != noChange {
		return
	}
	end := p.log.End()
	kept := make([]int32, 0, len(p.isr.committed))
	for _, id := range p.isr.committed {
		if f := p.follower(id); id == p.self ||
			(f != nil && f.caughtUp(end, nowMs, p.settings.ReplicaLagMs)) {
			kept = append(kept, id)
		}
	}
	if len(kept) < len(p.isr.committed) {
		p.isr.change = shrinking
		p.proposeISR(kept, e)
	}
}

func (p *Partition) proposeISR(isr []int32, e *Effects) {
	p.isr.proposal = &Proposal{
		ID:             p.id,
		LeaderEpoch:    p.leaderEpoch,
		PartitionEpoch: p.partitionEpoch,
		ISR:            p.addBrokerEpochs(isr),
	}
	e.Alter = p.isr.proposal
}

// AlterAnswered processes the controller's response to the proposal q. It ignores a response that
// does not belong to the pending proposal.
func (p *Partition) AlterAnswered(nowMs int64, q *Proposal, a *Answer, e *Effects) {
	if !p.isLeader || p.isr.change == noChange || p.isr.proposal != q {
		return
	}
	switch a.Code {
	case protocol.None:
		if a.LeaderEpoch != p.leaderEpoch || a.PartitionEpoch < p.partitionEpoch {
			return // newer metadata will arrive
		}
		p.isr.commit(a.ISR)
		p.partitionEpoch = a.PartitionEpoch
		p.advanceHighWatermark(nowMs, e)
	case protocol.IneligibleReplica, protocol.OperationNotAttempted:
		if a.Code == protocol.IneligibleReplica && p.isr.change == expanding {
			p.noteRejected(nowMs, p.isr.joining)
		}
		p.isr.commit(p.isr.committed)
		p.advanceHighWatermark(nowMs, e)
	case protocol.UnknownTopicOrPartition, protocol.UnknownTopicID, protocol.FencedLeaderEpoch,
		protocol.InvalidUpdateVersion,
		protocol.InvalidRequest, protocol.NewLeaderElected:
		// These errors are permanent, but an earlier attempt may have succeeded. The next metadata
		// decides.
	default:
		e.Alter = q
	}
}
