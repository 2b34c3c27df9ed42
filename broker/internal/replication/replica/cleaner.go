package replica

import (
	"context"
	"errors"
	"sync"
	"time"

	"weir/internal/sys/syserr"
	"weir/wal"
)

// cleaner compacts the logs of topics with cleanup.policy=compact, as Kafka's LogCleaner does.
//
// Without the first batch of each leader epoch, a replica that has copied a compacted log could miss,
// as the leader, that a follower has diverged.
//
// Differs from Kafka:
//   - log compaction keeps the first and the last batch of each segment, and the first batch of each
//     leader epoch, even if all their records were removed. Clients do not receive these empty
//     batches.
//   - log compaction keeps tombstones and transaction markers beyond delete.retention.ms until all
//     assigned replicas have compacted their logs that far. In Kafka, deleted keys and aborted
//     records come back if a replica that was absent for that long becomes the leader.
//   - log compaction can briefly use twice log.cleaner.dedupe.buffer.size. Under a memory limit, the
//     default shrinks to fit.
//
// That peak occurs while the table of keys grows to its full size. A log with few keys takes less.
//
// Every log.cleaner.backoff.ms, it starts one worker for each log that needs compaction, up to
// log.cleaner.threads. Each worker compacts the log with the highest dirty ratio, then the next
// one, and ends when no log is left. Logs that have not been used since the start are skipped until
// visitIdleLogs loads them.
type cleaner struct {
	m *Manager

	mu       sync.Mutex
	workers  int
	freeAtMs float64 // when all bytes so far fit into log.cleaner.io.max.bytes.per.second
	delays   map[*replica]cleanDelay
}

// cleanDelay keeps compactions and merges away from a log on which they have had no success.
type cleanDelay struct {
	cleanAtMs   int64 // earliest time of the next compaction after one that cleaned nothing
	mergeAtMs   int64 // earliest steady time of the next merge, after a merge has failed
	finishTo    int64 // the log needs compaction below this offset, whatever its dirty ratio
	uncleanable int   // the generation in which one of them has failed for good, or 0
}

func (c *cleaner) delayOf(r *replica) cleanDelay {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.delays[r]
}

func (c *cleaner) changeDelay(r *replica, change func(*cleanDelay)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.m.replicas.get(r.id) == r { // otherwise forget may have been called
		delay := c.delays[r]
		change(&delay)
		c.delays[r] = delay
	}
}

// forget drops the delays of a replica that was removed or repaired.
func (c *cleaner) forget(r *replica) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.delays, r)
}

// exclude makes a log uncleanable, and reports whether that is new.
func (c *cleaner) exclude(failed *claim) (isNew bool) {
	failed.ifValid(func() {
		isNew = !c.isExcluded(failed)
		c.changeDelay(failed.r, func(d *cleanDelay) { d.uncleanable = failed.generation })
	})
	return isNew
}

func (c *cleaner) isExcluded(l *claim) bool { return c.delayOf(l.r).uncleanable == l.generation }

// cleanerSettings are the broker's current settings for compaction.
type cleanerSettings struct {
	threads     int
	backoff     time.Duration
	mapBytes    int64
	loadFactor  float64
	ioBytes     int
	growthBytes int64 // what the map may need in addition while it grows
	isReduced   bool  // mapBytes is below its default, because memory is limited
}

func (c *cleaner) settings() cleanerSettings {
	l := c.m.layers(c.m.image.Load())
	s := cleanerSettings{
		threads:    int(l.Int64("log.cleaner.threads")),
		backoff:    l.Duration("log.cleaner.backoff.ms"),
		loadFactor: l.Float("log.cleaner.io.buffer.load.factor"),
	}
	n := int64(max(1, s.threads))
	s.mapBytes = l.Int64("log.cleaner.dedupe.buffer.size") / n
	s.ioBytes = int(l.Int64("log.cleaner.io.buffer.size") / n / 2)
	s.fitInto(c.m.cfg.Budget.Compaction, &l)
	return s
}

// start schedules the first call of startWorkers.
func (c *cleaner) start() {
	m := c.m
	if m.cfg.Static.Bool("log.cleaner.enable") {
		m.timers.runPeriodically(func() time.Duration {
			return max(c.settings().backoff, time.Millisecond)
		}, c.startWorkers)
	}
	if m.cfg.Older != nil {
		m.timers.runPeriodically(func() time.Duration {
			return max(c.settings().backoff, time.Millisecond)
		}, func() { m.mergeOlderParts() })
	}
}

