package sim

import (
	"slices"

	"weir/broker/internal/replication/partition"
	"weir/controller"
)

// damageLogs damages the end of some logs of a broker that has just stopped. Another replica always
// has the acknowledged records, so none may be lost.
func (b *broker) damageLogs() {
	for _, id := range b.w.partitions {
		r := b.replicas[id]
		if r == nil || !b.w.Corruption || b.w.noFaults || !b.w.chance(400) || !b.w.hasSpare(id, b.id) {
			continue
		}
		// Nothing repairs damage that no other replica has intact, so it begins in committed
		// records.
		hw := min(r.partition.HighWatermark(), r.log.End())
		if hw == 0 {
			continue
		}
		from := b.w.randomBetween(max(hw-20, 0), hw-1)
		if b.w.chance(200) {
			from = 0
		}
		b.w.note("broker %d loses %s from offset %d on", b.id, b.w.partitionName(id), from)
		b.w.checker.lostEnds[replicaID{id, b.id}] = b.w.quorum.committed.Offset
		if b.w.chance(500) {
			r.log.Corrupt(from, r.log.End())
			continue
		}
		b.wasCompacted[id] = max(b.wasCompacted[id], r.log.Compacted())
		if err := r.log.TruncateTo(from); err != nil {
			b.w.fail("truncate: %w", err)
		}
		// Recovery marks a log whose torn end it cuts off. Only the checkpoint shows that files are missing.
		if r.log.End() >= b.checkpoints[id] || b.w.chance(500) {
			b.marked[id] = true
		}
	}
}

// hasSpare reports whether a partition has a complete and healthy replica on another broker, which
// no reassignment is about to remove.
func (w *World) hasSpare(id partition.ID, broker int32) bool {
	for _, img := range []*controller.Image{w.quorum.committed, w.quorum.decided} {
		p := img.Partition(id.Topic, id.Partition)
		isSpare := func(r int32) bool { return r != broker && p.CountsAsComplete(r) && !w.broker(r).unclean }
		if len(p.Adding)+len(p.Removing) > 0 || !slices.ContainsFunc(p.Replicas, isSpare) {
			return false
		}
	}
	return !w.isDamaged(id)
}

// isDamaged reports whether the metadata may count on a damaged replica of a partition.
func (w *World) isDamaged(id partition.ID) bool { return w.hasRot(id) || w.isShortened(id) }

// isShortened reports whether the disk of a broker shows that its log of a partition has lost its end.
func (w *World) isShortened(id partition.ID) bool {
	return slices.ContainsFunc(w.brokers, func(b *broker) bool {
		return b.marked[id] || b.logs[id] != nil && b.logs[id].End() < b.checkpoints[id]
	})
}

// standing returns the replica's place in the metadata of its broker.
func (r *replica) standing() partition.Standing {
	p := r.b.img.Partition(r.id.Topic, r.id.Partition)
	return partition.Standing{
		Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR, ELR: p.ELR, HasServed: r.b.hasServed, CanRepair: true,
	}
}

// loadIntegrity follows the load of the partition with the high watermark hw.
func (r *replica) loadIntegrity(hw int64) {
	r.isMarked = r.b.marked[r.id]
	found := partition.Evidence{IsMarked: r.isMarked, HighWatermark: hw, Damage: r.damage()}
	if r.integrity.Load(r.partition, found, r.standing()) {
		r.isMarked, r.b.marked[r.id] = true, true
	}
}

// settleIntegrity follows a change of the partition's metadata.
func (r *replica) settleIntegrity(e *partition.Effects) {
	end := r.log.End()
	mayUnmark, err := r.integrity.Settle(r.standing(), r.damage(), e)
	if err != nil {
		r.b.w.fail("truncate: %w", err)
	}
	if r.log.End() < end {
		r.b.w.note("broker %d fetches the damaged end of %s again from offset %d", r.b.id,
			r.b.w.partitionName(r.id), r.log.End())
	}
	r.isMarked = r.isMarked && !mayUnmark
}

// logReport returns what the next heartbeat says about the logs.
func (b *broker) logReport() (report controller.LogReport) {
	for _, id := range b.w.partitions {
		if r := b.replicas[id]; r != nil && r.integrity.IsIncomplete() && b.coordinators == nil {
			report.Incomplete = append(report.Incomplete, controller.PartitionID(id))
		}
	}
	if !b.isCurrent {
		return report
	}
	for id := range b.img.AwaitingLongest(b.id) {
		r := b.replicas[partition.ID(id)]
		l, ok := r.integrity.Length(r.damage(), nil) // no topic is tiered
		if !ok {
			continue
		}
		length := controller.LogLength{
			PartitionID: id, LeaderEpoch: l.LeaderEpoch, LastEpoch: l.Intact.Epoch, End: l.Intact.End, Damaged: l.Damaged,
		}
		for _, start := range l.Uncommitted {
			length.AddEpoch(start.Epoch, start.Start)
		}
		report.Lengths = append(report.Lengths, length)
	}
	return report
}
