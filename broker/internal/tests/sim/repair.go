package sim

import (
	"errors"
	"math"
	"slices"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/partition/memlog"
	"weir/controller"
	"weir/protocol"
	"weir/protocol/record"
)

// With Options.Corruption, committed batches also rot in the middle of logs, on several replicas of
// a partition at the same time, and replicas repair each other by the rules of broker/internal/replication/partition.

// injectRot destroys some batches of a random replica, and plans the next fault.
func (w *World) injectRot(until int64) {
	if w.now >= until || w.noFaults {
		return
	}
	w.schedule(w.randomBetween(1, w.PauseMs/2), func() { w.injectRot(until) })
	id := w.target
	for range w.randomBetween(1, 4) {
		b := w.chooseVictim()
		r := b.replicas[id]
		if r == nil || r.log != b.logs[id] || !w.mayRot(id) {
			continue
		}
		if r.log.Compacted() < b.wasCompacted[id] {
			continue // it cannot prove that it needs no removed tombstones, so only a resync would help
		}
		end := min(r.partition.HighWatermark(), r.log.Synced())
		from := w.randomBetween(0, max(end-1, 0))
		if w.chance(300) { // where truncations happen
			from = max(end-w.randomBetween(1, 10), 0)
		}
		damaged := r.log.Clone()
		damaged.Corrupt(from, min(from+w.randomBetween(1, 30), end))
		if from >= end || !w.keepsCopies(id, b, damaged) {
			continue
		}
		*r.log = *damaged
		r.changes++
		if w.chance(300) {
			r.log.DropSnapshots() // the next start or truncation finds holes
		}
		w.note("broker %d has the damage %v in %s", b.id, r.log.AllDamage(), w.partitionName(id))
		if leader, _ := r.partition.Leader(); b.up && b.isCurrent && !b.disk.hung && leader != b.id && w.chance(200) {
			r.reload()
		}
	}
}

// reload loads a follower again in service, as a broker does after an error of its log.
func (r *replica) reload() {
	b := r.b
	b.w.note("broker %d loads %s again", b.id, b.w.partitionName(r.id))
	var e partition.Effects
	r.partition.Fail(protocol.KafkaStorageError, &e)
	r.fetchID = 0
	r.carryOut(&e)
	r.integrity.Unload()
	topic := b.img.TopicByID(r.id.Topic)
	b.loadReplica(topic, r.id, r.integrity)
	b.applyTopic(topic)
}

// mayRot reports whether no other fault is about to remove records of a partition from a replica.
func (w *World) mayRot(id partition.ID) bool {
	for _, img := range []*controller.Image{w.quorum.committed, w.quorum.decided} {
		if p := img.Partition(id.Topic, id.Partition); p == nil || len(p.Adding)+len(p.Removing) > 0 {
			return false
		}
	}
	return !w.isShortened(id)
}

// keepsCopies reports whether each committed batch of a partition remains intact and durable on one
// of its replicas if a broker has the given log. That replica must know after a restart that the batch
// is committed, because the damaged ones may lose the leader epochs that would prove it. A log
// that has lost tombstones which the others have removed is no copy: it would bring deleted keys back.
func (w *World) keepsCopies(id partition.ID, victim *broker, damaged *memlog.Log) bool {
	var damage []memlog.Damage
	var sources []*replica
	var compactedByAll int64
	logOf := func(b *broker) *memlog.Log {
		if b == victim {
			return damaged
		}
		return b.logs[id]
	}
	for _, n := range w.quorum.decided.Partition(id.Topic, id.Partition).Replicas {
		if b := w.broker(n); b.replicas[id] != nil && b.replicas[id].log == b.logs[id] {
			damage = append(damage, logOf(b).AllDamage()...)
			sources = append(sources, b.replicas[id])
			compactedByAll = max(compactedByAll, b.replicas[id].partition.CompactedByAll())
		} else if b == victim {
			return false
		}
	}
	for _, d := range damage {
		for offset := d.From; offset < d.To; offset++ {
			if !slices.ContainsFunc(sources, func(r *replica) bool {
				l := logOf(r.b)
				return offset < min(r.partition.HighWatermark(), r.b.checkpoints[id], l.Synced()) && l.End() >= compactedByAll &&
					!slices.ContainsFunc(l.AllDamage(), func(x memlog.Damage) bool { return x.From <= offset && offset < x.To })
			}) {
				return false
			}
		}
	}
	return slices.ContainsFunc(sources, func(r *replica) bool { return r.b == victim })
}

// hasRot reports whether a replica of a partition waits for a repair.
func (w *World) hasRot(id partition.ID) bool {
	return slices.ContainsFunc(w.brokers, func(b *broker) bool {
		return b.logs[id] != nil && b.logs[id].Damage() != nil
	})
}

