package replica

import (
	"errors"
	"sync"
	"time"

	"weir/broker/partition"
	"weir/internal/syserr"
	"weir/wal"
)

// cleaner compacts the logs of topics with cleanup.policy=compact, as Kafka's LogCleaner does.
//
// Differs from Kafka:
//   - log compaction keeps the first and the last batch of each segment, and the first batch of each
//     leader epoch, even if all their records were removed. Clients do not receive these empty
//     batches. In Kafka, a replica that has copied a compacted log can miss, as the leader, that a
//     follower has diverged.
//   - log compaction keeps tombstones and transaction markers beyond delete.retention.ms until all
//     assigned replicas have compacted their logs that far. In Kafka, deleted keys and aborted
//     records come back if a replica that was absent for that long becomes the leader.
//   - log compaction can briefly use twice log.cleaner.dedupe.buffer.size, while its table of keys
//     grows to that size. A log with few keys takes less.
//
// Every log.cleaner.backoff.ms, it starts one worker for each log that needs compaction, up to
// log.cleaner.threads. Each worker compacts the log with the highest dirty ratio, then the next
// one, and ends when no log is left. Logs that have not been used since the start are skipped until
// visitIdleLogs loads them.
type cleaner struct {
	m    *Manager
	stop chan struct{} // closed by Manager.Close

	mu       sync.Mutex
	workers  int
	freeAtMs float64 // when all bytes so far fit into log.cleaner.io.max.bytes.per.second
}

// errCleanerStops ends a compaction because the broker stops or the partition has changed.
var errCleanerStops = errors.New("compaction was stopped")

// cleanerSettings are the broker's current settings for compaction.
type cleanerSettings struct {
	threads    int
	backoff    time.Duration
	mapBytes   int64
	loadFactor float64
	ioBytes    int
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
		r, job := c.claimDirtiest()
		if r == nil {
			return
		}
		c.mu.Lock()
		c.workers++
		c.mu.Unlock()
		// Add cannot race with Wait: this runs on the goroutine of a timer, which busy counts too.
		m.busy.Add(1)
		go func() {
			defer m.busy.Done()
			c.cleanLogs(s, r, job)
			c.mu.Lock()
			c.workers--
			c.mu.Unlock()
		}()
	}
}

// cleanLogs compacts r, then other logs until none needs compaction. After a change of the
// settings, the next startWorkers starts workers with the new ones.
func (c *cleaner) cleanLogs(s cleanerSettings, r *replica, job cleanJob) {
	m := c.m
	memory := wal.NewCleaner(s.mapBytes, s.loadFactor, s.ioBytes)
	for r != nil && !m.closed.Load() {
		_ = c.cleanLog(memory, r, job) // the other logs are not affected
		if c.settings() != s {
			return
		}
		r, job = c.claimDirtiest()
	}
}

// cleanJob is a log that needs compaction.
type cleanJob struct {
	p     *partition.Partition
	log   Log
	topic *topic
	upto  int64
	// keepFrom is the offset from which other replicas may still need tombstones and markers.
	keepFrom int64
	// onlyExpire is set if the job only removes what an earlier one kept for other replicas.
	onlyExpire bool
}

// claimDirtiest finds and claims the log with the highest dirty ratio among those that need
// compaction.
func (c *cleaner) claimDirtiest() (*replica, cleanJob) {
	m := c.m
	var best *replica
	var bestJob cleanJob
	most := -1.0
	m.forEachDue(taskCompaction, func(r *replica) {
		job, ratio, ok := r.findCleanJob()
		if ok && ratio > most {
			best = r
			bestJob = job
			most = ratio
		}
	})
	if best == nil {
		return nil, cleanJob{}
	}
	best.mu.Lock()
	defer best.mu.Unlock()
	if best.p != bestJob.p || best.log != bestJob.log || best.cleaning {
		// The replica has changed in the meantime; the next startWorkers checks it again.
		return nil, cleanJob{}
	}
	best.cleaning = true
	return best, bestJob
}

