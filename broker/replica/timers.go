package replica

import (
	"errors"
	"math"
	"sync"
	"time"

	"weir/broker/partition"
	"weir/broker/remotelog"
	"weir/config"
	"weir/wal"
)

// timers are the periodic tasks. Each runs on the goroutine of its timer, which is started again
// when the task is done.
type timers struct {
	afterFunc func(d time.Duration, f func()) Timer
	busy      *sync.WaitGroup // counts running tasks

	mu      sync.Mutex
	all     []*periodic
	stopped bool
}

// runPeriodically calls fn periodically until stop. It calls d before each wait to get the
// interval.
func (t *timers) runPeriodically(d func() time.Duration, fn func()) {
	if d() <= 0 {
		return
	}
	t.mu.Lock()
	x := &periodic{interval: d}
	x.restart = func() { t.restartTimer(x, fn) }
	t.all = append(t.all, x)
	t.mu.Unlock()
	x.restart()
}

// periodic is a timer that starts again after each run.
type periodic struct {
	interval func() time.Duration
	restart  func()
	setTo    time.Duration // the interval when the timer was set
	timer    Timer
}

func (t *timers) restartTimer(x *periodic, fn func()) {
	wait := x.interval()
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stopped {
		return
	}
	x.setTo = wait
	x.timer = t.afterFunc(wait, func() {
		t.mu.Lock()
		if t.stopped {
			t.mu.Unlock()
			return
		}
		t.busy.Add(1)
		t.mu.Unlock()
		fn()
		t.busy.Done()
		x.restart()
	})
}

// restartShortenedTimers starts the periodic timers again whose interval has become shorter.
func (t *timers) restartShortenedTimers() {
	t.mu.Lock()
	var again []func()
	for _, x := range t.all {
		if x.timer != nil && x.interval() < x.setTo && x.timer.Stop() {
			again = append(again, x.restart)
		}
	}
	t.mu.Unlock()
	for _, f := range again {
		f()
	}
}

func (t *timers) stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stopped = true
	for _, x := range t.all {
		if x.timer != nil {
			x.timer.Stop()
		}
	}
}

const (
	// Pause between two logs that are loaded for the first time since the start.
	visitEvery = 20 * time.Millisecond
	visitFirst = 30 * time.Second // Kafka's delay before the first round of retention
)

func (m *Manager) startTimers() {
	s := m.cfg.Static
	ms := func(name string, part time.Duration) func() time.Duration {
		d := s.Duration(name) / part
		return func() time.Duration { return d }
	}
	m.timers.runPeriodically(ms("log.retention.check.interval.ms", 1), m.deleteAllOldSegments)
	m.timers.runPeriodically(ms("replica.high.watermark.checkpoint.interval.ms", 1), m.checkpoint)
	m.timers.runPeriodically(ms("replica.lag.time.max.ms", 2), m.findLaggards)
	m.timers.runPeriodically(ms("producer.id.expiration.check.interval.ms", 1), m.expireProducers)
	m.cleaner.start()
	m.repairs.start()
	m.scrubs.start()
}

// visitIdleLogs applies retention to these logs, slowly and one at a time. So a broker with 10,000
// idle partitions does not open them all when it starts.
func (m *Manager) visitIdleLogs(idle []partition.ID) {
	t := &m.timers
	t.mu.Lock()
	i := len(t.all)
	t.all = append(t.all, &periodic{interval: func() time.Duration { return visitEvery }})
	m.idleLogs = idle
	t.mu.Unlock()
	m.visitNextIdleLog(i, visitFirst)
}

func (m *Manager) visitNextIdleLog(i int, duration time.Duration) {
	t := &m.timers
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stopped || len(m.idleLogs) == 0 {
		m.idleLogs = nil
		return
	}
	t.all[i].timer = t.afterFunc(duration, func() {
		t.mu.Lock()
		if t.stopped {
			t.mu.Unlock()
			return
		}
		n := len(m.idleLogs) - 1
		id := m.idleLogs[n]
		m.idleLogs = m.idleLogs[:n]
		t.busy.Add(1)
		t.mu.Unlock()
		var loaded *replica
		_, _ = m.withReplica(id, func(r *replica) { loaded = r })
		if loaded != nil {
			loaded.deleteOldSegments()
		}
		t.busy.Done()
		m.visitNextIdleLog(i, visitEvery)
	})
}