// damage returns the damaged ranges of the log.
func (r *replica) damage() (ranges []partition.Range) {
	for _, d := range r.log.AllDamage() {
		ranges = append(ranges, partition.Range(d))
	}
	return ranges
}

// runRepairs tries to repair the broker's damaged replicas, and plans the next round.
func (b *broker) runRepairs() {
	b.schedule(b.w.randomBetween(20, 400), b.runRepairs)
	for _, id := range b.w.partitions {
		switch r := b.replicas[id]; {
		case r == nil || !b.isCurrent || b.disk.hung:
		case r.log.Damage() == nil:
			r.partition.EndRepairs()
		default:
			r.repair()
		}
	}
}

// repair fetches some of the lost batches now, and swaps them in a little later.
func (r *replica) repair() {
	b, w := r.b, r.b.w
	r.isBlocked = false
	lost := r.damage()
	lost = lost[w.rng.IntN(len(lost)):]
	lost = lost[:1+w.rng.IntN(len(lost))] // those of one segment
	aborted, _ := r.log.Aborted(nil, lost[0].From, lost[len(lost)-1].To, math.MaxInt)
	repair := r.partition.NewRepair(lost, aborted)
	sources := slices.DeleteFunc(slices.Clone(b.img.Partition(r.id.Topic, r.id.Partition).Replicas),
		func(id int32) bool { return id == b.id })
	w.rng.Shuffle(len(sources), func(i, k int) { sources[i], sources[k] = sources[k], sources[i] })
	repair.Fetch(len(sources), int(w.randomBetween(1, 2000)), int(w.randomBetween(1, 8000)),
		func(i int, q *partition.RepairRequest) *partition.RepairOffer { return b.ask(sources[i], q) })
	if len(repair.Fills) == 0 {
		w.note("broker %d cannot repair %v of %s from the brokers %v: %v", b.id, lost, w.partitionName(r.id),
			sources, repair.Rejected)
		return
	}
	changes := r.changes
	b.schedule(w.randomBetween(0, 30), func() {
		if b.replicas[r.id] == r && r.changes == changes && !b.disk.hung && !b.disk.full {
			r.commitRepair(repair)
		}
	})
}

// ask returns the offer of another broker, or nil if that does not respond.
func (b *broker) ask(id int32, q *partition.RepairRequest) *partition.RepairOffer {
	source := b.w.broker(id)
	r := source.replicas[q.ID]
	if !source.up || r == nil || source.disk.hung || b.w.cuts[[2]int32{b.id, id}]+b.w.cuts[[2]int32{id, b.id}] > 0 {
		return nil
	}
	o := r.partition.NewOffer(q)
	err := o.ReadBatches(r.log.End(), func(from, limit int64) (recs []byte, err error) {
		var d record.Data
		err = r.log.Read(&d, from, limit, q.MaxBytes, true)
		for _, piece := range d.Pieces {
			recs = append(recs, piece.Bytes...)
		}
		return recs, err
	})
	if err != nil {
		b.w.fail("broker %d cannot offer %+v: %w", id, q, err)
	}
	o.Aborted, _ = r.log.Aborted(nil, o.From, o.To, math.MaxInt)
	r.partition.ConfirmOffer(o)
	return o
}

func (r *replica) commitRepair(repair *partition.Repair) {
	b := r.b
	if leader := r.partition.Withhold(repair); leader >= 0 &&
		!repair.ConfirmWithheld(func(q *partition.RepairRequest) *partition.RepairOffer { return b.ask(leader, q) }) {
		return
	}
	forgetFrom, ok := r.partition.CheckRepair(repair)
	if !ok {
		return
	}
	r.syncLog()
	err := repair.Finish(r.log)
	if forgetFrom >= 0 {
		r.log.ForgetState(forgetFrom)
	}
	for _, f := range repair.Fills {
		err = errors.Join(err, r.log.Fill(f.From, f.To, f.Batches, repair.Dirty()))
		b.w.checker.repairedEnd[r.id] = max(b.w.checker.repairedEnd[r.id], f.To)
		b.w.note("broker %d repairs %v of %s", b.id, f.Range, b.w.partitionName(r.id))
	}
	var e partition.Effects
	r.partition.Repaired(repair, &e)
	if forgetFrom >= 0 {
		err = errors.Join(err, r.partition.Rebuild(&e))
	}
	if err != nil {
		b.w.fail("broker %d cannot repair %s: %w", b.id, b.w.partitionName(r.id), err)
	}
	r.changes++
	b.w.checker.repairs++
	r.carryOut(&e)
	if x := b.coordinators; x != nil {
		switch b.img.TopicByID(r.id.Topic).Name {
		case offsetsTopic:
			x.groups.Repaired(r.id.Partition)
		case txnTopic:
			x.txns.Repaired(r.id.Partition)
		}
	}
}
