package sim

import (
	"slices"

	"weir/broker/partition"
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
		if b.w.chance(500) {
			r.log.Corrupt(from, r.log.End())
		} else if err := r.log.TruncateTo(from); err != nil {
			b.w.fail("truncate: %w", err)
		}
		b.incomplete[id] = true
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
func (w *World) isDamaged(id partition.ID) bool {
	return w.hasRot(id) || slices.ContainsFunc(w.brokers, func(b *broker) bool { return b.incomplete[id] })
}

// isCurrent reports whether the metadata of the broker contains its registration.
func (b *broker) isCurrent() bool { return b.epoch >= 0 && b.img.Offset >= b.epoch }

// settleIncomplete lets a follower fetch a damaged end again, and forgets that a log was incomplete
// when the metadata no longer counts on it.
func (r *replica) settleIncomplete(p *controller.Partition, e *partition.Effects) {
	b := r.b
	if !b.isCurrent() || !b.incomplete[r.id] {
		return
	}
	if damage := r.log.Damage(); damage != nil && p.Leader == b.id {
		b.w.fail("broker %d leads %s with damage that another replica has intact", b.id,
			b.w.partitionName(r.id))
	} else if damage != nil && p.Leader >= 0 {
		if err := r.partition.TruncateTo(damage.From, e); err != nil {
			b.w.fail("truncate: %w", err)
		}
	}
	if r.log.Damage() == nil && (p.Leader == b.id || !p.CountsAsComplete(b.id)) {
		delete(b.incomplete, r.id)
	}
}

// logReport returns what the next heartbeat says about the logs.
func (b *broker) logReport() (report controller.LogReport) {
	for _, id := range b.w.partitions {
		if b.incomplete[id] && b.coordinators == nil {
			report.Incomplete = append(report.Incomplete, controller.PartitionID(id))
		}
	}
	for id := range b.img.AwaitingLongest(b.id) {
		r := b.replicas[partition.ID(id)]
		damage := r.damage()
		_, epoch := r.partition.Leader()
		end := r.partition.IntactEnd(damage)
		length := controller.LogLength{
			PartitionID: id, LeaderEpoch: epoch, LastEpoch: end.Epoch, End: end.End,
		}
		for _, d := range damage {
			length.Damaged += d.To - d.From
		}
		for _, start := range r.partition.Epochs() {
			if start.Start >= r.partition.HighWatermark() {
				length.AddEpoch(start.Epoch, start.Start)
			}
		}
		report.Lengths = append(report.Lengths, length)
	}
	return report
}