// idlePartitions returns the partitions of idleLogs. Others without a replica in memory are empty.
func (m *Manager) idlePartitions() map[partition.ID]bool {
	t := &m.timers
	t.mu.Lock()
	defer t.mu.Unlock()
	all := make(map[partition.ID]bool, len(m.idleLogs))
	for _, id := range m.idleLogs {
		all[id] = true
	}
	return all
}

// deleteAllOldSegments applies retention to all loaded logs, except those that are known to have
// nothing to delete.
func (m *Manager) deleteAllOldSegments() {
	now := m.nowMs()
	m.forEachResponsive(taskRetention, func(r *replica) {
		r.mu.Lock()
		due := now >= r.retainAtMs && r.log != nil
		r.mu.Unlock()
		if due {
			r.deleteOldSegments()
		}
	})
}

// deleteOldSegments deletes whole segments of one log, below its high watermark.
func (r *replica) deleteOldSegments() {
	r.mu.Lock()
	// Deleting a segment would end a running compaction, and its work so far would be lost. The
	// cleaner calls deleteOldSegments afterwards.
	if r.log == nil || r.isRemoved || r.cleaning {
		r.mu.Unlock()
		return
	}
	p := r.p
	log := r.log
	topic := r.topic
	cfg := topic.cfg
	// Retention runs in offline directories too: it may free the space that a full one needs.
	hw := r.offlineHW
	part := r.older
	start := log.Start()
	end := log.End()
	if p != nil {
		hw = p.HighWatermark()
	}
	r.mu.Unlock()
	if log.Size() == 0 {
		r.setNextRetention(p, end, math.MaxInt64)
		return
	}
	bounds := wal.Retention{Bytes: -1, Ms: -1, Upto: hw}
	if cfg.CleanupDelete {
		bounds.Bytes, bounds.Ms = cfg.RetentionBytes, r.retentionMs(cfg, start)
	}
	if tier, isTiered := part.(remotelog.Tiered); isTiered && cfg.Tiered {
		if err := r.deleteExpired(log, tier, bounds); err != nil {
			r.logError("retention failed", err)
			return
		}
		bounds.Bytes, bounds.Ms = cfg.LocalRetention()
		bounds.Upto = min(hw, tier.Highest()+1) // the rest is not uploaded yet
		bounds.HasCopy = true
		noteOlder(log, tier, topic)
	}
	if bounds.Bytes < 0 && bounds.Ms < 0 && start != end {
		r.setNextRetention(p, end, math.MaxInt64)
		return
	}
	if part, ok := part.(remotelog.Copied); ok {
		if expired, err := r.expireUncopied(part, log, bounds); !expired {
			if err != nil {
				r.logError("retention failed", err)
			}
			return
		}
	}
	if !r.forgetMerged(p, log) {
		return
	}
	removed, err := log.Retain(bounds)
	if err != nil {
		r.logError("retention failed", err)
		return
	}
	if p != nil && log.Start() != start {
		e := takeEffects()
		r.mu.Lock()
		if r.p == p {
			if removed {
				r.expiredBelow = log.Start()
			}
			p.Retained(e)
			r.unlockAndFinish(e)
		} else {
			r.mu.Unlock()
		}
		putEffects(e)
	}
	// Retention by size has nothing more to delete until the next append, unless it had to keep
	// segments because the high watermark, or the upload, was below their end.
	next := int64(math.MaxInt64)
	if bounds.Ms >= 0 || bounds.Upto < end {
		// A loaded log knows the newest timestamp of each segment, so checking it again is cheap.
		next = math.MinInt64
	}
	r.setNextRetention(p, end, next)
}

