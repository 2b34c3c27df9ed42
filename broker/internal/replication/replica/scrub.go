package replica

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/broker/metrics"
	"weir/internal/report/scrub"
	"weir/protocol"
	"weir/wal"
)

const (
	// scrubDelay keeps the scrub out of the way of the start.
	scrubDelay = time.Minute
	// saveScrubEvery is how much of a scrub a crash can lose.
	saveScrubEvery = time.Minute
	// scrubReadCost is the least that a read counts for the rate, so that small files cause no burst.
	scrubReadCost = 256 << 10
)

// scrubs verifies the logs in the background and on request. A pass over a log directory visits its
// logs in the order of their names, and saves its position there, so it continues after a restart.
// It has no timer of its own: the periodic checkpoint starts it.
type scrubs struct {
	m *Manager

	bytes atomic.Int64 // that were verified
	// dueMs is the time of the next check of the directories, or math.MaxInt64 during a check.
	dueMs atomic.Int64
	dirs  map[*dir]*dirScrub // constant after init

	mu        sync.Mutex
	requested scrub.Report // the current or last requested scrub
}

// dirScrub is the state of the scrub in one directory.
type dirScrub struct {
	saving sync.Mutex // held while the saved state is changed
	// verifiedMs is wal.ScrubState.CompleteMs, or 0 if that was not read yet. Until its first pass
	// completes, a directory counts from that pass's start.
	verifiedMs atomic.Int64
}

func (s *scrubs) init(m *Manager) {
	s.m, s.dirs = m, map[*dir]*dirScrub{}
	for _, d := range m.dirs {
		s.dirs[d] = &dirScrub{}
	}
}

var errDirUnusable = errors.New("the log directory is offline or does not respond")

func (d *dir) isUsable() bool { return !d.offline.Load() && !d.isHung() }

// scrubStore is a Store on a disk.
type scrubStore interface {
	ScrubState() wal.ScrubState
	SaveScrubState(wal.ScrubState) error
}

func (s *scrubs) intervalMs() int64 { return s.m.cfg.Static.Int64("log.scrub.interval.ms") }

func (s *scrubs) start() { s.dueMs.Store(s.m.nowMs() + min(scrubDelay.Milliseconds(), s.intervalMs())) }

// startIfDue starts the background scrub. It is called on the goroutine of a timer.
func (s *scrubs) startIfDue() {
	m := s.m
	now, due, interval := m.nowMs(), s.dueMs.Load(), s.intervalMs()
	wasSetBack := due != math.MaxInt64 && due-now > interval
	if interval <= 0 || now < due && !wasSetBack || !s.dueMs.CompareAndSwap(due, math.MaxInt64) {
		return
	}
	m.busy.Go(func() {
		for _, d := range m.dirs {
			d.scheduler.run(func(context.Context) { s.updateAge(d) })
		}
		next := int64(math.MaxInt64 - 1)
		for _, d := range m.dirs {
			var dueMs int64
			if d.scheduler.run(func(ctx context.Context) { dueMs = s.continuePass(ctx, d, interval) }) {
				next = min(next, dueMs)
			} else {
				next = min(next, s.retryAtMs())
			}
		}
		s.dueMs.Store(next)
	})
}

// retryAtMs returns when to continue a pass that cannot continue now.
func (s *scrubs) retryAtMs() int64 {
	return s.m.nowMs() + min(time.Hour.Milliseconds(), s.intervalMs())
}

// continuePass scrubs a directory if that is due, and returns when it is due next.
func (s *scrubs) continuePass(ctx context.Context, d *dir, intervalMs int64) (dueMs int64) {
	m := s.m
	store, ok := d.store.(scrubStore)
	now := m.nowMs()
	if !ok || !d.isUsable() {
		return s.retryAtMs()
	}
	state := store.ScrubState()
	if state.BeganMs == 0 {
		if age := now - state.CompleteMs; state.CompleteMs > 0 && age >= 0 && age < intervalMs {
			return now + min(intervalMs-age, math.MaxInt64/2)
		}
		state = wal.ScrubState{CompleteMs: state.CompleteMs, BeganMs: now}
	}
	savedMs := m.steadyMs()
	pass := s.newPass(ctx, s.limitTo(m.cfg.Static.Int64("log.scrub.bytes.per.second")))
	pass.reached = func(log string, offset int64) {
		state.Log, state.Offset = log, offset
		if now := m.steadyMs(); now-savedMs >= saveScrubEvery.Milliseconds() {
			savedMs = now
			s.save(d, state)
		}
	}
	pass.failed = func(log string, err error) {
		if !errors.Is(err, wal.ErrOffline) {
			m.log.Warn("scrub could not verify a log", "log", log, "dir", d.Path, "error", err)
		}
	}
	if pass.scrubDir(d, state.Log, state.Offset) != nil {
		s.save(d, state)
		return s.retryAtMs()
	}
	s.save(d, wal.ScrubState{CompleteMs: state.BeganMs})
	return state.BeganMs + min(intervalMs, math.MaxInt64/2)
}

// save saves the state of a directory, unless a later pass has completed.
func (s *scrubs) save(d *dir, state wal.ScrubState) {
	store, ok := d.store.(scrubStore)
	if !ok || !d.isUsable() {
		return
	}
	s.dirs[d].saving.Lock()
	defer s.dirs[d].saving.Unlock()
	if done := store.ScrubState().CompleteMs; done > max(state.CompleteMs, state.BeganMs) && done <= s.m.nowMs() {
		return
	}
	if err := store.SaveScrubState(state); err != nil {
		s.m.log.Warn("could not save the position of the scrub", "dir", d.Path, "error", err)
	}
	s.updateAge(d)
}

