package replica

import (
	"slices"

	"weir/wal"
)

// heldBack describes the expired tombstones and transaction markers that compaction keeps because
// other replicas may need them. broker/internal/replication/partition/compaction.go has the invariants.
type heldBack struct {
	records  int64
	to       int64 // they are all below this offset
	isLogged bool  // the absent replicas were logged
}

// Keys of the hints that keep the state of compaction over a restart.
const (
	compactedByAllHint = "all"
	cleanBelowHint     = "cleanBelow"
	heldHint           = "held"
	heldToHint         = "heldTo"
)

// restoreCompaction is called when the partition is loaded. The caller holds r.mu.
func (r *replica) restoreCompaction() {
	hint := func(key string) int64 { value, _ := r.log.Hint(key); return value }
	r.hinted = compactionHints{compactedByAll: hint(compactedByAllHint)}
	r.held = heldBack{records: hint(heldHint), to: hint(heldToHint)}
	r.p.RestoreCompactedByAll(hint(compactedByAllHint))
	clean, ok := r.log.Hint(cleanBelowHint)
	if !ok { // earlier versions did not save it
		clean = hint(compactedByAllHint)
	}
	r.p.RestoreCleanBelow(clean)
	r.noteCompacted()
}

// compactionHints are the values of these hints for a log.
type compactionHints struct {
	log                                      Log
	compactedByAll, cleanBelow, held, heldTo int64
}

// compactionHints returns the current values. The caller holds r.mu.
func (r *replica) compactionHints() compactionHints {
	return compactionHints{r.log, r.p.CompactedByAll(), r.p.CleanBelow(), r.held.records, r.held.to}
}

// hasUnhintedCompaction reports whether hintCompaction has work. The hints describe the log's history,
// so they outlast cleanup.policy=compact. The caller holds r.mu.
func (r *replica) hasUnhintedCompaction() bool {
	return (r.p.MayBeCompacted() || r.hinted.compactedByAll > 0) && r.compactionHints() != r.hinted
}

// hintCompaction prepares the next checkpoint. The caller holds r.mu.
func (r *replica) hintCompaction() {
	if r.hasUnhintedCompaction() {
		r.hinted = r.compactionHints()
		r.log.SetHint(compactedByAllHint, r.hinted.compactedByAll)
		r.log.SetHint(cleanBelowHint, r.hinted.cleanBelow)
		r.log.SetHint(heldHint, r.hinted.held)
		r.log.SetHint(heldToHint, r.hinted.heldTo)
	}
}

// noteCompacted tells the partition how far its log is compacted. The caller holds r.mu.
func (r *replica) noteCompacted() {
	log, ok := r.log.(*wal.Log)
	isCompacted := r.topic.cfg.CleanupCompact || ok && log.WasCompacted()
	// Records in a remote log are not compacted.
	if !isCompacted || r.hasOlder() {
		return
	}
	// After an error the offset stays lower, which is safe. findCleanJob reports the error.
	if d, err := r.log.Dirty(wal.CleanBounds{}); err == nil {
		r.p.SetCompacted(d.First)
	}
}

// heldBackRecords returns how many records still wait for other replicas. The caller holds r.mu.
func (r *replica) heldBackRecords() int64 {
	if r.p.CompactedByAll() >= r.held.to {
		return 0
	}
	return r.held.records
}

// noteHeldBack stores what a compaction has kept for other replicas. If some of them are absent, it
// logs that once. Replicas in the ISR usually catch up with their next compaction. The caller holds
// r.mu.
func (r *replica) noteHeldBack(stats wal.CleanStats) {
	r.held = heldBack{records: stats.Held, to: stats.HeldTo, isLogged: r.held.isLogged && stats.Held > 0}
	meta := r.m.image.Load().Partition(r.id.Topic, r.id.Partition)
	if r.held.isLogged || r.heldBackRecords() == 0 || meta == nil {
		return
	}
	absent := slices.DeleteFunc(slices.Clone(meta.Replicas), func(id int32) bool {
		return id == r.m.cfg.NodeID || slices.Contains(meta.ISR, id)
	})
	if len(absent) > 0 {
		r.held.isLogged = true
		r.m.log.Warn("compaction retains expired tombstones and transaction markers because offline replicas "+
			"need them; start those brokers, or reassign the partition",
			"partition", r.name, "replicas", absent, "records", stats.Held)
	}
}

// saveCopiedClean saves how far a log is clean because it was copied from compacted replicas. A
// restart could not find that out again, and repairs depend on it. The caller holds r.mu.
func (r *replica) saveCopiedClean() error {
	clean := r.p.CleanBelow()
	if clean <= r.p.Compacted() || r.log.Start() == r.log.End() {
		return nil
	}
	if saved, _ := r.log.Hint(cleanBelowHint); saved >= clean {
		return nil
	}
	r.hintCompaction()
	return r.dir.Load().store.Checkpoint()
}
