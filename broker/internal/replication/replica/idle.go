package replica

import (
	"context"

	"weir/wal"
)

// After a kill, a load verifies the active segment and replays the batches after the last snapshot. So
// idle logs get a checkpoint and a snapshot, as at a clean stop. These limits bound the syncs.
const (
	// idleAfterMs is how long a log must be unchanged. By then, Linux has usually written its pages.
	idleAfterMs = 30_000
	// idleMinBytes is how much a load must have to read. Reading less is cheaper than syncing.
	idleMinBytes = 256 << 10
	// A round saves logs one at a time, and ends for a directory after so many logs or so much time.
	idleRoundLogs = 64
	idleRoundMs   = 500
)

// idleness tracks whether a log has become idle. A log that was just loaded counts as idle.
type idleness struct {
	end     int64 // the log end offset at the last visit
	atMs    int64 // steady time from which the log is idle if it still ends there
	isSaved bool  // there is nothing more to do while it ends there
}

// mayNeedIdleSave reports whether saveIfIdle must visit r. The caller holds r.mu, and r is loaded.
func (r *replica) mayNeedIdleSave() bool {
	return (!r.idle.isSaved || r.idle.end != r.log.End()) && r.log.Size() >= idleMinBytes
}

// saveIdleLogs runs one round in a directory.
func (d *dir) saveIdleLogs() {
	left, untilMs := idleRoundLogs, d.m.steadyMs()+idleRoundMs
	d.scheduler.visit(taskIdle, func(ctx context.Context, r *replica) {
		nowMs := d.m.steadyMs()
		if r.saveIfIdle(nowMs, left > 0 && nowMs < untilMs && ctx.Err() == nil) {
			left--
		}
	})
}

// saveIfIdle notes whether the log has changed, and saves it if it is idle and maySave is set. It reports
// whether it has written anything. A failure is not retried, because it only slows down the next start.
func (r *replica) saveIfIdle(nowMs int64, maySave bool) (wrote bool) {
	var isDue, needsSnapshot bool
	c := r.claim(jobRead, func(*claim) {
		if end := r.log.End(); end != r.idle.end {
			r.idle = idleness{end: end, atMs: nowMs + idleAfterMs}
		}
		if isDue = maySave && !r.idle.isSaved && nowMs >= r.idle.atMs; isDue {
			r.idle.isSaved, needsSnapshot = true, r.p.Unsaved() >= idleMinBytes
		}
	})
	if !isDue {
		return false
	}
	if log, ok := c.log.(*wal.Log); ok {
		var err error
		if wrote, err = log.CheckpointTail(idleMinBytes); err != nil {
			r.logError("idle log could not be checkpointed", err)
			return true
		}
	}
	if needsSnapshot {
		r.saveSnapshot(c.p)
	}
	return wrote || needsSnapshot
}