// findCleanJob reports whether the log needs compaction, and returns its dirty ratio.
func (r *replica) findCleanJob() (job cleanJob, ratio float64, ok bool) {
	r.mu.Lock()
	if r.p == nil || !r.topic.cfg.CleanupCompact || r.cleaning || r.uncleanable ||
		r.m.nowMs() < r.cleanAtMs {
		r.mu.Unlock()
		return job, 0, false
	}
	// Compaction would delete keys whose older values then come back.
	if r.hasOlder() {
		r.mu.Unlock()
		return job, 0, false
	}
	// A log that is being moved is not compacted: its copy could miss that a key was deleted.
	if r.m.moves.isMoving(r.name) {
		r.mu.Unlock()
		return job, 0, false
	}
	job = cleanJob{p: r.p, log: r.log, topic: r.topic, upto: r.p.Decided(), keepFrom: r.p.CompactedByAll()}
	isReleased := r.held.records > 0 && r.heldBackRecords() == 0
	r.mu.Unlock()
	cfg := job.topic.cfg
	d, err := job.log.Dirty(wal.CleanBounds{
		Upto:     job.upto,
		MinLagMs: cfg.MinCompactionLagMs,
		MaxLagMs: cfg.MaxCompactionLagMs,
	})
	if err != nil {
		r.cleanFailed(job.p, err)
		return job, 0, false
	}
	if d.DirtyBytes > 0 && (d.Overdue || d.Ratio() > cfg.MinCleanableDirtyRatio) {
		return job, d.Ratio(), true
	}
	// This job leaves the dirty part alone. Otherwise replicas would cause each other's jobs without
	// end, regardless of min.cleanable.dirty.ratio.
	job.upto, job.onlyExpire = min(job.upto, d.First), true
	return job, 0, isReleased
}

// cleanLog compacts one log. It has logged the error that it returns.
func (c *cleaner) cleanLog(memory *wal.Cleaner, r *replica, job cleanJob) error {
	m := c.m
	r.mu.Lock()
	if r.p == job.p {
		// Save leader epochs and producers first: compaction may remove the batches they are known
		// from.
		if err := job.p.SaveSnapshot(); err != nil {
			r.logError("partition state could not be saved", err)
		}
	}
	r.mu.Unlock()
	stats, err := job.log.Clean(memory, wal.Cleaning{
		CleanBounds:       wal.CleanBounds{Upto: job.upto, MinLagMs: job.topic.cfg.MinCompactionLagMs},
		DeleteRetentionMs: job.topic.cfg.DeleteRetentionMs,
		KeepFrom:          &job.keepFrom,
		Force:             job.onlyExpire,
		Producers:         func() map[int64]wal.LastRecord { return r.lastRecords(job.p) },
		Step:              func(n int) error { return c.limitStep(r, job.p, n) },
	})
	r.mu.Lock()
	r.cleaning = false
	if err != nil || stats.To == stats.From {
		r.cleanAtMs = m.nowMs() + c.settings().backoff.Milliseconds() // prefer other logs
	}
	if r.p == job.p && err == nil && (stats.To > stats.From || job.onlyExpire) {
		r.noteCompacted()
		r.noteHeldBack(stats)
	}
	r.mu.Unlock()
	m.fetchers.refresh(r.id)
	r.deleteOldSegments() // retention has waited
	if err != nil {
		r.cleanFailed(job.p, err)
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
func (r *replica) lastRecords(p *partition.Partition) map[int64]wal.LastRecord {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.p != p {
		return nil
	}
	last := make(map[int64]wal.LastRecord, p.Producers())
	p.EachProducer(func(id int64, epoch int16, lastOffset int64) {
		last[id] = wal.LastRecord{Offset: lastOffset, Epoch: epoch}
	})
	return last
}

// isTemporary reports whether an error concerns the space of the disk or the process, not the log.
func isTemporary(err error) bool { return syserr.IsOverSpaceLimit(err) || syserr.IsExhausted(err) }

// cleanFailed excludes a log from compaction after an error, which it logs once. Temporary errors,
// such as a full disk, do not exclude the log.
func (r *replica) cleanFailed(p *partition.Partition, err error) {
	switch {
	case errors.Is(err, errCleanerStops), errors.Is(err, wal.ErrClosed),
		errors.Is(err, wal.ErrCleanedAway), errors.Is(err, wal.ErrOffline):
		return
	case isTemporary(err):
		r.logError("log could not be compacted", err)
		return
	}
	r.mu.Lock()
	news := r.p == p && !r.uncleanable
	if news {
		r.uncleanable = true
	}
	r.mu.Unlock()
	if news {
		r.m.log.Error("log could not be compacted and is skipped until the broker restarts",
			"log", r.name, "error", err)
	}
}

// limitStep is called for every n bytes of compaction I/O. It stops the compaction if the partition
// has changed, and limits all workers together to log.cleaner.io.max.bytes.per.second.
func (c *cleaner) limitStep(r *replica, p *partition.Partition, n int) error {
	m := c.m
	r.mu.Lock()
	same := r.p == p && r.topic.cfg.CleanupCompact
	r.mu.Unlock()
	if !same || m.closed.Load() {
		return errCleanerStops
	}
	return c.limitIO(n)
}

// throttleSlack is how far the workers may run ahead of the limit. Shorter waits are not worth a
// timer.
const throttleSlack = 300 * time.Millisecond

func (c *cleaner) limitIO(n int) error {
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
	case <-c.stop:
		t.Stop()
		return errCleanerStops
	}
}
