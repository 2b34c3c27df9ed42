package replica

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/wal"
)

// This file connects partition.Integrity, which has the rules, to the log and the heartbeats. The mark of
// an incomplete log is wal.HintShortened.

// repairWait is how long idempotent producers wait for a repair that would restore their state.
const repairWait = 15 * time.Second

// standing returns the place of this broker's replica in the metadata of a partition, which may be nil.
func (m *Manager) standing(meta *controller.Partition) partition.Standing {
	s := partition.Standing{Leader: -1, HasServed: m.hasServed.Load(), CanRepair: m.cfg.AskReplica != nil}
	if meta != nil {
		s.Leader, s.Replicas, s.ISR, s.ELR = meta.Leader, meta.Replicas, meta.ISR, meta.ELR
	}
	return s
}

// checkComplete finds out whether a log that was just loaded from d is incomplete. The caller holds
// r.mu.
func (r *replica) checkComplete(d *dir, meta *controller.Partition) error {
	if log, ok := r.log.(*wal.Log); ok {
		log.StateRebuilt() // a repair may have failed to do that
	}
	shortened, _ := r.log.Hint(wal.HintShortened)
	found := partition.Evidence{IsMarked: shortened == 1, HighWatermark: r.savedHW, Damage: r.damage()}
	r.awaitsRepairUntilMs = r.m.steadyMs() + repairWait.Milliseconds()
	if !r.integrity.Load(r.p, found, r.m.standing(meta)) {
		return nil
	}
	r.log.SetHint(wal.HintShortened, 1)
	return d.store.Checkpoint()
}

// settleIncomplete passes new metadata to r.integrity. The caller holds r.mu. After an error, the
// partition must be unloaded.
func (r *replica) settleIncomplete(meta *controller.Partition, e *partition.Effects) error {
	end := r.log.End()
	mayUnmark, err := r.integrity.Settle(r.m.standing(meta), r.damage(), e)
	if err == nil && r.log.End() < end {
		r.m.log.Warn("refetching the damaged end of a log from the leader",
			"partition", r.name, "leader", meta.Leader, "from", r.log.End(), "to", end)
	}
	if mayUnmark {
		r.savedHW = r.p.HighWatermark()
		r.log.SetHint(highWatermarkHint, r.savedHW)
		r.log.SetHint(wal.HintShortened, 0)
	}
	return err
}

// newestStanding returns the standing in the newest metadata, which r may not have applied yet.
func (r *replica) newestStanding() partition.Standing {
	return r.m.standing(r.m.image.Load().Partition(r.id.Topic, r.id.Partition))
}

// awaitRepair begins the wait of producers anew, after a truncation. The caller holds r.mu.
func (r *replica) awaitRepair() {
	if r.p != nil {
		r.integrity.Rebuilt(r.newestStanding(), r.damage())
		r.awaitsRepairUntilMs = r.m.steadyMs() + repairWait.Milliseconds()
	}
}

// damage returns the offsets that are known to be unreadable. The caller holds r.mu.
func (r *replica) damage() (ranges []partition.Range) {
	for _, d := range r.log.Damage() {
		if d.From < d.To {
			ranges = append(ranges, partition.Range{From: d.From, To: d.To})
		}
	}
	return ranges
}

// Incomplete returns the replicas that the metadata counts as complete although they are not. Call
// it after the first Apply, while the broker is fenced. It loads only the logs of replicated
// partitions that could elect this broker, and none after a restart among enough in-sync replicas.
// A log that fails to load, or that is not loaded when ctx is done, is incomplete.
func (m *Manager) Incomplete(ctx context.Context) []controller.PartitionID {
	var claimed []controller.PartitionID
	for topic := range m.image.Load().Topics() {
		for n, p := range topic.Partitions {
			if len(p.Replicas) > 1 && p.CountsAsComplete(m.cfg.NodeID) {
				claimed = append(claimed, controller.PartitionID{Topic: topic.ID, Partition: int32(n)})
			}
		}
	}
	complete := make([]bool, len(claimed))
	m.visitReplicas(ctx, claimed, func(i int, r *replica) { complete[i] = !r.integrity.IsIncomplete() })
	var incomplete []controller.PartitionID
	for i, id := range claimed {
		if !complete[i] {
			incomplete = append(incomplete, id)
		}
	}
	return incomplete
}

// Lengths returns the lengths of the logs of partitions without a leader. It omits logs that fail
// to load, or that are not loaded when ctx is done.
func (m *Manager) Lengths(ctx context.Context, ids []controller.PartitionID) []controller.LogLength {
	var mu sync.Mutex
	lengths, ids := m.displacedLogs(ids)
	m.visitReplicas(ctx, ids, func(i int, r *replica) {
		l, ok := r.integrity.Length(r.damage(), r.epochBefore)
		if !ok {
			return
		}
		length := controller.LogLength{
			PartitionID: ids[i], LeaderEpoch: l.LeaderEpoch, LastEpoch: l.Intact.Epoch, End: l.Intact.End, Damaged: l.Damaged,
		}
		for _, start := range l.Uncommitted {
			length.AddEpoch(start.Epoch, start.Start)
		}
		mu.Lock()
		defer mu.Unlock()
		lengths = append(lengths, length)
	})
	return lengths
}

// visitReplicas loads partitions concurrently until ctx is done, and calls visit with the index and
// the locked replica of each. It skips those that cannot be used.
func (m *Manager) visitReplicas(
	ctx context.Context, ids []controller.PartitionID, visit func(int, *replica),
) {
	var next atomic.Int64
	var workers sync.WaitGroup
	for range min(len(ids), runtime.GOMAXPROCS(0)) {
		workers.Go(func() {
			for i := int(next.Add(1)) - 1; i < len(ids) && ctx.Err() == nil; i = int(next.Add(1)) - 1 {
				_, _ = m.withReplica(partition.ID(ids[i]), func(r *replica) { visit(i, r) })
			}
		})
	}
	workers.Wait()
}