// deleteExpired deletes the segments of a log in tiered storage that need no upload, because
// consumers may no longer read them.
func (r *replica) deleteExpired(log Log, tier remotelog.Tiered, bounds wal.Retention) error {
	removed, err := log.Retain(r.boundsWithoutUpload(bounds, tier))
	if err != nil || !removed {
		return err
	}
	return forgetExpired(tier, log.Start())
}

// retentionMs returns the age at which retention deletes the records of a log that begins at start,
// or -1 if they have no such age.
func (r *replica) retentionMs(cfg *config.Topic, start int64) int64 {
	if r.m.beginsWithFixtures(r.id, start) {
		return -1
	}
	return cfg.RetentionMs
}

// boundsWithoutUpload returns the bounds for segments that are not in tiered storage. Consumers may
// no longer read those that have expired, so they need no upload. But retention deletes the first
// records first, and timestamps are in any order. So these segments stay until the uploaded ones
// have expired.
func (r *replica) boundsWithoutUpload(bounds wal.Retention, tier remotelog.Tiered) wal.Retention {
	if r.m.nowMs()-tier.NewestMs() <= bounds.Ms {
		bounds.Ms = -1
	}
	return bounds
}

// setNextRetention records that retention has nothing to delete before atMs, unless something was
// appended in the meantime.
func (r *replica) setNextRetention(p *partition.Partition, end, atMs int64) {
	r.mu.Lock()
	if r.p == p {
		if r.log.End() == end {
			r.retainAtMs = atMs
		} else {
			r.retainAtMs = math.MinInt64
		}
	}
	r.mu.Unlock()
}

// checkpoint saves the hints of all logs. Its timer also starts the scrub.
func (m *Manager) checkpoint() {
	m.scrubs.startIfDue()
	m.noteHints()
	m.forEachDir(func(d *dir) {
		if d.offline.Load() {
			return
		}
		if err := d.store.Checkpoint(); err != nil && !errors.Is(err, wal.ErrOffline) {
			m.log.Error("checkpoint failed", "dir", d.Path, "error", err)
		}
	})
}

// noteHints sets the hints that say which records lie in tiered storage, and the high watermarks of
// partitions with several replicas. With a single replica, that is the log end offset.
func (m *Manager) noteHints() {
	m.forEachResponsive(taskHints, func(r *replica) {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.shared = nil; r.p == nil {
			return
		}
		noteOlder(r.log, r.older, r.topic)
		r.hintCompaction()
		if r.hasUnsavedHighWatermark() {
			r.savedHW = r.p.HighWatermark()
			r.log.SetHint(highWatermarkHint, r.savedHW)
		}
	})
}

// hasUnsavedHighWatermark reports whether noteHints must set that hint. The caller holds r.mu.
func (r *replica) hasUnsavedHighWatermark() bool {
	return r.p.Replicas() != 1 && r.p.HighWatermark() != r.savedHW
}

// findLaggards makes leaders remove followers that lag from the in-sync replicas.
func (m *Manager) findLaggards() {
	m.forEachResponsive(taskLaggards, func(r *replica) {
		e := takeEffects()
		r.mu.Lock()
		if r.p != nil && r.p.Replicas() > 1 {
			r.p.Tick(m.nowMs(), e)
			r.unlockAndFinish(e)
		} else {
			r.mu.Unlock()
		}
		putEffects(e)
	})
}

func (m *Manager) expireProducers() {
	m.forEachResponsive(taskProducers, func(r *replica) {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.p != nil && r.p.Producers() > 0 {
			r.p.ExpireProducers(m.nowMs(), m.settings.Load().ProducerExpireMs)
		}
	})
}

// startFlushTimer starts the timer of flush.ms after an append. The caller holds r.mu.
func (r *replica) startFlushTimer() {
	ms := r.topic.cfg.FlushMs
	if r.flushTimer != nil || ms <= 0 || ms > math.MaxInt64/int64(time.Millisecond) ||
		r.m.closed.Load() {
		return
	}
	p := r.p
	r.flushTimer = r.m.cfg.AfterFunc(time.Duration(ms)*time.Millisecond, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.p == p && p != nil {
			r.flushTimer = nil
			r.startSync(r.log.End())
		}
	})
}