// startWorkers starts a worker for each log that needs compaction, up to log.cleaner.threads.
func (c *cleaner) startWorkers() {
	m := c.m
	s := c.settings()
	for {
		c.mu.Lock()
		free := c.workers < s.threads && !m.closed.Load()
		c.mu.Unlock()
		if !free {
			return
		}
		job := c.claimDirtiest()
		if job == nil {
			return
		}
		c.mu.Lock()
		c.workers++
		c.mu.Unlock()
		// Add cannot race with Wait: this runs on the goroutine of a timer, which busy counts too.
		m.busy.Add(1)
		go func() {
			defer m.busy.Done()
			c.cleanLogs(s, job)
			c.mu.Lock()
			c.workers--
			c.mu.Unlock()
		}()
	}
}

// cleanLogs runs job, then compacts other logs until none needs compaction. After a change of the
// settings, the next startWorkers starts workers with the new ones.
func (c *cleaner) cleanLogs(s cleanerSettings, job *cleanJob) {
	for ; job != nil; job = c.claimDirtiest() {
		c.runJob(job)
		if c.settings() != s || c.m.closed.Load() {
			return
		}
	}
}

// runJob may leave the job in a hung directory. Its memory then no longer counts, so that the logs
// of other directories are still compacted.
func (c *cleaner) runJob(job *cleanJob) {
	_ = c.withMemory(c.m.ctx, job, func(memory *wal.Cleaner) error { // fails only when the broker stops
		job.dir.scheduler.start(func(ctx context.Context) {
			_ = c.cleanLog(ctx, memory, job) // the other logs are not affected
		})
		return nil
	})
}

// cleanJob is a log that needs compaction.
type cleanJob struct {
	*claim
	ratio float64 // how much of the log is dirty
	upto  int64
	// keepFrom is the offset from which other replicas may still need tombstones and markers.
	keepFrom int64
	// onlyExpire is set if the job only removes what an earlier one kept for other replicas.
	onlyExpire bool
	// untilDone repeats the compaction until no keys are left that the map could not hold.
	untilDone bool
}

// claimDirtiest finds and claims the log with the highest dirty ratio among those that need
// compaction.
func (c *cleaner) claimDirtiest() *cleanJob {
	var best *cleanJob
	for _, d := range c.m.dirs {
		found := best
		if d.scheduler.visit(taskCompaction, func(_ context.Context, r *replica) {
			if job := c.findCleanJob(r); job != nil && (found == nil || job.ratio > found.ratio) {
				found = job
			}
		}) {
			best = found
		}
	}
	if best == nil {
		return nil
	}
	if best.claim = best.followWith(jobCompaction); best.blockers() != 0 {
		best.release() // another job was faster; the next startWorkers checks the log again
		return nil
	}
	return best
}

// planJob returns nil if the log must not be compacted. The replica is locked.
func (c *cleaner) planJob(l *claim) *cleanJob {
	// With an older part, compaction would delete keys whose older values then come back.
	if !l.topic.cfg.CleanupCompact || l.r.hasOlder() || c.isExcluded(l) {
		return nil
	}
	return &cleanJob{claim: l, upto: l.p.Decided(), keepFrom: l.p.CompactedByAll()}
}

// findCleanJob returns nil unless the log needs compaction.
func (c *cleaner) findCleanJob(r *replica) (job *cleanJob) {
	if !r.claims.admits(jobCompaction) || c.m.nowMs() < c.delayOf(r).cleanAtMs {
		return nil
	}
	var isReleased bool
	r.claim(jobRead, func(l *claim) {
		job = c.planJob(l)
		isReleased = r.held.records > 0 && r.heldBackRecords() == 0
	})
	if job == nil {
		return nil
	}
	cfg := job.topic.cfg
	d, err := job.log.Dirty(wal.CleanBounds{
		Upto:     job.upto,
		MinLagMs: cfg.MinCompactionLagMs,
		MaxLagMs: cfg.MaxCompactionLagMs,
	})
	if err != nil {
		c.cleanFailed(job.claim, err)
		return nil
	}
	if d.DirtyBytes > 0 && (d.Overdue || d.Ratio() > cfg.MinCleanableDirtyRatio || d.First < c.delayOf(r).finishTo) {
		job.ratio = d.Ratio()
		return job
	}
	if !isReleased {
		return nil
	}
	// This job leaves the dirty part alone. Otherwise replicas would cause each other's jobs without
	// end, regardless of min.cleanable.dirty.ratio.
	job.upto, job.onlyExpire = min(job.upto, d.First), true
	return job
}

