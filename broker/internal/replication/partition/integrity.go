package partition

import "slices"

// Integrity decides what a replica may claim and truncate while its log may lack committed records.
//
// The metadata counts a replica as complete if it is in the ISR or the ELR: it can then be elected
// without regard to the other replicas. A log is incomplete if it is loaded with damage, with an end
// that recovery has cut off, or with an end below its saved high watermark. The invariants:
//
//  1. An incomplete replica does not count as complete because of what the metadata said before the
//     load. A starting broker reports it, and is unfenced only after it has left the ISR and the ELR.
//  2. A replica stays incomplete, across restarts, until the metadata no longer counts it or has
//     elected it. A truncation or a checkpoint removes the other evidence, so the log is marked first.
//  3. A replica that can be elected as complete truncates no damage, because it would then assign
//     committed offsets to other records. It waits for the repair, or until it no longer counts.
//  4. While a repair is possible, no replica truncates damage in the compacted part of its log.
//  5. After a start, any other follower truncates a damaged end when it first has a leader, and fetches it
//     again. That end may never have been replicated, and then no repair can restore it.
//  6. The length that a replica reports for an election ends at its last intact batch, and has no
//     leader epoch that the partition has not reached.
//  7. A load or a truncation that rebuilds the state across damage forgets producers. While a repair is
//     expected, the replica accepts no new batches of idempotent producers, which could be duplicates.
//  8. A replica that is loaded again without a restart may have joined the ISR before its metadata shows
//     it. So it keeps its damaged end, and fetches with the leader epoch that it had there. If the leader
//     then finds a divergence, it has not counted that end.
//
// The zero value is a replica that has not been loaded. The argument damage is always the known damage
// of the log, in order.
type Integrity struct {
	p              *Partition
	incomplete     bool
	mayEndInDamage bool // the first load has found damage, and there was no leader since

	wasLoaded bool  // since the start of the broker
	lastEpoch int32 // of the log, when it was unloaded
}

// Standing is a replica's place in the metadata, and the state of its broker. The slices are shared.
type Standing struct {
	Leader             int32 // -1 for none
	Replicas, ISR, ELR []int32
	// HasServed means that the broker has been unfenced since its start. It then reports no more
	// incomplete replicas, even if it is fenced again.
	HasServed bool
	CanRepair bool // the other brokers can be asked for damaged batches
}

func (s *Standing) countsAsComplete(broker int32) bool {
	return slices.Contains(s.ISR, broker) || slices.Contains(s.ELR, broker)
}

// Evidence is what a log shows about lost records when it is loaded.
type Evidence struct {
	// IsMarked means that recovery has cut off the end of the log, or that an earlier load has marked it.
	IsMarked      bool
	HighWatermark int64 // of the last checkpoint, or -1
	Damage        []Range
}

// Load begins the integrity of a partition that was just loaded. If mustMark is set, the caller durably
// marks the log before it takes any other step.
func (g *Integrity) Load(p *Partition, found Evidence, s Standing) (mustMark bool) {
	isDamaged := len(found.Damage) > 0
	g.p = p
	g.incomplete = found.IsMarked || isDamaged || p.log.End() < found.HighWatermark
	g.mayEndInDamage = isDamaged && !g.wasLoaded
	g.Rebuilt(s, found.Damage)
	if g.wasLoaded && inHole(p.producers.holes, p.log.End()-1) {
		p.forgotten = EpochEnd{g.lastEpoch, p.log.End()}
	}
	return g.incomplete && !found.IsMarked && len(s.Replicas) > 1
}

// Unload must be called when the partition is discarded. Only Load may follow.
func (g *Integrity) Unload() {
	if g.p != nil {
		*g = Integrity{wasLoaded: true, lastEpoch: g.p.lastFetchedEpoch()}
	}
}

// lastFetchedEpoch returns the leader epoch at the end of the log, or -1.
func (p *Partition) lastFetchedEpoch() int32 {
	if p.forgotten.End > 0 && p.forgotten.End == p.log.End() {
		return max(p.latestEpoch(), p.forgotten.Epoch)
	}
	return p.latestEpoch()
}

// Rebuilt must follow each truncation. The caller ends the wait of invariant 7 with EndRepairs, or with
// AwaitRepair if the repair takes too long.
func (g *Integrity) Rebuilt(s Standing, damage []Range) {
	g.p.forgotten = EpochEnd{}
	g.p.AwaitRepair(len(damage) > 0 && len(s.Replicas) > 1 && s.CanRepair)
}

// IsIncomplete reports whether the log may lack committed records while the metadata may count on it.
func (g *Integrity) IsIncomplete() bool { return g.incomplete }

