package replica

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/broker/partition"
	"weir/controller"
	"weir/wal"
)

// A log is incomplete if recovery has cut off its end, if it is damaged, or if it ends below its
// saved high watermark. Its replica must not count as complete because of what the metadata said
// before the restart. wal.HintShortened keeps that knowledge until the metadata no longer says so.

// repairWait is how long idempotent producers wait for a repair that would restore their state.
const repairWait = 15 * time.Second

// checkComplete finds out whether a log that was just loaded from d is incomplete. The caller holds
// r.mu.
func (r *replica) checkComplete(d *dir, meta *controller.Partition) error {
	if log, ok := r.log.(*wal.Log); ok {
		log.StateRebuilt() // a repair may have failed to do that
	}
	shortened, _ := r.log.Hint(wal.HintShortened)
	damaged := len(r.damage()) > 0
	r.incomplete = shortened == 1 || damaged || r.log.End() < r.savedHW
	r.mayEndInDamage = damaged
	r.p.AwaitRepair(damaged && len(meta.Replicas) > 1 && r.m.cfg.AskReplica != nil)
	r.awaitsRepairUntilMs = r.m.steadyMs() + repairWait.Milliseconds()
	if !r.incomplete || shortened == 1 || len(meta.Replicas) == 1 {
		return nil
	}
	// A truncation or the next checkpoint removes the other evidence.
	r.log.SetHint(wal.HintShortened, 1)
	return d.store.Checkpoint()
}

// settleIncomplete acts on the metadata of a partition whose log was incomplete when it was loaded.
// The caller holds r.mu. After an error, the partition must be unloaded.
func (r *replica) settleIncomplete(meta *controller.Partition, e *partition.Effects) error {
	self := r.m.cfg.NodeID
	if r.mayEndInDamage && meta.Leader >= 0 {
		r.mayEndInDamage = false
		// The leader relies on the log end of a replica in the ISR, so that must not go back. Nor must that
		// of an eligible one that was loaded again in service: only a starting broker reports it as incomplete.
		mustKeepEnd := slices.Contains(meta.ISR, self) || meta.CountsAsComplete(self) && r.m.hasServed.Load()
		end, intact := r.log.End(), r.p.IntactEnd(r.damage()).End
		isCompacted := intact < r.p.Clean() && r.m.repairsFromReplicas() // see CutsCompacted
		if intact < end && !mustKeepEnd && !isCompacted {
			if err := r.p.TruncateTo(intact, e); err != nil {
				return err
			}
			r.m.log.Warn("refetching the damaged end of a log from the leader",
				"partition", r.name, "leader", meta.Leader, "from", intact, "to", end)
		}
	}
	if r.incomplete && (meta.Leader == self || !meta.CountsAsComplete(self)) {
		r.incomplete = false
		r.savedHW = r.p.HighWatermark()
		r.log.SetHint(highWatermarkHint, r.savedHW)
		r.log.SetHint(wal.HintShortened, 0)
	}
	return nil
}

// mustRepairBefore reports whether the follower has to postpone a truncation. The caller holds r.mu.
func (r *replica) mustRepairBefore(d partition.EpochEnd) bool {
	meta := r.m.image.Load().Partition(r.id.Topic, r.id.Partition)
	return meta != nil && meta.CountsAsComplete(r.m.cfg.NodeID) && r.p.CutsDamage(d, r.damage()) ||
		r.m.repairsFromReplicas() && r.p.CutsCompacted(d, r.damage())
}

// repairsFromReplicas reports whether the other brokers can be asked for damaged batches.
func (m *Manager) repairsFromReplicas() bool {
	return m.cfg.AskReplica != nil && m.image.Load().AllSupport(controller.HealingVersion)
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
	m.visitReplicas(ctx, claimed, func(i int, r *replica) { complete[i] = !r.incomplete })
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
	var lengths []controller.LogLength
	m.visitReplicas(ctx, ids, func(i int, r *replica) {
		leader, epoch := r.p.Leader()
		if leader >= 0 {
			return
		}
		damage := r.damage()
		end := r.p.IntactEnd(damage)
		if end.Epoch < 0 && r.topic.cfg.Tiered { // by its offset alone, an abandoned remote log could win
			end.Epoch = min(r.epochBefore(end.End), epoch)
		}
		length := controller.LogLength{
			PartitionID: ids[i], LeaderEpoch: epoch, LastEpoch: end.Epoch, End: end.End,
		}
		for _, d := range damage {
			length.Damaged += d.To - d.From
		}
		for _, start := range r.p.Epochs() {
			if start.Epoch > epoch { // no leader has had it, so it is damage
				length.LastEpoch = min(length.LastEpoch, r.p.EpochOf(start.Start-1))
				break
			}
			// If the last leader lacks a committed epoch, its log is an old copy and this one has not diverged.
			if start.Start >= r.p.HighWatermark() {
				length.AddEpoch(start.Epoch, start.Start)
			}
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