// updateAge sets verifiedMs.
func (s *scrubs) updateAge(d *dir) {
	if store, ok := d.store.(scrubStore); ok && d.isUsable() {
		state, now := store.ScrubState(), s.m.nowMs()
		s.dirs[d].verifiedMs.Store(min(now, cmp.Or(state.CompleteMs, state.BeganMs, now)))
	}
}

// oldestMs returns the lowest known verifiedMs of the directories that are online, or 0.
func (s *scrubs) oldestMs() (oldest int64) {
	for d, state := range s.dirs {
		if ms := state.verifiedMs.Load(); ms != 0 && !d.offline.Load() {
			oldest = min(cmp.Or(oldest, ms), ms)
		}
	}
	return oldest
}

// limitTo returns the afterRead of a pass that reads at most rate bytes per second.
func (s *scrubs) limitTo(rate int64) func(n int) {
	limit := &pacer{rate: rate}
	return func(n int) {
		now := s.m.steadyMs()
		limit.count(now, max(n, scrubReadCost))
		if wait := time.Duration(limit.pauseMs(now)) * time.Millisecond; wait >= throttleSlack {
			s.m.repairs.sleep(wait)
		}
	}
}

// scrubPass verifies logs, one after the other.
type scrubPass struct {
	m        *Manager
	ctx      context.Context
	scrubber wal.Scrubber
	reached  func(log string, offset int64) // everything before this position is verified
	failed   func(log string, err error)
	verified func(l loadedLog) // may be nil
}

// newPass returns a pass that calls afterRead after each read, and that ends with ctx.
func (s *scrubs) newPass(ctx context.Context, afterRead func(n int)) *scrubPass {
	step := func(n int) error {
		s.bytes.Add(int64(n))
		afterRead(n)
		return ctx.Err()
	}
	return &scrubPass{m: s.m, ctx: ctx, scrubber: wal.Scrubber{Step: step, Rebuilt: s.m.noteRebuilt}}
}

// scrubDir verifies the logs of a directory from a position on. It returns an error if it could not
// visit all of them.
func (x *scrubPass) scrubDir(d *dir, fromLog string, fromOffset int64) error {
	if !d.isUsable() {
		return errDirUnusable
	}
	names, err := d.store.Names()
	if err != nil {
		return err
	}
	x.m.replicas.forEach(func(r *replica) { // the directory of a loaded log may have vanished
		if r.dir.Load() == d {
			names = append(names, r.name)
		}
	})
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		id, ok := parseLogName(name)
		if !ok || name < fromLog {
			continue
		}
		if name != fromLog {
			fromOffset = 0
		}
		x.reached(name, fromOffset)
		err := x.scrubLog(id, fromOffset)
		switch {
		case x.ctx.Err() != nil:
			return x.ctx.Err()
		case !d.isUsable():
			return errDirUnusable
		case err != nil:
			x.failed(name, err)
		}
	}
	return nil
}

func (x *scrubPass) scrubLog(id partition.ID, from int64) error {
	var epochs *partition.EpochCheck
	l, code := x.m.loadLog(id, jobScrub, func(l loadedLog) { epochs = l.p.NewEpochCheck() })
	defer l.release()
	if code == protocol.KafkaStorageError {
		return errors.New("the log cannot be loaded")
	}
	if l.log == nil {
		return nil // the replica was removed
	}
	x.scrubber.Batch = func(last int64, epoch int32) {
		if epochs.IsDoubtful(last, epoch) {
			x.m.repairs.doubtEpochs(id, last)
		}
	}
	var err error
	// Records that are appended during the pass are left to the next one, so that it ends.
	for end := l.log.End(); err == nil && from >= 0 && from < end; {
		x.reached(l.r.name, from)
		from, err = x.scrubber.Segment(l.log, from)
	}
	if err == nil {
		err = l.scrubState(&x.scrubber)
	}
	if errors.Is(err, wal.ErrClosed) || errors.Is(err, errInterrupted) {
		if !l.ifValid(func() {}) { // verify what has replaced the log
			return x.scrubLog(id, 0)
		}
		return nil
	}
	if x.verified != nil && x.ctx.Err() == nil {
		x.verified(l)
	}
	return err
}

// scrubState verifies the files with the partition's derived state, and rebuilds invalid ones.
func (l loadedLog) scrubState(c *wal.Scrubber) error {
	from, needsSnapshot, err := c.State(l.log)
	if err != nil || from == math.MaxInt64 && !needsSnapshot {
		return err
	}
	return l.change(func(e *partition.Effects) error {
		if from == math.MaxInt64 {
			return l.p.ReplaceSnapshot()
		}
		if err := l.rebuildState(from, e, func() error { return nil }); err != nil {
			return err
		}
		c.Rebuilt(l.r.dir.Load().Path + "/" + l.r.name + "/*.aborted")
		return nil
	})
}

func (m *Manager) noteRebuilt(path string) {
	m.repairs.files.Add(1)
	m.log.Info("rebuilt a damaged index", "file", path, "source", "its log")
	m.scrubs.update(func(report *scrub.Report) { report.Rebuilt = appendLimited(report, report.Rebuilt, path) })
}

// Repairs returns the counters of repairs and of the scrub. It locks no replica and does no I/O.
func (m *Manager) Repairs() metrics.Repairs {
	counts := metrics.Repairs{
		Segments: m.repairs.files.Load(), Bytes: m.repairs.bytes.Load(),
		Damaged: len(m.Damaged()), ScrubbedBytes: m.scrubs.bytes.Load(),
	}
	if ms := m.scrubs.oldestMs(); ms != 0 && m.scrubs.intervalMs() > 0 {
		counts.ScrubbedAt = time.UnixMilli(ms)
	}
	return counts
}
