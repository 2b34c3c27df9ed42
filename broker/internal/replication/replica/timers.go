package replica

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/internal/sys/steady"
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
	// Kafka checks twice per period, so a cut link would hold up acks=all for up to 1.5 periods.
	m.timers.runPeriodically(ms("replica.lag.time.max.ms", 10), m.findLaggards)
	m.timers.runPeriodically(ms("producer.id.expiration.check.interval.ms", 1), m.expireProducers)
	if m.producers.most > 0 {
		m.timers.runPeriodically(func() time.Duration { return steady.Align(producerCheckEvery) }, m.expireIdleProducers)
	}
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
		m.visitIdleLog(id)
		t.busy.Done()
		m.visitNextIdleLog(i, visitEvery)
	})
}

// visitIdleLog loads a log and applies retention. A log in a hung directory is put back, behind the others.
func (m *Manager) visitIdleLog(id partition.ID) {
	visit := func(context.Context) {
		if r, _ := m.loadForTask(id); r != nil {
			r.deleteOldSegments()
		}
	}
	if d := m.dirWithPartition(id); d != nil && !d.scheduler.run(visit) {
		m.timers.mu.Lock()
		defer m.timers.mu.Unlock()
		m.idleLogs = slices.Insert(m.idleLogs, 0, id)
	}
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

// checkpoint saves the hints of all logs, and then idle logs. Its timer also starts the scrub, and
// retention on a full disk.
func (m *Manager) checkpoint() {
	m.relieveFullDirs()
	m.scrubs.startIfDue()
	m.noteHints()
	for _, d := range m.dirs {
		if d.offline.Load() {
			continue
		}
		d.scheduler.run(func(context.Context) {
			if err := d.store.Checkpoint(); err != nil && !errors.Is(err, wal.ErrOffline) {
				m.log.Error("checkpoint failed", "dir", d.Path, "error", err)
			}
		})
	}
	for _, d := range m.dirs {
		d.saveIdleLogs()
	}
}

// noteHints sets the hints of all loaded replicas.
func (m *Manager) noteHints() {
	m.visitLocked(taskHints, func(r *replica, _ *partition.Effects) {
		if r.shared = nil; r.p != nil {
			r.noteHints()
		}
	})
}

// noteHints sets the hints that say which records are in tiered storage, and the high watermark of a
// partition with several replicas. With a single replica, that is the log end offset. The caller holds
// r.mu.
func (r *replica) noteHints() {
	noteOlder(r.log, r.older, r.topic)
	r.hintCompaction()
	if r.hasUnsavedHighWatermark() {
		r.savedHW = r.p.HighWatermark()
		r.log.SetHint(highWatermarkHint, r.savedHW)
		r.hintEpoch()
	}
}

// hasUnsavedHighWatermark reports whether noteHints must set that hint. The caller holds r.mu.
func (r *replica) hasUnsavedHighWatermark() bool {
	return r.p.Replicas() != 1 && r.p.HighWatermark() != r.savedHW
}

// findLaggards makes leaders remove followers that lag from the in-sync replicas.
func (m *Manager) findLaggards() {
	m.visitLocked(taskLaggards, func(r *replica, e *partition.Effects) {
		if r.p != nil && r.p.Replicas() > 1 {
			r.p.Tick(m.nowMs(), e)
		}
	})
}

func (m *Manager) expireProducers() {
	m.visitLocked(taskProducers, func(r *replica, _ *partition.Effects) {
		if r.p != nil && r.p.Producers() > 0 {
			r.p.ExpireProducers(m.nowMs(), m.settings.Load().ProducerExpireMs)
			r.saveExpiry()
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