// Settle must follow each BecomeLeader and BecomeFollower, with metadata that is at least as new as the
// broker's registration. It may truncate a damaged end. If mayUnmark is set, the caller removes the
// log's mark, and saves the high watermark no later than that. After an error, which is the log's, the
// partition must not be used.
func (g *Integrity) Settle(s Standing, damage []Range, e *Effects) (mayUnmark bool, err error) {
	p := g.p
	if g.mayEndInDamage && s.Leader >= 0 {
		g.mayEndInDamage = false
		// The leader relies on the log end of a replica in the ISR. An eligible one is about to be reported,
		// unless it was loaded in service.
		mustKeepEnd := slices.Contains(s.ISR, p.self) || slices.Contains(s.ELR, p.self) && s.HasServed
		intact := p.IntactEnd(damage).End
		isCompacted := intact < p.Clean() && s.CanRepair // see CutsCompacted
		if !mustKeepEnd && !isCompacted {
			if err := p.TruncateTo(intact, e); err != nil {
				return false, err
			}
		}
	}
	if g.incomplete && (s.Leader == p.self || !s.countsAsComplete(p.self)) {
		g.incomplete = false
		return true, nil
	}
	return false, nil
}

// MustPostpone reports whether a follower must wait for a repair before it calls Diverged with d. Its
// broker then reports it as blocked, so that the controller can end its eligibility.
func (g *Integrity) MustPostpone(d EpochEnd, s Standing, damage []Range) bool {
	return s.countsAsComplete(g.p.self) && g.p.CutsDamage(d, damage) ||
		s.CanRepair && g.p.CutsCompacted(d, damage)
}

// Length is what a replica reports for the election of the longest log.
type Length struct {
	LeaderEpoch int32        // of the partition
	Intact      EpochEnd     // see IntactEnd
	Damaged     int64        // the number of unreadable offsets
	Uncommitted []EpochStart // the leader epochs that start at or above the high watermark, in order
}

// Length returns the length of the log. ok is false if the partition has a leader, because the log can
// then change. epochBefore returns the leader epoch before an offset, or -1. It is called for a tiered
// topic whose local log has no intact batch.
func (g *Integrity) Length(damage []Range, epochBefore func(offset int64) int32) (l Length, ok bool) {
	p := g.p
	if p.leaderID >= 0 {
		return l, false
	}
	l = Length{LeaderEpoch: p.leaderEpoch, Intact: p.IntactEnd(damage)}
	if l.Intact.Epoch < 0 && p.topic.Tiered { // by its offset alone, an abandoned remote log could win
		l.Intact.Epoch = min(epochBefore(l.Intact.End), p.leaderEpoch)
	}
	for _, d := range damage {
		l.Damaged += d.To - d.From
	}
	for _, start := range p.Epochs() {
		if start.Epoch > p.leaderEpoch { // no leader has had it, so it is damage
			l.Intact.Epoch = min(l.Intact.Epoch, p.EpochOf(start.Start-1))
			break
		}
		// If the last leader lacks a committed epoch, its log is an old copy and this one has not diverged.
		if start.Start >= p.highWatermark {
			l.Uncommitted = append(l.Uncommitted, start)
		}
	}
	return l, true
}

// IntactEnd returns the offset after the last intact batch and its leader epoch, or -1 without such
// a batch. damage is the known damage of the log, in order.
func (p *Partition) IntactEnd(damage []Range) EpochEnd {
	end := p.log.End()
	for _, d := range slices.Backward(damage) {
		if d.To >= end {
			end = min(end, d.From)
		}
	}
	return EpochEnd{Epoch: p.epochs.epochOf(end - 1), End: end}
}

// CutsDamage reports whether Diverged would cut at or within damage, and so remove the lost offsets
// before that point too. A replica that is in sync or eligible must wait for their repair: it may
// become the leader, and must then have all committed offsets. damage is the known damage of the log.
//
// That includes a cut at the start of a hole that ends the log. The replica has then fetched with the
// epoch before the hole, so it seems to diverge if the leader's next epoch merely begins there.
func (p *Partition) CutsDamage(d EpochEnd, damage []Range) bool {
	to := p.divergesAt(d)
	if inHole(p.producers.holes, to) && to == p.IntactEnd(damage).End {
		return true
	}
	return to < p.log.End() && slices.ContainsFunc(damage, func(r Range) bool { return r.From < to && to <= r.To })
}

// CutsCompacted reports whether Diverged would cut at or within damage that begins below Clean.
// Any replica must wait for its repair: the shorter log would lack tombstones that the others may have
// removed, and would be discarded with records of which it may have the last intact copy.
func (p *Partition) CutsCompacted(d EpochEnd, damage []Range) bool {
	to := p.divergesAt(d)
	return to < p.log.End() && slices.ContainsFunc(damage, func(r Range) bool {
		return r.From <= to && to <= r.To && r.From < p.Clean()
	})
}