// cleanLog compacts one log and releases its claim. It has logged the error that it returns.
func (c *cleaner) cleanLog(ctx context.Context, memory *wal.Cleaner, job *cleanJob) error {
	m, r := c.m, job.r
	defer job.handOver()
	isValid := job.ifValid(func() {
		// Save leader epochs and producers first: compaction may remove the batches they are known
		// from.
		if err := job.p.SaveSnapshot(); err != nil {
			r.logError("partition state could not be saved", err)
		}
	})
	if !isValid {
		return errInterrupted
	}
	// A stored batch must be compacted whatever its size, so it is counted but not waited for.
	s, large := c.settings(), m.cfg.Budget.Compaction.Empty()
	defer large.Release()
	cleaning := wal.Cleaning{
		CleanBounds:       wal.CleanBounds{Upto: job.upto, MinLagMs: job.topic.cfg.MinCompactionLagMs},
		DeleteRetentionMs: job.topic.cfg.DeleteRetentionMs,
		KeepFrom:          &job.keepFrom,
		Force:             job.onlyExpire,
		Producers:         job.lastRecords,
		Step: func(n int) error {
			large.Resize(max(n-2*s.ioBytes, 0))
			return c.limitStep(ctx, job, n)
		},
	}
	stats, err := job.log.Clean(memory, cleaning)
	for err == nil && stats.Left > 0 && job.untilDone {
		stats, err = job.log.Clean(memory, cleaning)
	}
	if stats.Left > 0 && s.isReduced && stats.From >= c.delayOf(r).finishTo {
		// A memory limit must not leave more dirty records. Other logs get their turns in between.
		c.changeDelay(r, func(d *cleanDelay) { d.finishTo = stats.To + stats.Left })
	}
	if err != nil || stats.To == stats.From {
		atMs := m.nowMs() + c.settings().backoff.Milliseconds() // prefer other logs
		c.changeDelay(r, func(d *cleanDelay) { d.cleanAtMs = atMs })
	}
	if err == nil && (stats.To > stats.From || job.onlyExpire) {
		job.ifValid(func() {
			r.noteCompacted()
			r.noteHeldBack(stats)
		})
	}
	m.fetchers.refresh(r.id)
	if err != nil {
		c.cleanFailed(job.claim, err)
		return err
	}
	if stats.To > stats.From {
		m.log.Debug("log compacted", "log", r.name, "from", stats.From, "to", stats.To,
			"read", stats.BytesRead, "written", stats.BytesWritten,
			"records", stats.Records, "kept", stats.Kept)
	}
	return nil
}

// lastRecords returns the last record of each known producer. Compaction must keep these batches.
func (job *cleanJob) lastRecords() (last map[int64]wal.LastRecord) {
	job.ifValid(func() {
		last = make(map[int64]wal.LastRecord, job.p.Producers())
		job.p.EachProducer(func(id int64, epoch int16, lastOffset int64) {
			last[id] = wal.LastRecord{Offset: lastOffset, Epoch: epoch}
		})
	})
	return last
}

// isTemporary reports whether an error concerns the space of the disk or the process, not the log.
func isTemporary(err error) bool { return syserr.IsOverSpaceLimit(err) || syserr.IsExhausted(err) }

// cleanFailed excludes a log from compaction after an error, which it logs once. Temporary errors,
// such as a full disk, do not exclude the log.
func (c *cleaner) cleanFailed(failed *claim, err error) {
	r := failed.r
	switch {
	case errors.Is(err, errInterrupted), errors.Is(err, wal.ErrClosed),
		errors.Is(err, wal.ErrCleanedAway), errors.Is(err, wal.ErrOffline):
		return
	case isTemporary(err):
		r.logError("log could not be compacted", err)
		return
	}
	if c.exclude(failed) {
		r.m.log.Error("log could not be compacted and is skipped until the broker restarts",
			"log", r.name, "error", err)
	}
}

// limitStep is called for every n bytes of compaction I/O. It stops the compaction if the partition
// has changed, and limits all workers together to log.cleaner.io.max.bytes.per.second.
func (c *cleaner) limitStep(ctx context.Context, job *cleanJob, n int) error {
	isWanted := false
	job.ifValid(func() { isWanted = job.r.topic.cfg.CleanupCompact })
	if !isWanted || ctx.Err() != nil {
		return errInterrupted
	}
	return c.limitIO(ctx, n)
}

// throttleSlack is how far the workers may run ahead of the limit. Shorter waits are not worth a
// timer.
const throttleSlack = 300 * time.Millisecond

func (c *cleaner) limitIO(ctx context.Context, n int) error {
	m := c.m
	l := m.layers(m.image.Load())
	rate := l.Float("log.cleaner.io.max.bytes.per.second")
	ms := float64(n) / rate * 1000
	if rate <= 0 || ms < 1e-6 {
		return nil // no limit
	}
	c.mu.Lock()
	now := float64(m.steadyMs())
	c.freeAtMs = max(c.freeAtMs, now) + min(ms, float64(time.Hour.Milliseconds()))
	wait := time.Duration((c.freeAtMs - now) * float64(time.Millisecond))
	c.mu.Unlock()
	if wait < throttleSlack {
		return nil
	}
	done := make(chan struct{})
	t := m.cfg.AfterFunc(wait, func() { close(done) })
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		t.Stop()
		return errInterrupted
	}
}
